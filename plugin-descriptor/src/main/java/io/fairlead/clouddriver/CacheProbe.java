package io.fairlead.clouddriver;

import com.fasterxml.jackson.databind.JsonNode;
import java.sql.SQLException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Executor;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Reads what the bridge names from Clouddriver's cache, and reports the outcome, which the bridge evaluates. No caller
 * waits for a lookup, and no lookup holds a lock. A lookup counts as unanswered from its start, so a hang is a failure.
 */
final class CacheProbe {
  private static final Logger log = LoggerFactory.getLogger(CacheProbe.class);
  /** Status calls are 8 seconds apart, but much closer while accounts change. */
  static final Duration MIN_INTERVAL = Duration.ofSeconds(7);
  /** One stalled connection must not fail the check, and a stalled database must not cost the whole pool. */
  static final int MAX_RUNNING_LOOKUPS = 3;
  /** The SQLSTATE values of MySQL and PostgreSQL for a table that does not exist. */
  private static final Set<String> MISSING_TABLE_STATES = Set.of("42S02", "42P01");
  private static final int MAX_CAUSES = 10;

  /** The parts of Clouddriver that the probe reads. Each method can block. */
  interface Source {
    boolean hasCacheRow(String type, String id);

    /** Returns the sequence number of each marker. Throws if a table of one of tableTypes is unreadable. */
    Map<String, Object> readMarkers(String type, List<String> tableTypes);

    List<String> listFailingIndicators();
  }

  private final Executor executor;
  private final LongSupplier clockNanos;
  private final Semaphore lookupSlots = new Semaphore(MAX_RUNNING_LOOKUPS);
  private final Semaphore healthSlot = new Semaphore(1);
  private volatile Source source;
  private volatile List<String> failingIndicators = List.of();

  // The fields below are guarded by this. Lookups are numbered from 1.
  private boolean isStarting = true;
  private String tableNamespace = "";
  private long lastLookup, lastSuccess;
  private long lastLookupAt, markersReadAt;
  private Throwable failure;
  private Map<String, Object> markers;
  private Map<String, ?> rowResult;

  CacheProbe() {
    this(lookup -> {
      Thread thread = new Thread(lookup, "fairlead-cache-probe");
      thread.setDaemon(true);
      thread.start();
    }, System::nanoTime);
  }

  CacheProbe(Executor executor, LongSupplier clockNanos) {
    this.executor = executor;
    this.clockNanos = clockNanos;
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
    long now = clockNanos.getAsLong();
    boolean isDue = lastLookup == 0 || now - lastLookupAt >= MIN_INTERVAL.toNanos();
    if (source == null || probe.isMissingNode() || !isDue) {
      return;
    }

    if (lastSuccess < lastLookup) {
      runInSlot(healthSlot, () -> failingIndicators = source.listFailingIndicators());
    } else {
      failingIndicators = List.of();
    }
    lastLookupAt = now;
    lastLookup++;
    long number = lastLookup;
    runInSlot(lookupSlots, () -> lookUp(probe, number, now));
  }

  /** Returns a {@code GetStatusRequest} with the results added. */
  synchronized Map<String, ?> addResult(Map<String, ?> request) {
    Map<String, Object> reads = new HashMap<>(Map.of("starting", isStarting, "tableNamespace", tableNamespace,
        "unansweredLookups", lastLookup - lastSuccess, "failingIndicators", failingIndicators));
    if (failure != null) {
      reads.put("error", failure.getMessage() == null ? failure.toString() : failure.getMessage());
      reads.put("tableMissing", isMissingTable(failure));
    }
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

  /** Runs a task in the background, unless all slots are taken. */
  private void runInSlot(Semaphore slots, Runnable task) {
    executor.execute(() -> {
      if (!slots.tryAcquire()) {
        return;
      }
      try {
        task.run();
      } finally {
        slots.release();
      }
    });
  }

  private void lookUp(JsonNode probe, long number, long startedAt) {
    String type = probe.path("type").asText();
    try {
      if (probe.path("readMarkers").asBoolean()) {
        List<String> tableTypes = new ArrayList<>();
        probe.path("tableTypes").forEach(name -> tableTypes.add(name.asText()));
        recordMarkers(number, QueryScope.withDeadline(() -> source.readMarkers(type, tableTypes)), startedAt);
      } else {
        recordRow(number, probe.path("id").asText(), hasRow(type, probe.path("rowId").asText()));
      }
    } catch (Exception | LinkageError e) { // Clouddriver's Kotlin code can throw checked exceptions.
      log.debug("Fairlead: cannot read the {} rows in Clouddriver's cache", type, e);
      recordFailure(number, rootCause(e));
    }
  }

  private boolean hasRow(String type, String id) {
    try {
      return QueryScope.withDeadline(() -> source.hasCacheRow(type, id));
    } catch (Exception e) {
      if (isMissingTable(rootCause(e))) {
        return false; // Tables are created for their first row.
      }
      throw e;
    }
  }

  private synchronized void recordMarkers(long number, Map<String, Object> found, long startedAt) {
    if (recordSuccess(number)) {
      markers = found;
      markersReadAt = startedAt;
    }
  }

  private synchronized void recordRow(long number, String probeId, boolean isFound) {
    if (recordSuccess(number)) {
      rowResult = Map.of("probeId", probeId, "found", isFound);
    }
  }

  /** Returns false if a later lookup has already succeeded. */
  private synchronized boolean recordSuccess(long number) {
    if (number < lastSuccess) {
      return false;
    }
    lastSuccess = number;
    failure = null;
    return true;
  }

  private synchronized void recordFailure(long number, Throwable cause) {
    if (number > lastSuccess) {
      failure = cause;
    }
  }

  private static Throwable rootCause(Throwable failure) {
    Throwable cause = failure;
    for (int i = 0; cause.getCause() != null && i < MAX_CAUSES; i++) {
      cause = cause.getCause();
    }
    return cause;
  }

  private static boolean isMissingTable(Throwable cause) {
    return cause instanceof SQLException
        && MISSING_TABLE_STATES.contains(String.valueOf(((SQLException) cause).getSQLState()));
  }
}
