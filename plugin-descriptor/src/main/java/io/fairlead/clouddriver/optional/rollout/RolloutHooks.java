package io.fairlead.clouddriver.optional.rollout;

import com.fasterxml.jackson.databind.JsonNode;
import com.netflix.spinnaker.clouddriver.data.task.TaskRepository;
import io.fairlead.clouddriver.core.base.Beans;
import io.fairlead.clouddriver.core.base.Clouddriver;
import io.fairlead.clouddriver.core.base.SelfCheck;
import io.fairlead.clouddriver.core.client.BridgeClient;
import io.fairlead.clouddriver.core.commands.AgentJobExecutor;
import io.fairlead.clouddriver.optional.shared.HoldLimiter;
import io.fairlead.clouddriver.optional.shared.SplitService;
import java.io.IOException;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.Supplier;
import org.springframework.beans.factory.support.DefaultListableBeanFactory;
import org.springframework.core.env.Environment;

/** Connects this package to Clouddriver's OperationsController and OperationsService. */
public final class RolloutHooks {
  private final DefaultListableBeanFactory beans;
  private final Clouddriver clouddriver;
  private final BridgeClient bridge;
  private final SelfCheck selfCheck;
  private final Predicate<String> isAgentAccount;
  private final Predicate<String> isGroup;
  private final TaskLeases leases;
  private final StageReporter stages;
  private final OperationInputs inputs;
  private volatile OperationInterceptor operations;

  public RolloutHooks(DefaultListableBeanFactory beans, Clouddriver clouddriver, BridgeClient bridge,
      SelfCheck selfCheck, Predicate<String> isAgentAccount, Predicate<String> isGroup,
      Function<String, JsonNode> findAccount) {
    this.beans = beans;
    this.clouddriver = clouddriver;
    this.bridge = bridge;
    this.selfCheck = selfCheck;
    this.isAgentAccount = isAgentAccount;
    this.isGroup = isGroup;
    this.leases = new TaskLeases(bridge, SplitService.runsOperations(beans.getBean(Environment.class)));
    this.stages =
        new StageReporter(bridge, this::createOrcaClient, selfCheck::setOrcaError, StageReporter.LIST_INTERVAL);
    this.inputs = new OperationInputs(isGroup, new DefaultNamespaces(findAccount));
  }

  public void registerBeans() {
    Beans.register(beans, "fairleadTaskLeases", TaskLeases.class, () -> leases);
    Beans.register(beans, "fairleadStageReporter", StageReporter.class, () -> stages);
  }

  /** Intercepts the operations and task reads of OperationsController. The executor can be created later. */
  public void extendController(Object controller, Supplier<AgentJobExecutor> executor, HoldLimiter limiter) {
    TaskHolds holds = new TaskHolds(limiter, isAgentAccount, TaskHolds.RECHECK_INTERVAL, stages);
    operations = new OperationInterceptor(bridge, isAgentAccount, isGroup, executor, holds, leases, inputs);
    operations.install(controller, selfCheck::addWarning);
  }

  /** Intercepts the conversions of OperationsService, to keep default namespaces and to resume rollouts. */
  public void extendService(Object service) {
    inputs.install(service, selfCheck::addWarning);
  }

  /** Returns Clouddriver's task repository, or null if the controller is missing or unsupported. */
  public TaskRepository taskRepository() {
    return operations == null ? null : operations.repository();
  }

  public boolean hasReceivedOperation() {
    return operations != null && operations.hasReceivedOperation();
  }

  private OrcaClient createOrcaClient() throws IOException {
    return new OrcaClient(beans.getBean(Environment.class).getProperty(OrcaClient.ADDRESS_SETTING, ""),
        address -> clouddriver.httpClient("orca", address));
  }
}
