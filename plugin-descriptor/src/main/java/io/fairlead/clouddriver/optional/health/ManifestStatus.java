package io.fairlead.clouddriver.optional.health;

import io.fairlead.clouddriver.core.base.Reflection;
import java.util.List;

/** Applies the bridge's health result to Clouddriver's KubernetesManifestContainer. */
final class ManifestStatus {
  private ManifestStatus() {}

  /** Adds the reason to the manifest's status, and never improves that status. Reports whether Orca keeps waiting. */
  static boolean apply(Object manifest, HealthResult health) throws ReflectiveOperationException {
    Object status = Reflection.call(manifest, "getStatus");
    Object stable = Reflection.call(status, "getStable"), failed = Reflection.call(status, "getFailed");
    boolean isFailed = isTrue(failed) || health.failed;
    boolean isUnstable = !isTrue(stable) || health.progressing || health.failed;
    if (isFailed && !health.isEmpty()) {
      Reflection.call(status, "failed", health.appendTo(isTrue(failed) ? messageOf(failed) : null));
    }
    if (isUnstable && !health.isEmpty()) {
      Reflection.call(status, "unstable", health.appendTo(isTrue(stable) ? null : messageOf(stable)));
    }
    return isUnstable && !isFailed;
  }

  /**
   * Adds a warning, which Orca copies to the stage's context. The list is declared with Clouddriver's Warning objects,
   * but Orca can parse only strings and would treat the whole response as a failed read.
   */
  @SuppressWarnings("unchecked")
  static void addWarning(Object manifest, String warning) throws ReflectiveOperationException {
    ((List<Object>) Reflection.call(manifest, "getWarnings")).add(warning);
  }

  static boolean isTrue(Object condition) throws ReflectiveOperationException {
    return (Boolean) Reflection.call(condition, "isState");
  }

  static String messageOf(Object condition) throws ReflectiveOperationException {
    return (String) Reflection.call(condition, "getMessage");
  }
}
