package io.fairlead.clouddriver;

import java.util.List;
import org.springframework.boot.actuate.health.Health;
import org.springframework.boot.actuate.health.HealthIndicator;

/** Says in Clouddriver's health why the plugin does nothing. Clouddriver itself is well. */
final class DisabledHealthIndicator implements HealthIndicator {
  private final List<String> problems;

  DisabledHealthIndicator(List<String> problems) {
    this.problems = problems;
  }

  @Override
  public Health health() {
    return Health.unknown().withDetail("refused", problems).build();
  }
}
