package io.fairlead.clouddriver.optional.shared;

import static io.fairlead.clouddriver.core.base.Fuzz.SLOW_INPUTS;
import static io.fairlead.clouddriver.core.base.Fuzz.fuzz;
import static io.fairlead.clouddriver.core.base.Fuzz.mutate;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.fairlead.clouddriver.core.base.Settings;
import io.fairlead.clouddriver.core.client.BridgeClient;
import io.fairlead.clouddriver.optional.holds.HoldsPart;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.springframework.core.env.MapPropertySource;
import org.springframework.core.env.StandardEnvironment;

class SettingsFuzzTest {
  @Test
  void parsesSettingsOrReportsInvalidKey() {
    fuzz(SLOW_INPUTS, (random, n) -> {
      Map<String, Object> values = new HashMap<>();
      for (String key : List.of("bridge", "secretFile", "certificateFile", "keyFile", "caFile", "stateDir",
          "startTimeoutSeconds", "holds.enabled", "holds.timeout", "holds.max-concurrent", "unheard")) {
        if (random.nextInt(3) == 0) {
          values.put(Settings.PREFIX + key, mutate(random, "http://127.0.0.1:9092", "https://bridge:9092/",
              "/var/run/secret", "60", "5s", "9223372036854775807", ""));
        }
      }
      values.put("jobs.local.timeout-minutes", mutate(random, "10", "9223372036854775807"));
      StandardEnvironment env = new StandardEnvironment();
      env.getPropertySources().addFirst(new MapPropertySource("fuzz", values));
      List<String> problems = Settings.findProblems(env);
      if (problems.isEmpty()) {
        Settings settings = Settings.read(env, error -> {});
        new BridgeClient(settings);
        HoldSettings holds = HoldSettings.read(env, HoldsPart.orcaReadTimeout(env), error -> {});
        assertTrue(holds.timeout.toNanos() > 0 && holds.maxConcurrent > 0);
        assertTrue(settings.startTimeout.toNanos() > 0 && settings.commandTimeout.plusMinutes(1).toNanos() > 0);
      }
      problems.forEach(o -> assertTrue(o.startsWith(Settings.PREFIX), o));
    });
  }
}
