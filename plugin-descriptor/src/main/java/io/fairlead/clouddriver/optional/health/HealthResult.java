package io.fairlead.clouddriver.optional.health;

import com.fasterxml.jackson.databind.JsonNode;
import io.fairlead.clouddriver.core.base.DisplayText;
import io.fairlead.clouddriver.optional.shared.RolloutLink;
import java.time.Duration;

/** The protocol's {@code Health}. A missing message or an unknown state leaves Clouddriver's state unchanged. */
final class HealthResult {
  /** No hold depends on a later failure, and this limit keeps a time in nanoseconds from overflowing. */
  private static final Duration MAX_FAILS_IN = Duration.ofDays(1);

  final boolean progressing, failed;
  /** The reason as plain text, or an empty string. */
  final String reason;
  /** The time until the resource fails: zero if it has failed, or null if no fail-after limit is running. */
  final Duration failsIn;
  final JsonNode notices, applicationRow;
  private final JsonNode logLines, rollout;

  HealthResult(JsonNode health) {
    this.progressing = health.path("state").asText().equals("STATE_PROGRESSING");
    this.failed = health.path("state").asText().equals("STATE_FAILED");
    this.reason = health.path("reason").asText();
    long millis = Math.min(health.path("failsInMs").asLong(), MAX_FAILS_IN.toMillis());
    this.failsIn = failed ? Duration.ZERO : millis > 0 ? Duration.ofMillis(millis) : null;
    this.logLines = health.path("logLines");
    this.notices = health.path("notices");
    this.applicationRow = health.path("applicationRow");
    this.rollout = health.path("rollout");
  }

  /** Reports whether the bridge has nothing to add to Clouddriver's status. */
  boolean isEmpty() {
    return !progressing && !failed && reason.isEmpty();
  }

  /** Returns a message for Deck: Clouddriver's own message, which may be null, then the reason and the log lines. */
  String appendTo(String message) {
    StringBuilder text = new StringBuilder(message == null || reason.contains(message) ? "" : message + "\n");
    text.append(reason);
    if (logLines.size() > 0) {
      text.append("\nContainer log:");
      logLines.forEach(entry -> entry.asText().lines().forEach(line -> text.append("\n ").append(line)));
    }
    return DisplayText.formatWithSeparators(text.toString()) + RolloutLink.formatAsItem(rollout);
  }
}
