package io.fairlead.clouddriver;

import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Reports the built-in accounts to the bridge, and the tentative accounts that Clouddriver has loaded. */
final class BuiltInReporter {
  private static final Logger log = LoggerFactory.getLogger(BuiltInReporter.class);
  /** The bridge discards a report after three intervals. */
  private static final Duration REPORT_INTERVAL = Duration.ofMinutes(1);
  private static final Duration REPORT_TIMEOUT = Duration.ofSeconds(20);
  /** The bridge looks up each name, so a long list is split over several reports. */
  private static final int MAX_LOADED_NAMES = 1000;

  private final BridgeClient bridge;
  private final AccountWatcher accounts;
  private final Predicate<String> isLoaded;
  private final Supplier<? extends Collection<?>> otherSources, otherProviders;
  private List<JsonNode> lastReport;
  private long scannedAt = System.nanoTime() - REPORT_INTERVAL.toNanos();
  private String lastProblem = "";

  BuiltInReporter(BridgeClient bridge, AccountWatcher accounts, Predicate<String> isLoaded,
      Supplier<? extends Collection<?>> otherSources, Supplier<? extends Collection<?>> otherProviders) {
    this.bridge = bridge;
    this.accounts = accounts;
    this.isLoaded = isLoaded;
    this.otherSources = otherSources;
    this.otherProviders = otherProviders;
  }

  /** Sends a report if one is due. It only logs a failure, which is expected with an older bridge. */
  void poll() {
    try {
      report();
      lastProblem = "";
    } catch (Throwable e) { // Also catch errors: no other thread reports to the bridge.
      if (!lastProblem.equals(e.toString())) {
        lastProblem = e.toString();
        log.warn("Fairlead: failed to report the names of built-in accounts to the bridge: {}", lastProblem);
      }
    }
  }

  private void report() throws IOException {
    // Other sources can be remote, so read them only when necessary.
    if (System.nanoTime() - scannedAt >= REPORT_INTERVAL.toNanos() || !findLoaded().isEmpty()) {
      if (accounts.builtIn.update(BuiltInAccounts.Source.OTHER_PROVIDERS, otherProviders.get())) {
        accounts.reloadTentativeAccounts();
      }
      if (accounts.builtIn.update(BuiltInAccounts.Source.OTHER_SOURCES, otherSources.get())) {
        accounts.reloadTentativeAccounts();
      }
      scannedAt = System.nanoTime();
      lastReport = null;
    }
    if (accounts.problem() != null || !accounts.builtIn.isComplete()) {
      return;
    }
    List<String> loaded = findLoaded();
    List<JsonNode> builtIn = accounts.builtIn.toMessages();
    if (!builtIn.equals(lastReport)) {
      bridge.call("ReportBuiltInAccounts", Map.of("replica", accounts.replicaId(), "accounts", builtIn, "loaded", loaded),
          REPORT_TIMEOUT);
      lastReport = builtIn;
    }
  }

  private List<String> findLoaded() {
    return accounts.listAccounts().stream().filter(BuiltInAccounts::isTentative).map(a -> a.path("name").asText())
        .filter(name -> isLoaded.test(name) && accounts.contains(name)).limit(MAX_LOADED_NAMES)
        .collect(Collectors.toList());
  }
}
