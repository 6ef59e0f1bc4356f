package io.fairlead.clouddriver;

import com.fasterxml.jackson.databind.JsonNode;
import java.sql.SQLException;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BiPredicate;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Looks up the row that the bridge names in Clouddriver's cache, so that the bridge can tell whether both use the same
 * database. At most one lookup runs at a time, and no caller waits for it. A failed lookup has no result.
 */
final class CacheProbe {
  private static final Logger log = LoggerFactory.getLogger(CacheProbe.class);
  /** The SQLSTATE values of MySQL and PostgreSQL for a table that does not exist. */
  private static final Set<String> MISSING_TABLE_STATES = Set.of("42S02", "42P01");
  private static final int MAX_CAUSES = 10;

  private final Executor executor;
  private final AtomicBoolean running = new AtomicBoolean();
  private volatile BiPredicate<String, String> hasRow;
  private volatile String lastProbeId = "";
  private volatile Map<String, ?> result;

  CacheProbe() {
    this(lookup -> {
      Thread thread = new Thread(lookup, "fairlead-cache-probe");
      thread.setDaemon(true);
      thread.start();
    });
  }

  CacheProbe(Executor executor) {
    this.executor = executor;
  }

  /** Enables lookups. hasRow reports whether Clouddriver's cache has a row with a type and an ID. */
  void enable(BiPredicate<String, String> hasRow) {
    this.hasRow = hasRow;
  }

  /** Starts the lookup for a {@code GetStatusResponse} that has a new probe. */
  void onStatus(JsonNode status) {
    JsonNode probe = status.path("cacheProbe");
    String id = probe.path("id").asText();
    if (hasRow != null && !id.isEmpty() && !id.equals(lastProbeId) && running.compareAndSet(false, true)) {
      lastProbeId = id;
      executor.execute(() -> lookUp(id, probe.path("type").asText(), probe.path("rowId").asText()));
    }
  }

  /** Returns a {@code GetStatusRequest} with the last result added. */
  Map<String, ?> addResult(Map<String, ?> request) {
    Map<String, Object> message = new HashMap<>(request);
    if (result != null) {
      message.put("cacheProbeResult", result);
    }
    return message;
  }

  private void lookUp(String probeId, String type, String rowId) {
    try {
      result = Map.of("probeId", probeId, "found", hasRow.test(type, rowId));
    } catch (Exception | LinkageError e) { // Clouddriver's Kotlin code can throw checked exceptions.
      if (isMissingTable(e)) {
        // Tables are created for their first row, so another database often lacks the whole table.
        result = Map.of("probeId", probeId, "found", false);
      } else {
        log.debug("Fairlead: cannot look up a {} row in Clouddriver's cache", type, e);
      }
    } finally {
      running.set(false);
    }
  }

  private static boolean isMissingTable(Throwable failure) {
    Throwable cause = failure;
    for (int i = 0; cause != null && i < MAX_CAUSES; i++) {
      if (cause instanceof SQLException
          && MISSING_TABLE_STATES.contains(String.valueOf(((SQLException) cause).getSQLState()))) {
        return true;
      }
      cause = cause.getCause();
    }
    return false;
  }
}
