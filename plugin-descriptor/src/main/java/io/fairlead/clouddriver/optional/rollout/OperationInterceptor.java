package io.fairlead.clouddriver.optional.rollout;

import com.fasterxml.jackson.databind.JsonNode;
import com.netflix.spinnaker.clouddriver.data.task.Task;
import com.netflix.spinnaker.clouddriver.data.task.TaskRepository;
import com.netflix.spinnaker.clouddriver.orchestration.AtomicOperation;
import io.fairlead.clouddriver.core.base.Clouddriver;
import io.fairlead.clouddriver.core.base.HookGuard;
import io.fairlead.clouddriver.core.base.Proxies;
import io.fairlead.clouddriver.core.base.Reflection;
import io.fairlead.clouddriver.core.base.RequestContext;
import io.fairlead.clouddriver.core.client.BridgeClient;
import io.fairlead.clouddriver.core.client.BridgeRetry;
import io.fairlead.clouddriver.core.commands.AgentJobExecutor;
import io.fairlead.clouddriver.optional.shared.UserAccess;
import java.io.IOException;
import java.lang.reflect.Field;
import java.lang.reflect.Method;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.util.ReflectionUtils;

/**
 * Intercepts the operations on agent accounts and groups, and the reads of their tasks. It adds a {@link
 * ManifestValidation}, turns each operation on a group into a {@link GroupOperation}, reports Orca's polls of rollouts,
 * and passes task reads to {@link TaskHolds}.
 *
 * <p>It replaces two fields of the controller instead of the beans, because Clouddriver selects its task repositories
 * by class name.
 */
final class OperationInterceptor {
  private static final Duration MARK_TIMEOUT = Duration.ofSeconds(2), REPORT_TIMEOUT = Duration.ofSeconds(5);
  private static final Duration RETRY_INTERVAL = Duration.ofSeconds(1);
  private static final Logger log = LoggerFactory.getLogger(OperationInterceptor.class);

  final DeployHints deployHints = new DeployHints();

  private final HookGuard guard = HookGuard.current();
  private final BridgeClient bridge;
  private final UserAccess userAccess;
  private final Predicate<String> isAgentAccount, isGroup;
  private final TaskHolds holds;
  private final TaskLeases leases;
  private final OperationInputs inputs;
  private final Supplier<AgentJobExecutor> executor;
  private final Set<String> polled = ConcurrentHashMap.newKeySet();
  /**
   * At most one report runs and one is queued, which covers all polls that arrive in the meantime. The thread exits
   * when idle.
   */
  private final Executor reporter =
      new ThreadPoolExecutor(0, 1, 10, TimeUnit.SECONDS, new ArrayBlockingQueue<>(1),
          new ThreadPoolExecutor.DiscardPolicy());
  private volatile TaskRepository repository;
  private volatile boolean hasReceivedOperation;

  OperationInterceptor(BridgeClient bridge, Predicate<String> isAgentAccount, Predicate<String> isGroup,
      Supplier<AgentJobExecutor> executor, UserAccess userAccess, TaskHolds holds, TaskLeases leases,
      OperationInputs inputs) {
    this.userAccess = userAccess;
    this.bridge = bridge;
    this.isAgentAccount = isAgentAccount;
    this.holds = holds;
    this.leases = leases;
    this.inputs = inputs;
    this.isGroup = isGroup;
    this.executor = executor;
  }

  /** Extends Clouddriver's OperationsController. {@code onWarning} receives each part that cannot be extended. */
  void install(Object controller, Consumer<String> onWarning) {
    Field processor = ReflectionUtils.findField(controller.getClass(), "orchestrationProcessor");
    Field tasks = ReflectionUtils.findField(controller.getClass(), null, TaskRepository.class);
    if (processor == null || tasks == null || !processor.getType().isInterface()) {
      onWarning.accept("the plugin cannot extend " + controller.getClass().getName()
          + ", so groups roll out one command at a time and do not detect canceled pipelines, "
          + "task reads are not held, and annotations are not validated");
      return;
    }
    ReflectionUtils.makeAccessible(processor);
    ReflectionUtils.makeAccessible(tasks);
    Object originalProcessor = ReflectionUtils.getField(processor, controller);
    TaskRepository originalTasks = (TaskRepository) ReflectionUtils.getField(tasks, controller);
    repository = originalTasks;
    boolean resumesTasks = leases.install(originalProcessor,
        (lease, takeover) -> resume(originalProcessor, originalTasks, lease, takeover));
    if (!resumesTasks) {
      onWarning.accept("the plugin cannot extend " + originalProcessor.getClass().getName()
          + ", so rollouts fail when Clouddriver restarts");
    }
    holds.install(originalProcessor);
    Proxies.Handler operationHandler =
        HookGuard.protect(originalProcessor, (method, arguments) -> process(originalProcessor, method, arguments));
    ReflectionUtils.setField(processor, controller, Proxies.wrap(processor.getType(), operationHandler));
    Proxies.Handler taskHandler = HookGuard.protect(originalTasks, (method, arguments) ->
        method.getName().equals("get") ? poll(originalTasks, (String) arguments[0])
            // The controller lists its own tasks only at shutdown, to wait for them.
            : method.getName().equals("listByThisInstance") ? leases.handOver(originalTasks)
            : method.invoke(originalTasks, arguments));
    ReflectionUtils.setField(tasks, controller, Proxies.wrap(TaskRepository.class, taskHandler));
  }

  /** Returns Clouddriver's task repository, or null if the controller is unsupported. */
  TaskRepository repository() {
    return repository;
  }

  boolean hasReceivedOperation() {
    return hasReceivedOperation;
  }

  private Object process(Object processor, Method method, Object[] arguments) throws ReflectiveOperationException {
    hasReceivedOperation = true;
    List<Object> operations = new ArrayList<>();
    boolean onlyAgentAccounts = true;
    TaskLease lease = leases.newLease();
    for (int i = 0; arguments != null && i < arguments.length; i++) {
      if (arguments[i] instanceof List) {
        for (Object operation : (List<?>) arguments[i]) {
          String account = ClouddriverOperations.accountOf(operation);
          boolean isAgentOperation = account != null && isAgentAccount.test(account);
          // A resumed task would have to repeat or skip its other operations.
          Checkpoint checkpoint = ((List<?>) arguments[i]).size() == 1 ? inputs.take(operation) : null;
          operations.add(isAgentOperation ? wrap(operation, account, lease, checkpoint) : operation);
          onlyAgentAccounts &= isAgentOperation;
        }
        arguments[i] = operations;
      }
    }
    TaskHolds.TaskStarter starter = () -> operations.stream().anyMatch(GroupOperation.class::isInstance)
        ? leases.start(lease, () -> method.invoke(processor, arguments)) : method.invoke(processor, arguments);
    Object task = onlyAgentAccounts && !operations.isEmpty() ? holds.startAgentTask(starter) : starter.start();
    if (!operations.isEmpty() && operations.get(0) instanceof GroupOperation) {
      try {
        // Orca's first poll must find the mark. A duplicate request runs nothing and never releases the latch.
        ((GroupOperation) operations.get(0)).marked.await(MARK_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS);
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
      }
    }
    return task;
  }

  /** Runs a task that was taken over with Clouddriver's processor, so that it ends with the usual results. */
  private void resume(Object processor, TaskRepository tasks, TaskLease lease, JsonNode takeover) {
    String id = takeover.path("task").asText();
    try {
      Task task = tasks.get(id);
      if (task == null || task.getStatus().isCompleted()) {
        lease.state = TaskLease.State.FINISHED;
        return;
      }
      List<Object> operations = List.of(new ResumedOperation(bridge, lease, takeover, lease.takeOver(task), isGroup,
          checkpoint -> (GroupOperation) wrap(inputs.convert(checkpoint), checkpoint.group, lease, checkpoint)));
      log.info("Fairlead: resuming task {} of rollout {}", id, takeover.path("rollout").asText());
      holds.startAgentTask(() -> leases.start(lease, () ->
          Reflection.call(processor, "process", Clouddriver.PROVIDER_NAME, operations, UUID.randomUUID().toString())));
    } catch (ReflectiveOperationException | RuntimeException e) {
      lease.state = TaskLease.State.RELEASED;
      log.warn("Fairlead: cannot resume task {}; releasing it for another Clouddriver: {}", id, e.getClass().getName());
    }
  }

  @SuppressWarnings("unchecked")
  private Object wrap(Object original, String account, TaskLease lease, Checkpoint checkpoint) {
    AtomicOperation<Object> operation = (AtomicOperation<Object>) original;
    List<Map<?, ?>> manifests = ClouddriverOperations.deployedManifests(operation);
    if (!isGroup.test(account)) {
      if (!manifests.isEmpty()) {
        deployHints.add(account, manifests, ClouddriverOperations.versionedSetting(operation));
      }
      return new ManifestValidation(bridge, BridgeRetry.DEFAULT, account, manifests).before(operation, guard);
    }
    BridgeRetry retry = new BridgeRetry(GroupOperation.START_TIMEOUT, RETRY_INTERVAL);
    return new GroupOperation(operation, name -> inputs.retarget(checkpoint, name), account, bridge, executor.get(),
        userAccess, new ManifestValidation(bridge, retry, account, manifests), RETRY_INTERVAL, lease, checkpoint,
        holds.stages, guard);
  }

  private Task poll(TaskRepository tasks, String id) {
    if (RequestContext.route().startsWith(Clouddriver.TASK_RETRY_ROUTES)) {
      return rejectForcedRetry(tasks.get(id));
    }
    return holds.read(recordPoll(tasks.get(id)), () -> tasks.get(id));
  }

  /**
   * Keeps a rollout's task from being marked as retryable, which Orca attempts if the owner's pod is gone. The retry
   * would start a second rollout next to the resumed one. After the rejection, Orca continues to poll the task.
   */
  private static Task rejectForcedRetry(Task task) {
    return task == null || !GroupOperation.isRollout(task) ? task : Proxies.wrap(Task.class, (method, arguments) -> {
      if (method.getName().equals("fail") && arguments != null && Boolean.TRUE.equals(arguments[0])) {
        throw new IllegalArgumentException(
            "task " + task.getId() + " cannot be retried, because it is a rollout that Fairlead resumes automatically");
      }
      return method.invoke(task, arguments);
    });
  }

  /**
   * Records Orca's poll if the task is a rollout, and returns the task. Only the arrival of a poll counts, because the
   * pipeline can be canceled while the poll is held.
   */
  private Task recordPoll(Task task) {
    if (task != null && RequestContext.executionId() != null && GroupOperation.isRollout(task)) {
      polled.add(task.getId());
      reporter.execute(this::reportPolls);
      return GroupOperation.failIfNeverStarted(task);
    }
    return task;
  }

  private void reportPolls() {
    List<String> tasks = new ArrayList<>(polled);
    tasks.forEach(polled::remove);
    try {
      if (!tasks.isEmpty()) {
        bridge.call("ReportTaskPolls", Map.of("tasks", tasks), REPORT_TIMEOUT);
      }
    } catch (IOException e) {
      log.debug("Fairlead: failed to report Orca's polls; rollouts pause until the next report", e);
    }
  }
}
