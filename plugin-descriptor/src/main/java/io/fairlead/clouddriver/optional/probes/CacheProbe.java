package io.fairlead.clouddriver.optional.probes;

import com.fasterxml.jackson.databind.JsonNode;
import io.fairlead.clouddriver.core.queries.QueryScope;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Executor;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;

/** Reads what the bridge names from Clouddriver's cache, and reports the outcome. */
final class CacheProbe extends Probe {
  /** The SQLSTATE values of MySQL and PostgreSQL for a table that does not exist. */
  private static final Set<String> MISSING_TABLE_STATES = Set.of("42S02", "42P01");

  /** The parts of Clouddriver that the probe reads. Each method can block. */
  interface Source {
    boolean hasCacheRow(String type, String id);

    /** Returns the sequence number of each marker. Throws if a table of one of tableTypes is unreadable. */
    Map<String, Object> readMarkers(String type, List<String> tableTypes);

    List<String> listFailingIndicators();
  }

  private final Semaphore healthSlot = new Semaphore(1);
  private volatile Source source;
  private volatile List<String> failingIndicators = List.of();

  // The fields below are guarded by this.
  private boolean isStarting = true;
  private String tableNamespace = "";
  private long markersReadAt;
  private Map<String, Object> markers;
  private Map<String, ?> rowResult;

  CacheProbe(Executor executor, LongSupplier clockNanos) {
    super(executor, clockNanos);
  }

  /** Records that Clouddriver has started, and enables lookups. source is null in a host without a cache. */
  synchronized void enable(Source source, String tableNamespace) {
    this.source = source;
    this.tableNamespace = tableNamespace;
    isStarting = false;
  }

  /** Starts the lookup for a {@code GetStatusResponse}, if one is due. */
  synchronized void onStatus(JsonNode status) {
    JsonNode probe = status.path("cacheProbe");
    if (source == null || probe.isMissingNode() || !isDue()) {
      return;
    }

    if (countUnanswered() > 0) {
      runInSlot(healthSlot, () -> failingIndicators = source.listFailingIndicators());
    } else {
      failingIndicators = List.of();
    }
    if (probe.path("readMarkers").asBoolean()) {
      long startedAt = clockNanos.getAsLong();
      start(() -> readMarkers(probe), found -> {
        markers = found;
        markersReadAt = startedAt;
      });
    } else {
      start(() -> hasRow(probe), isFound -> rowResult = Map.of("probeId", probe.path("id").asText(), "found", isFound));
    }
  }

  /** Returns a {@code GetStatusRequest} with the results added. */
  synchronized Map<String, ?> addResult(Map<String, ?> request) {
    Map<String, Object> reads = new HashMap<>(Map.of("starting", isStarting, "tableNamespace", tableNamespace,
        "unansweredLookups", countUnanswered(), "failingIndicators", failingIndicators, "error", describeFailure(),
        "tableMissing", isMissingTable(failure())));
    if (markers != null) {
      reads.put("markers", markers);
      reads.put("markersAgeMs", TimeUnit.NANOSECONDS.toMillis(clockNanos.getAsLong() - markersReadAt));
    }

    Map<String, Object> message = new HashMap<>(request);
    message.put("cacheReads", reads);
    if (rowResult != null) {
      message.put("cacheProbeResult", rowResult);
    }
    return message;
  }

  private Map<String, Object> readMarkers(JsonNode probe) {
    List<String> tableTypes = new ArrayList<>();
    probe.path("tableTypes").forEach(name -> tableTypes.add(name.asText()));
    return QueryScope.withDeadline(() -> source.readMarkers(probe.path("type").asText(), tableTypes));
  }

  private boolean hasRow(JsonNode probe) {
    try {
      return QueryScope.withDeadline(
          () -> source.hasCacheRow(probe.path("type").asText(), probe.path("rowId").asText()));
    } catch (Exception e) { // Clouddriver's Kotlin code can throw checked exceptions.
      if (isMissingTable(rootCause(e))) {
        return false; // Tables are created for their first row.
      }
      throw e;
    }
  }

  private static boolean isMissingTable(Throwable cause) {
    return cause instanceof SQLException
        && MISSING_TABLE_STATES.contains(String.valueOf(((SQLException) cause).getSQLState()));
  }
}
