package io.fairlead.clouddriver;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class CacheProbeTest {
  final List<Runnable> lookups = new ArrayList<>();
  final CacheProbe probe = new CacheProbe(lookups::add);

  static JsonNode status(String probeId, String rowId) {
    return new ObjectMapper().valueToTree(Map.of("cacheProbe", Map.of("id", probeId, "type", "pod", "rowId", rowId)));
  }

  Object resultOf(String probeId, String rowId) {
    probe.onStatus(status(probeId, rowId));
    lookups.remove(0).run();
    return probe.addResult(Map.of()).get("cacheProbeResult");
  }

  @Test
  void reportsWhetherTheRowExists() {
    probe.enable((type, id) -> type.equals("pod") && id.equals("web"));
    assertEquals(Map.of("probeId", "1", "found", true), resultOf("1", "web"));
    assertEquals(Map.of("probeId", "2", "found", false), resultOf("2", "other"));
  }

  @Test
  void treatsOnlyAMissingTableAsAMiss() {
    probe.enable((type, state) -> {
      throw new IllegalStateException(new SQLException("failed", state.isEmpty() ? null : state));
    });
    assertNull(resultOf("1", "08S01"));
    assertNull(resultOf("2", ""));
    assertEquals(Map.of("probeId", "3", "found", false), resultOf("3", "42S02"));
    assertEquals(Map.of("probeId", "4", "found", false), resultOf("4", "42P01"));
  }

  @Test
  void startsOneLookupAtATimeForEachProbe() {
    probe.onStatus(status("1", "web"));
    assertEquals(0, lookups.size(), "Clouddriver is still starting");
    probe.enable((type, id) -> true);
    probe.onStatus(new ObjectMapper().createObjectNode());
    assertEquals(0, lookups.size(), "an old bridge sends no probe");
    probe.onStatus(status("1", "web"));
    probe.onStatus(status("2", "web"));
    assertEquals(1, lookups.size(), "the first lookup has not finished");
    lookups.remove(0).run();
    probe.onStatus(status("1", "web"));
    assertEquals(0, lookups.size(), "the probe has a result");
  }
}
