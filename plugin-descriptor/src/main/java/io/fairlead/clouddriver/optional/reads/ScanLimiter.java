package io.fairlead.clouddriver.optional.reads;

import java.time.Duration;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;

/** Limits the concurrent scans of a table to two, so that one stalled scan blocks no other request. */
final class ScanLimiter {
  private final Semaphore permits = new Semaphore(2, true);
  private final Duration waitTimeout;

  ScanLimiter(Duration waitTimeout) {
    this.waitTimeout = waitTimeout;
  }

  /** Runs a scan, or throws after waitTimeout. The caller must not hold a connection. */
  <T> T run(Supplier<T> scan) {
    if (!awaitPermit()) {
      throw new IllegalStateException("other requests are still reading the cache's keys");
    }
    try {
      return scan.get();
    } finally {
      permits.release();
    }
  }

  private boolean awaitPermit() {
    try {
      return permits.tryAcquire(waitTimeout.toMillis(), TimeUnit.MILLISECONDS);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      return false;
    }
  }
}
