package io.fairlead.clouddriver.optional.rollout;

import com.netflix.spinnaker.clouddriver.data.task.TaskRepository;
import io.fairlead.clouddriver.core.Core;
import io.fairlead.clouddriver.core.Part;
import io.fairlead.clouddriver.core.PartContext;
import io.fairlead.clouddriver.core.base.Clouddriver;
import io.fairlead.clouddriver.core.client.StatusRequest;
import io.fairlead.clouddriver.optional.shared.HoldLimiter;
import io.fairlead.clouddriver.optional.shared.SplitService;
import io.fairlead.clouddriver.optional.shared.Tasks;
import io.fairlead.clouddriver.optional.shared.UserAccess;
import java.io.IOException;
import java.util.Map;
import org.springframework.util.ClassUtils;

/** Connects this package to Clouddriver's OperationsController, OperationsService and manifest provider. */
public final class RolloutPart implements Part, Tasks {
  private final Core core;
  private final OperationInputs inputs;
  private final OperationInterceptor operations;
  private volatile boolean hasController;
  /** Why the plugin cannot query Orca, or an empty string if it can. This is null until the plugin has tried. */
  private volatile String orcaError;

  public RolloutPart(PartContext context) {
    this.core = context.core;
    UserAccess userAccess = context.find(UserAccess.class).orElseGet(UserAccess::unknown);
    HoldLimiter limiter = context.find(HoldLimiter.class).orElseGet(HoldLimiter::disabled);

    TaskLeases leases = new TaskLeases(core.bridge, SplitService.runsOperations(core.environment));
    StageReporter stages =
        new StageReporter(core.bridge, this::createOrcaClient, error -> orcaError = error, StageReporter.LIST_INTERVAL);
    TaskHolds holds = new TaskHolds(limiter, core::isAgentAccount, TaskHolds.RECHECK_INTERVAL, stages);
    this.inputs = new OperationInputs(core::isGroup, new DefaultNamespaces(name -> core.accounts().find(name)));
    this.operations = new OperationInterceptor(core.bridge, core::isAgentAccount, core::isGroup, core::executor,
        userAccess, holds, leases, inputs);

    context.provide(Tasks.class, this);
    context.addService("fairleadTaskLeases", () -> leases);
    context.addService("fairleadStageReporter", () -> stages);
    core.allowGroupWrites(context::isWorking);
    core.agentWait.stopIf(stages::hasCallerEnded);
  }

  private OrcaClient createOrcaClient() throws IOException {
    return new OrcaClient(core.environment.getProperty(OrcaClient.ADDRESS_SETTING, ""),
        address -> core.clouddriver.httpClient("orca", address));
  }

  @Override
  public void extend(Object bean) {
    switch (bean.getClass().getName()) {
      case Clouddriver.OPERATIONS_CONTROLLER:
        hasController = true;
        operations.install(bean, core.selfCheck::addWarning);
        break;
      case Clouddriver.OPERATIONS_SERVICE:
        inputs.install(bean, core.selfCheck::addWarning);
        break;
      default:
    }
  }

  @Override
  public Object wrap(Object bean) {
    if (!bean.getClass().getName().equals(Clouddriver.MANIFEST_PROVIDER)) {
      return bean;
    }
    Class<?> credentials = ClassUtils.resolveClassName(Clouddriver.CREDENTIALS, bean.getClass().getClassLoader());
    return new ReadNamespaces(name -> core.accounts().find(name), core.clouddriver::findCredentials)
        .wrap(bean, credentials);
  }

  @Override
  public void reportMissingHooks() {
    if (!hasController) {
      core.selfCheck.addWarning("this Clouddriver has no " + Clouddriver.OPERATIONS_CONTROLLER
          + ", so the holds and validation of its endpoints are disabled");
    }
  }

  @Override
  public void addToCommand(String account, boolean isReadOnly, Map<String, Object> request) {
    boolean belongsToTask = TaskRepository.threadLocalTask.get() != null;
    Map<String, Object> hint = belongsToTask ? operations.deployHints.take(account) : null;
    if (hint != null) {
      request.put("deployHint", hint);
    }
  }

  @Override
  public void addToStatus(StatusRequest request) {
    if (orcaError != null) {
      request.selfCheck.put("orcaError", orcaError);
    }
  }

  @Override
  public TaskRepository taskRepository() {
    return operations.repository();
  }

  @Override
  public boolean hasReceivedOperation() {
    return operations.hasReceivedOperation();
  }
}
