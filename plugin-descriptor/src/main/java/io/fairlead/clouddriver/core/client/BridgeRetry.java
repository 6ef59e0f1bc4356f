package io.fairlead.clouddriver.core.client;

import java.io.IOException;
import java.time.Duration;
import java.util.function.Predicate;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Retries a call while the bridge restarts. */
public final class BridgeRetry {
  /** Waits as long as the bridge waits for an agent to reconnect. */
  public static final BridgeRetry DEFAULT = new BridgeRetry(Duration.ofSeconds(15), Duration.ofMillis(250));
  public static final BridgeRetry NONE = new BridgeRetry(Duration.ZERO, Duration.ZERO);
  private static final Logger log = LoggerFactory.getLogger(BridgeRetry.class);

  public interface Call<T> {
    T call() throws IOException;
  }

  public final Duration timeout;
  private final Duration interval;

  public BridgeRetry(Duration timeout, Duration interval) {
    this.timeout = timeout;
    this.interval = interval;
  }

  /** Returns the call's result. Throws the last failure if it is not retryable or the timeout has expired. */
  public <T> T run(String account, Call<T> call, Predicate<IOException> isRetryable) throws IOException {
    long deadline = System.nanoTime() + timeout.toNanos();
    for (boolean first = true; ; first = false) {
      try {
        return call.call();
      } catch (IOException e) {
        if (!isRetryable.test(e) || System.nanoTime() - deadline >= 0) {
          throw e;
        }
        if (first) {
          log.warn("Fairlead: an operation on account \"{}\" is waiting up to {}s for the bridge: {}", account,
              timeout.toSeconds(), e.getMessage());
        }
        try {
          Thread.sleep(interval.toMillis());
        } catch (InterruptedException interrupted) {
          Thread.currentThread().interrupt();
          throw e;
        }
      }
    }
  }
}
