package io.fairlead.clouddriver.core.commands;

import java.time.Duration;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;

/**
 * Repeats a task's command while the bridge expects its agent back. The wait is here and not in the bridge, because it
 * occupies one of Clouddriver's task threads, and must end when the stage does.
 */
public final class AgentWait {
  /** The shortest time between the starts of two attempts. */
  public static final Duration INTERVAL = Duration.ofSeconds(5);

  private final Semaphore slots;
  private final Duration interval;
  private volatile BooleanSupplier hasStageEnded = () -> false;

  /** {@code maxWaitingTasks} leaves threads for the tasks of other accounts. */
  public AgentWait(int maxWaitingTasks, Duration interval) {
    this.slots = new Semaphore(maxWaitingTasks);
    this.interval = interval;
  }

  /** Sets the check that runs on the task's thread before each repetition. */
  public void stopIf(BooleanSupplier hasStageEnded) {
    this.hasStageEnded = hasStageEnded;
  }

  /**
   * Runs {@code attempt} for as long as it reports that the command did not start and the agent is expected back.
   * Returns why the wait ended before that, or null if it did not.
   */
  String run(BooleanSupplier attempt, Duration timeout) {
    long startedAt = System.nanoTime();
    if (!attempt.getAsBoolean()) {
      return null;
    }
    if (!slots.tryAcquire()) {
      return "too many tasks are already waiting for agents";
    }
    try {
      return repeat(attempt, startedAt, timeout);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      return "the task was interrupted";
    } finally {
      slots.release();
    }
  }

  private String repeat(BooleanSupplier attempt, long startedAt, Duration timeout) throws InterruptedException {
    long attemptedAt = startedAt;
    do {
      TimeUnit.NANOSECONDS.sleep(attemptedAt + interval.toNanos() - System.nanoTime());
      if (hasStageEnded.getAsBoolean()) {
        return "its stage has ended";
      }
      attemptedAt = System.nanoTime();
      if (attemptedAt - startedAt >= timeout.toNanos()) {
        return "it has waited for as long as jobs.local.timeout-minutes allows";
      }
    } while (attempt.getAsBoolean());
    return null;
  }
}
