package io.fairlead.clouddriver.optional.shared;

import io.fairlead.clouddriver.core.base.Settings;
import java.time.Duration;
import java.util.function.Consumer;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.springframework.core.env.Environment;

/** The plugin's settings under {@code holds}. An invalid value is reported and replaced with its default. */
public final class HoldSettings {
  private static final String PREFIX = Settings.PREFIX + "holds.";
  private static final Duration DEFAULT_TIMEOUT = Duration.ofSeconds(5);
  private static final Duration MIN_TIMEOUT = Duration.ofMillis(100), MAX_TIMEOUT = Duration.ofSeconds(30);
  /** Each hold occupies one of Orca's 20 workers and one of Clouddriver's 200 request threads. */
  private static final int DEFAULT_CONCURRENT = 4, MAX_CONCURRENT = 100;
  private static final Pattern DURATION = Pattern.compile("([0-9]{1,9})(ms|s)");

  final boolean enabled;
  /** How long one poll of one stage may be held, in total over all of its reads. */
  final Duration timeout;
  /** The limit for the task of a rollout that is about to end. It differs only if the timeout is not configured. */
  final Duration rolloutTimeout;
  final int maxConcurrent;

  public HoldSettings(boolean enabled, Duration timeout, Duration rolloutTimeout, int maxConcurrent) {
    this.rolloutTimeout = rolloutTimeout;
    this.enabled = enabled;
    this.timeout = timeout;
    this.maxConcurrent = maxConcurrent;
  }

  /** No hold takes more than three quarters of {@code orcaReadTimeout}, after which Orca would repeat its request. */
  public static HoldSettings read(Environment env, Duration orcaReadTimeout, Consumer<String> onError) {
    Duration limit = orcaReadTimeout.dividedBy(4).multipliedBy(3), timeout = min(readTimeout(env, onError), limit);
    return new HoldSettings(Settings.readBoolean(env, PREFIX + "enabled", onError), timeout,
        env.containsProperty(PREFIX + "timeout") ? timeout : min(MAX_TIMEOUT, limit),
        (int) Settings.readPositiveLong(env, PREFIX + "max-concurrent", DEFAULT_CONCURRENT, MAX_CONCURRENT, onError));
  }

  private static Duration min(Duration a, Duration b) {
    return a.compareTo(b) < 0 ? a : b;
  }

  private static Duration readTimeout(Environment env, Consumer<String> onError) {
    String value = env.getProperty(PREFIX + "timeout");
    if (value == null) {
      return DEFAULT_TIMEOUT;
    }
    Matcher parts = DURATION.matcher(value.trim());
    if (parts.matches()) {
      long amount = Long.parseLong(parts.group(1));
      Duration timeout = parts.group(2).equals("s") ? Duration.ofSeconds(amount) : Duration.ofMillis(amount);
      if (timeout.compareTo(MIN_TIMEOUT) >= 0 && timeout.compareTo(MAX_TIMEOUT) <= 0) {
        return timeout;
      }
    }
    onError.accept(PREFIX + "timeout is \"" + value + "\" but must be a duration from " + MIN_TIMEOUT.toMillis()
        + "ms to " + MAX_TIMEOUT.toSeconds() + "s, with the unit ms or s; using " + DEFAULT_TIMEOUT.toSeconds() + "s");
    return DEFAULT_TIMEOUT;
  }
}
