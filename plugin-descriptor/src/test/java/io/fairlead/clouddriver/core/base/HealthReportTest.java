package io.fairlead.clouddriver.core.base;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.fairlead.clouddriver.core.client.BridgeClient;
import java.util.Map;
import org.junit.jupiter.api.Test;

class HealthReportTest {
  @Test
  void isUpWithTheStatusOfAConnectedBridge() {
    HealthReport report = HealthReport.of(null, 2, BridgeClient.JSON.valueToTree(Map.of("agents", 3)), new SelfCheck());
    assertTrue(report.up);
    assertEquals(3, report.details.get("agents"));
    assertEquals(2, report.details.get("accounts"));
  }

  @Test
  void isNotUpWhileTheBridgeIsUnavailable() {
    HealthReport report = HealthReport.of("the bridge is unreachable", 2, null, new SelfCheck());
    assertFalse(report.up);
    assertEquals("the bridge is unreachable", report.details.get("bridge"));
  }
}
