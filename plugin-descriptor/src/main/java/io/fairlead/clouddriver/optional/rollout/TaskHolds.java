package io.fairlead.clouddriver.optional.rollout;

import com.netflix.spinnaker.clouddriver.data.task.Status;
import com.netflix.spinnaker.clouddriver.data.task.Task;
import com.netflix.spinnaker.clouddriver.data.task.TaskRepository;
import io.fairlead.clouddriver.core.base.BoundedMap;
import io.fairlead.clouddriver.core.base.HookGuard;
import io.fairlead.clouddriver.core.base.Proxies;
import io.fairlead.clouddriver.core.base.RequestContext;
import io.fairlead.clouddriver.optional.shared.HoldLimiter;
import java.lang.reflect.Field;
import java.time.Duration;
import java.util.Collections;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.util.ReflectionUtils;

/**
 * Holds Orca's reads of the running tasks of agent accounts and groups until the tasks complete. A task that runs in
 * this process signals its completion. A task of another Clouddriver replica is recognized by its log, and polled.
 */
final class TaskHolds {
  /** The interval between reads of a task without a completion signal doubles from the minimum to the maximum. */
  private static final Duration MIN_POLL_INTERVAL = Duration.ofMillis(50), MAX_POLL_INTERVAL = Duration.ofMillis(400);
  /** The interval between reads of a task that will signal its completion. */
  static final Duration RECHECK_INTERVAL = Duration.ofSeconds(2);
  /**
   * A rollout pauses 10 s after Orca's last poll arrived, and Orca sleeps for 5 s after each hold. A hold is extended
   * by this time only while Orca confirms the stage, because Orca acts on no cancellation or timeout during a poll.
   */
  static final Duration MAX_ROLLOUT_HOLD = Duration.ofSeconds(3);
  private static final Set<String> COMPLETING_METHODS = Set.of("complete", "fail");
  /** A released latch, for tasks that do not signal their completion. */
  private static final CountDownLatch NO_SIGNAL = new CountDownLatch(0);
  private static final Logger log = LoggerFactory.getLogger(TaskHolds.class);

  /** Starts a task with Clouddriver's processor. */
  interface TaskStarter {
    Object start() throws ReflectiveOperationException;
  }

  final Stages stages;
  private final HoldLimiter limiter;
  private final Predicate<String> isAgentAccount;
  private final Duration recheckInterval;
  /** The completion signals of the agent tasks that this process started, by task ID. */
  private final Map<String, CountDownLatch> signals = Collections.synchronizedMap(new BoundedMap<>());
  private final ThreadLocal<Boolean> startingAgentTask = ThreadLocal.withInitial(() -> false);

  TaskHolds(HoldLimiter limiter, Predicate<String> isAgentAccount, Duration recheckInterval, Stages stages) {
    this.stages = stages;
    this.limiter = limiter;
    this.isAgentAccount = isAgentAccount;
    this.recheckInterval = recheckInterval;
  }

  /** Makes the agent tasks that the processor creates signal their completion. Other tasks are unchanged. */
  void install(Object processor) {
    if (!limiter.isEnabled()) {
      return;
    }
    Field field = ReflectionUtils.findField(processor.getClass(), null, TaskRepository.class);
    if (field == null) {
      log.warn("Fairlead: unsupported implementation of {}; held reads will poll for the completion of tasks",
          processor.getClass());
      return;
    }
    ReflectionUtils.makeAccessible(field);
    Object repository = ReflectionUtils.getField(field, processor);
    Proxies.Handler handler = HookGuard.protect(repository, (method, arguments) -> {
      Object result = method.invoke(repository, arguments);
      return method.getName().equals("create") && startingAgentTask.get() ? withSignal((Task) result) : result;
    });
    ReflectionUtils.setField(field, processor, Proxies.wrap(TaskRepository.class, handler));
  }

  private Task withSignal(Task task) {
    CountDownLatch completed = new CountDownLatch(1);
    signals.put(task.getId(), completed);
    return Proxies.wrap(Task.class, (method, arguments) -> {
      Object result = method.invoke(task, arguments);
      if (COMPLETING_METHODS.contains(method.getName())) {
        completed.countDown();
      }
      return result;
    });
  }

  /** Starts and returns a task whose operations are all on agent accounts or groups. */
  Object startAgentTask(TaskStarter starter) throws ReflectiveOperationException {
    startingAgentTask.set(true);
    try {
      Object task = starter.start();
      if (task instanceof Task) {
        signals.putIfAbsent(((Task) task).getId(), NO_SIGNAL);
      }
      return task;
    } finally {
      startingAgentTask.remove();
    }
  }

  /**
   * Returns a task that was just read. If the read is held, the result comes from the reader, and is the completed task
   * or its state at the end of the hold.
   */
  Task read(Task task, Supplier<Task> reader) {
    String executionId = RequestContext.executionId();
    if (!limiter.isEnabled() || executionId == null || !isRunning(task) || !isAgentTask(task)) {
      return task;
    }
    try (HoldLimiter.Hold hold = limiter.tryAcquire(executionId, task.getId())) {
      if (hold == null) {
        return task;
      }
      return GroupOperation.isRollout(task) ? awaitRollout(task, reader, hold) : await(task, reader, hold);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      return task;
    }
  }

  private Task awaitRollout(Task running, Supplier<Task> reader, HoldLimiter.Hold hold) throws InterruptedException {
    hold.limitTo(MAX_ROLLOUT_HOLD);
    Task task = await(running, reader, hold);
    while (isRunning(task) && RolloutLog.isFinishing(task) && hold.tryExtend(MAX_ROLLOUT_HOLD)
        && stages.readCallerStatus() == Stages.Status.WAITING) {
      task = await(task, reader, hold);
    }
    return task;
  }

  private Task await(Task task, Supplier<Task> reader, HoldLimiter.Hold hold) throws InterruptedException {
    CountDownLatch completed = signals.getOrDefault(task.getId(), NO_SIGNAL);
    long pollMillis = MIN_POLL_INTERVAL.toMillis();
    boolean signalExpected = completed != NO_SIGNAL;
    while (hold.remainingMillis() > 0 && isRunning(task)) {
      if (signalExpected) {
        // After the signal, polling continues if the task is still running, as it is after a restart.
        signalExpected =
            !completed.await(Math.min(recheckInterval.toMillis(), hold.remainingMillis()), TimeUnit.MILLISECONDS);
      } else {
        Thread.sleep(Math.min(pollMillis, hold.remainingMillis()));
        pollMillis = Math.min(2 * pollMillis, MAX_POLL_INTERVAL.toMillis());
      }
      task = reader.get();
    }
    return task;
  }

  private static boolean isRunning(Task task) {
    Status status = task == null ? null : task.getStatus();
    return status != null && !status.isCompleted();
  }

  private boolean isAgentTask(Task task) {
    if (signals.containsKey(task.getId()) || GroupOperation.isRollout(task)) {
      return true;
    }
    Set<String> accounts = ClouddriverOperations.accountsInLog(task);
    return !accounts.isEmpty() && accounts.stream().allMatch(isAgentAccount);
  }
}
