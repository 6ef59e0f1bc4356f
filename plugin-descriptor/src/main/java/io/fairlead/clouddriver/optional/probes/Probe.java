package io.fairlead.clouddriver.optional.probes;

import java.time.Duration;
import java.util.concurrent.Callable;
import java.util.concurrent.Executor;
import java.util.concurrent.Semaphore;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Counts periodic attempts to use a part of Clouddriver. The bridge evaluates the count. No caller waits for an
 * attempt, and no attempt holds a lock. An attempt counts as unanswered from its start, so a hang is a failure.
 */
class Probe {
  private static final Logger log = LoggerFactory.getLogger(Probe.class);
  /** Status calls are 8 seconds apart, but much closer while accounts change. */
  static final Duration MIN_INTERVAL = Duration.ofSeconds(7);
  /** One stalled connection must not fail the check, and a stalled database must not cost the whole pool. */
  static final int MAX_RUNNING_ATTEMPTS = 3;
  private static final int MAX_CAUSES = 10;

  final LongSupplier clockNanos;
  private final Executor executor;
  private final Semaphore attemptSlots = new Semaphore(MAX_RUNNING_ATTEMPTS);

  // The fields below are guarded by this. Attempts are numbered from 1.
  private long lastAttempt, lastSuccess;
  private long lastAttemptAt;
  private Throwable failure;

  Probe(Executor executor, LongSupplier clockNanos) {
    this.executor = executor;
    this.clockNanos = clockNanos;
  }

  static void startThread(Runnable attempt) {
    Thread thread = new Thread(attempt, "fairlead-probe");
    thread.setDaemon(true);
    thread.start();
  }

  final synchronized boolean isDue() {
    return lastAttempt == 0 || clockNanos.getAsLong() - lastAttemptAt >= MIN_INTERVAL.toNanos();
  }

  /** Starts an attempt. Unless a later attempt succeeds first, onSuccess gets its result under this object's lock. */
  final synchronized <T> void start(Callable<T> attempt, Consumer<T> onSuccess) {
    lastAttemptAt = clockNanos.getAsLong();
    lastAttempt++;
    long number = lastAttempt;
    runInSlot(attemptSlots, () -> {
      try {
        recordSuccess(number, attempt.call(), onSuccess);
      } catch (Exception | LinkageError e) {
        log.debug("Fairlead: a probe of Clouddriver failed", e);
        recordFailure(number, rootCause(e));
      }
    });
  }

  /** Returns the number of attempts after the last successful one. */
  final synchronized long countUnanswered() {
    return lastAttempt - lastSuccess;
  }

  /** Returns the root cause of the last failure among the unanswered attempts, or null. */
  final synchronized Throwable failure() {
    return failure;
  }

  final synchronized String describeFailure() {
    if (failure == null) {
      return "";
    }
    return failure.getMessage() == null ? failure.toString() : failure.getMessage();
  }

  /** Runs a task in the background, unless all slots are taken. */
  final void runInSlot(Semaphore slots, Runnable task) {
    executor.execute(() -> {
      if (!slots.tryAcquire()) {
        return;
      }
      try {
        task.run();
      } finally {
        slots.release();
      }
    });
  }

  private synchronized <T> void recordSuccess(long number, T result, Consumer<T> onSuccess) {
    if (number < lastSuccess) {
      return;
    }
    lastSuccess = number;
    failure = null;
    onSuccess.accept(result);
  }

  private synchronized void recordFailure(long number, Throwable cause) {
    if (number > lastSuccess) {
      failure = cause;
    }
  }

  static Throwable rootCause(Throwable failure) {
    Throwable cause = failure;
    for (int i = 0; cause.getCause() != null && i < MAX_CAUSES; i++) {
      cause = cause.getCause();
    }
    return cause;
  }
}
