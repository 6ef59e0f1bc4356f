package io.fairlead.clouddriver.optional.rollout;

import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.Semaphore;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.slf4j.MDC;

/**
 * The threads and memory that all operations share to plan several members at once. Nothing waits for the pool: without
 * spare capacity, an operation plans on its own thread, at the cost of an operation on a single account. A group whose
 * members do not respond therefore cannot block other groups.
 */
final class PlanningPool {
  /** All planning in a Clouddriver shares 64 threads and an eighth of the heap. */
  static final PlanningPool SHARED = new PlanningPool(64, Runtime.getRuntime().maxMemory() / 8);
  /** The estimated heap for each character of JSON that Clouddriver parses, copies and encodes. */
  private static final int BYTES_PER_CHARACTER = 16;

  private final Executor threads;
  private final Semaphore freeKibibytes;

  PlanningPool(int maxThreads, long maxBytes) {
    freeKibibytes = new Semaphore(toKibibytes(maxBytes));
    threads = new ThreadPoolExecutor(0, maxThreads, 30, TimeUnit.SECONDS, new SynchronousQueue<>(), task -> {
      Thread thread = new Thread(task, "fairlead-planning");
      thread.setDaemon(true);
      return thread;
    });
  }

  private static int toKibibytes(long bytes) {
    return (int) Math.min(bytes >> 10, Integer.MAX_VALUE);
  }

  /** Like {@link #tryStart}, but runs the work on this thread if the pool is full or the length is 0 (unknown). */
  <T> CompletableFuture<T> startOrRun(long jsonLength, Supplier<T> work) {
    CompletableFuture<T> started = jsonLength == 0 ? null : tryStart(jsonLength, work);
    return started == null ? CompletableFuture.completedFuture(work.get()) : started;
  }

  /**
   * Starts work that handles JSON of the given length, with the caller's Spinnaker headers. Returns null if the pool
   * has no capacity for the work.
   */
  <T> CompletableFuture<T> tryStart(long jsonLength, Supplier<T> work) {
    int kibibytes = toKibibytes(jsonLength * BYTES_PER_CHARACTER);
    if (!freeKibibytes.tryAcquire(kibibytes)) {
      return null;
    }
    Map<String, String> context = Objects.requireNonNullElse(MDC.getCopyOfContextMap(), Map.of());
    try {
      return CompletableFuture.supplyAsync(() -> {
        try {
          MDC.setContextMap(context);
          return work.get();
        } finally {
          MDC.clear();
          freeKibibytes.release(kibibytes);
        }
      }, threads);
    } catch (RejectedExecutionException e) {
      freeKibibytes.release(kibibytes);
      return null;
    }
  }
}
