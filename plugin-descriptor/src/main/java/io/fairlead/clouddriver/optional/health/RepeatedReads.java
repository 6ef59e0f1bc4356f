package io.fairlead.clouddriver.optional.health;

import io.fairlead.clouddriver.core.base.BoundedMap;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.function.LongSupplier;

/**
 * Decides which of Orca's tasks may repeat a read that has found no agent or no bridge.
 *
 * <p>A task that waits for a manifest returns to Orca's queue between reads, which costs nothing. A task that resolves
 * a dynamic target or finds artifacts sleeps in its worker instead, and Orca has 20 workers for all pipelines. Such a
 * task needs a slot. Both kinds can send the same request, so only the short delay before a retry tells them apart.
 */
final class RepeatedReads {
  /** Holds can occupy another 8 workers by default. */
  static final int MAX_SLEEPING_TASKS = 8;
  /** A task in a worker first retries after at most 1 s. A task in the queue polls every 5 s. */
  static final Duration MAX_RETRY_DELAY = Duration.ofSeconds(3);
  /** A task that has not read for this long has ended. The longest sleep between retries is 51 s. */
  static final Duration TASK_TTL = Duration.ofSeconds(70);
  /** How long a task waits for a bridge. The bridge limits the wait for an agent. */
  static final Duration BRIDGE_TIMEOUT = Duration.ofMinutes(2);

  /** The times are in nanoseconds. */
  private static final class Task {
    long lastReadAt;
    /** The time of the bridge's last response, or else of the task's first failed read. */
    long bridgeSeenAt;
  }

  private final LongSupplier nanoTime;
  // The maps are guarded by this. Their keys are execution IDs.
  private final Map<String, Task> tasks = new BoundedMap<>();
  private final Map<String, Task> sleepingTasks = new HashMap<>();

  RepeatedReads(LongSupplier nanoTime) {
    this.nanoTime = nanoTime;
  }

  /** Records a task's failed read. Returns the limit that forbids its repetition, or null. */
  synchronized String admit(String executionId, boolean lacksBridge) {
    long now = nanoTime.getAsLong();
    sleepingTasks.values().removeIf(task -> hasEnded(task, now));

    Task task = tasks.get(executionId);
    boolean isFirstRead = task == null || hasEnded(task, now);
    if (isFirstRead) {
      task = new Task();
      tasks.put(executionId, task);
    }
    boolean sleepsInWorker = !isFirstRead && now - task.lastReadAt < MAX_RETRY_DELAY.toNanos();
    task.lastReadAt = now;
    if (isFirstRead || !lacksBridge) {
      task.bridgeSeenAt = now;
    }

    if (now - task.bridgeSeenAt > BRIDGE_TIMEOUT.toNanos()) {
      finish(executionId);
      return "the stage has waited for " + BRIDGE_TIMEOUT.toMinutes() + " minutes";
    }
    if (!sleepsInWorker || sleepingTasks.containsKey(executionId)) {
      return null;
    }
    if (sleepingTasks.size() >= MAX_SLEEPING_TASKS) {
      finish(executionId);
      return MAX_SLEEPING_TASKS + " other stages already occupy Orca's workers while they wait";
    }
    sleepingTasks.put(executionId, task);
    return null;
  }

  /** Records that a task no longer waits. */
  synchronized void finish(String executionId) {
    tasks.remove(executionId);
    sleepingTasks.remove(executionId);
  }

  private static boolean hasEnded(Task task, long now) {
    return now - task.lastReadAt > TASK_TTL.toNanos();
  }
}
