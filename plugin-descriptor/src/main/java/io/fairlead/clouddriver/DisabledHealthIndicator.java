package io.fairlead.clouddriver;

import java.util.List;
import org.springframework.boot.actuate.health.Health;
import org.springframework.boot.actuate.health.HealthIndicator;

/** Reports in /health why the plugin is disabled. Clouddriver itself stays healthy. */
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
