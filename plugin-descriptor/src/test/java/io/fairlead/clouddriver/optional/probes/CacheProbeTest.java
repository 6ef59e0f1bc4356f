package io.fairlead.clouddriver.optional.probes;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import io.fairlead.clouddriver.core.client.BridgeClient;
import java.sql.SQLException;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class CacheProbeTest implements CacheProbe.Source {
  static final Map<String, ?> MARKERS = Map.of("type", "marker", "readMarkers", true, "tableTypes", List.of("pod"));
  static final Map<String, ?> ROW = Map.of("id", "1", "type", "pod", "rowId", "web");

  long nowNanos;
  int lookups;
  /** Runs during each lookup. A status call from here simulates a lookup that hangs. */
  Runnable onLookup = () -> {};
  final CacheProbe probe = new CacheProbe(Runnable::run, () -> nowNanos);

  @Override
  public boolean hasCacheRow(String type, String id) {
    onLookup.run();
    return true;
  }

  @Override
  public Map<String, Object> readMarkers(String type, List<String> tableTypes) {
    lookups++;
    Map<String, Object> markers = Map.of("bridge", lookups);
    onLookup.run();
    return markers;
  }

  @Override
  public List<String> listFailingIndicators() {
    return List.of("SqlHealthIndicator");
  }

  /** Passes a probe, and returns the next status request. */
  JsonNode exchange(Map<String, ?> request) {
    nowNanos += CacheProbe.MIN_INTERVAL.toNanos();
    probe.onStatus(BridgeClient.JSON.valueToTree(Map.of("cacheProbe", request)));
    return BridgeClient.JSON.valueToTree(probe.addResult(Map.of()));
  }

  void failWith(String sqlState) {
    onLookup = () -> {
      throw new IllegalStateException(new SQLException("the cause", sqlState));
    };
  }

  @Test
  void readsOnlyAfterStartupAndOnceInEachInterval() {
    assertTrue(exchange(MARKERS).at("/cacheReads/starting").asBoolean());
    probe.enable(this, "blue");
    assertEquals(1, exchange(MARKERS).at("/cacheReads/markers/bridge").asInt());
    nowNanos--;
    JsonNode reads = exchange(MARKERS).path("cacheReads");
    assertEquals(1, lookups);
    assertEquals(CacheProbe.MIN_INTERVAL.toMillis() - 1, reads.path("markersAgeMs").asLong());
    assertEquals("blue", reads.path("tableNamespace").asText());
  }

  @Test
  void countsFailuresUntilASuccess() {
    probe.enable(this, "");
    failWith("42S02");
    assertTrue(exchange(MARKERS).at("/cacheReads/tableMissing").asBoolean());
    failWith(null);
    JsonNode reads = exchange(MARKERS).path("cacheReads");
    assertEquals(2, reads.path("unansweredLookups").asInt());
    assertEquals("the cause", reads.path("error").asText());
    assertEquals("SqlHealthIndicator", reads.at("/failingIndicators/0").asText());
    assertFalse(reads.path("tableMissing").asBoolean());

    onLookup = () -> {};
    assertEquals(0, exchange(MARKERS).at("/cacheReads/unansweredLookups").asInt());
  }

  @Test
  void countsHungLookupsAndLimitsTheirConnections() {
    probe.enable(this, "");
    onLookup = () -> {
      boolean isFull = lookups == Probe.MAX_RUNNING_ATTEMPTS;
      int unanswered = exchange(MARKERS).at("/cacheReads/unansweredLookups").asInt();
      assertEquals(isFull ? lookups + 1 : 1, unanswered);
    };
    assertEquals(Probe.MAX_RUNNING_ATTEMPTS, exchange(MARKERS).at("/cacheReads/markers/bridge").asInt());
  }

  @Test
  void answersTheRowProbeOfAnOlderBridge() {
    probe.enable(this, "");
    failWith("08S01");
    assertFalse(exchange(ROW).has("cacheProbeResult"));
    failWith("42P01");
    assertEquals("false", exchange(ROW).at("/cacheProbeResult/found").asText());
    onLookup = () -> {};
    assertEquals("true", exchange(ROW).at("/cacheProbeResult/found").asText());
  }
}
