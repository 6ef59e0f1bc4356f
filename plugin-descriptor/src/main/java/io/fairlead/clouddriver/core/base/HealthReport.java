package io.fairlead.clouddriver.core.base;

import com.fasterxml.jackson.databind.JsonNode;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * The plugin's entry in /health, which is UP or UNKNOWN. It is never DOWN: Clouddriver still serves cached data and all
 * other accounts, so taking it out of service would make things worse.
 */
public final class HealthReport {
  final boolean up;
  final Map<String, Object> details = new LinkedHashMap<>();

  private HealthReport(boolean up) {
    this.up = up;
  }

  /** Returns the report of a plugin that is disabled for the given reasons. */
  public static HealthReport disabled(List<String> problems) {
    HealthReport report = new HealthReport(false);
    report.details.put("refused", problems);
    return report;
  }

  /**
   * Returns the report of an active plugin. It uses only cached state, so a probe never waits for the bridge. The
   * problem is null if the bridge is healthy, and the {@code GetStatusResponse} is null while it is disconnected.
   */
  public static HealthReport of(String problem, int accountCount, JsonNode status, SelfCheck selfCheck) {
    String error = selfCheck.error();
    HealthReport report = new HealthReport(problem == null && error == null);
    if (error != null) {
      report.details.put("error", error + "; " + SelfCheck.UNSUPPORTED_RELEASE_FIX);
    }
    if (!selfCheck.warnings().isEmpty()) {
      report.details.put("warnings", selfCheck.warnings());
    }
    report.details.put("bridge", problem == null ? "connected" : problem);
    report.details.put("accounts", accountCount);
    if (status != null) {
      List<String> problems = new ArrayList<>();
      status.path("problems").forEach(text -> problems.add(text.asText()));
      report.details.put("version", status.path("version").asText());
      report.details.put("agents", status.path("agents").asInt());
      report.details.put("accountsConnected", status.path("accountsConnected").asInt());
      report.details.put("problems", problems);
    }
    return report;
  }
}
