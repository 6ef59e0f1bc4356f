package io.fairlead.clouddriver.optional.holds;

import io.fairlead.clouddriver.core.Core;
import io.fairlead.clouddriver.core.Part;
import io.fairlead.clouddriver.core.PartContext;
import io.fairlead.clouddriver.core.base.Clouddriver;
import io.fairlead.clouddriver.core.base.Reflection;
import io.fairlead.clouddriver.optional.shared.HoldLimiter;
import io.fairlead.clouddriver.optional.shared.HoldSettings;
import java.time.Duration;
import org.springframework.core.env.Environment;

/** Provides the limiter that grants holds. */
public final class HoldsPart implements Part {
  public HoldsPart(PartContext context) {
    Core core = context.core;
    HoldSettings settings = HoldSettings.read(core.environment, orcaReadTimeout(core.environment),
        core.selfCheck::addSettingError);
    context.provide(HoldLimiter.class, new HoldLimiter(settings, System::nanoTime));
  }

  /**
   * Returns the shortest read timeout that Orca is likely to have. Orca shares the release's default, which is 20
   * seconds up to Spinnaker 1.28, and may or may not share Clouddriver's setting.
   */
  public static Duration orcaReadTimeout(Environment env) {
    try {
      Object defaults = Class.forName(Clouddriver.HTTP_SETTINGS).getConstructor().newInstance();
      long defaultMs = (Long) Reflection.call(defaults, "getReadTimeoutMs");
      long configuredMs = env.getProperty("ok-http-client.read-timeout-ms", Long.class, 0L);
      return Duration.ofMillis(configuredMs > 0 ? Math.min(configuredMs, defaultMs) : defaultMs);
    } catch (ReflectiveOperationException | RuntimeException | LinkageError e) {
      return Duration.ofSeconds(20);
    }
  }
}
