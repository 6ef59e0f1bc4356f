package io.fairlead.clouddriver.optional.shared;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.fairlead.clouddriver.core.base.Settings;
import io.fairlead.clouddriver.optional.holds.HoldsPart;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.springframework.core.env.MapPropertySource;
import org.springframework.core.env.StandardEnvironment;

class HoldSettingsTest {
  final List<String> errors = new ArrayList<>();

  String read(String enabled, String timeout, String maxConcurrent) {
    String prefix = Settings.PREFIX + "holds.";
    StandardEnvironment env = new StandardEnvironment();
    env.getPropertySources().addFirst(new MapPropertySource("test",
        Map.of(prefix + "enabled", enabled, prefix + "timeout", timeout, prefix + "max-concurrent", maxConcurrent)));
    return describe(HoldSettings.read(env, Duration.ofMinutes(2), errors::add));
  }

  static String describe(HoldSettings settings) {
    return settings.enabled + " " + settings.timeout.toMillis() + " " + settings.maxConcurrent;
  }

  @Test
  void readsSettings() {
    assertEquals("true 5000 4",
        describe(HoldSettings.read(new StandardEnvironment(), Duration.ofMinutes(2), errors::add)));
    assertEquals("false 30000 100", read("False", "30s", "100"));
    assertEquals("true 100 1", read("true", " 100ms ", "1"));
    assertEquals(List.of(), errors);
  }

  @Test
  void usesDefaultsForInvalidValues() {
    assertEquals("true 5000 4", read("maybe", "31s", "101"));
    assertEquals("true 5000 4", read("", "99ms", "0"));
    assertEquals("true 5000 4", read("0", "2", "many"));
    assertEquals("true 5000 4", read("1", "99999999999999999999s", "-1"));
    assertEquals(12, errors.size());
  }

  @Test
  void endsHoldsBeforeOrcaTimesOut() {
    Map.of(0, 30, 20_000, 15, 600_000, 30).forEach((configuredMs, seconds) -> {
      StandardEnvironment env = new StandardEnvironment();
      env.getPropertySources()
          .addFirst(new MapPropertySource("test", Map.of("ok-http-client.read-timeout-ms", configuredMs)));
      assertEquals(Duration.ofSeconds(seconds),
          HoldSettings.read(env, HoldsPart.orcaReadTimeout(env), errors::add).rolloutTimeout);
    });
  }
}
