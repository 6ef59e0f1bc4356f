package io.fairlead.clouddriver.core.accounts;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import io.fairlead.clouddriver.core.base.Clouddriver;
import io.fairlead.clouddriver.core.client.BridgeClient;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.beans.factory.DisposableBean;
import org.springframework.beans.factory.SmartInitializingSingleton;

/**
 * Reports the built-in accounts and the owners of their names to the bridge, the polls of returning accounts, and the
 * tentative accounts that Clouddriver has loaded. One thread scans the account sources. Another renews the report, so
 * that a slow source cannot make the replica look stopped.
 */
final class BuiltInReporter implements SmartInitializingSingleton, DisposableBean, Runnable {
  /** The protocol's {@code BuiltInAccount.Owner}. */
  enum Owner { OWNER_UNSPECIFIED, OWNER_BUILT_IN, OWNER_AGENT }

  private static final Logger log = LoggerFactory.getLogger(BuiltInReporter.class);
  /** The bridge discards a report after three intervals. */
  private static final Duration REPORT_INTERVAL = Duration.ofMinutes(1);
  private static final Duration RENEWAL_INTERVAL = Duration.ofSeconds(2);
  private static final Duration POLL_INTERVAL = Duration.ofSeconds(5);
  private static final Duration REPORT_TIMEOUT = Duration.ofSeconds(20);
  /** The bridge looks up each name, so a long list is split over several reports. */
  private static final int MAX_LOADED_NAMES = 1000;

  private final BridgeClient bridge;
  private final AccountWatcher accounts;
  private final Function<String, Owner> owners;
  private final Supplier<? extends Collection<?>> otherSources, otherProviders;
  private final Supplier<?> cacheSettings;
  private final PollTracker polls;
  private final Thread thread = new Thread(this, "fairlead-owners");
  private final Thread scanner = new Thread(this::pollUntilStopped, "fairlead-built-in");
  private volatile boolean stopped;
  private long scannedAt = System.nanoTime() - REPORT_INTERVAL.toNanos();
  private String lastProblem = "";
  // The fields below are guarded by this.
  private boolean hasScanned;
  private List<JsonNode> lastReport;
  private String digest = "";
  /** The accounts whose polls the bridge has asked for. */
  private final List<String> returning = new ArrayList<>();

  BuiltInReporter(BridgeClient bridge, AccountWatcher accounts, Function<String, Owner> owners,
      Supplier<? extends Collection<?>> otherSources, Supplier<? extends Collection<?>> otherProviders,
      Supplier<?> cacheSettings, PollTracker polls) {
    this.polls = polls;
    this.bridge = bridge;
    this.accounts = accounts;
    this.owners = owners;
    this.otherSources = otherSources;
    this.otherProviders = otherProviders;
    this.cacheSettings = cacheSettings;
  }

  /** Sends a report if one is due. It only logs a failure. */
  void poll() {
    try {
      scan();
      lastProblem = "";
    } catch (Throwable e) { // Also catch errors: no other thread reports to the bridge.
      if (!lastProblem.equals(e.toString())) {
        lastProblem = e.toString();
        log.warn("Fairlead: failed to report the names of built-in accounts to the bridge: {}", lastProblem);
      }
    }
  }

  private void scan() throws IOException {
    // Other sources can be remote, so read them only when necessary.
    boolean isDue = System.nanoTime() - scannedAt >= REPORT_INTERVAL.toNanos() || !findLoaded().isEmpty();
    if (!isDue) {
      report(List.of());
      return;
    }
    accounts.builtIn.setCacheSettings(cacheSettings.get());
    if (accounts.builtIn.update(BuiltInAccounts.Source.OTHER_PROVIDERS, otherProviders.get())) {
      accounts.reloadTentativeAccounts();
    }
    if (accounts.builtIn.update(BuiltInAccounts.Source.OTHER_SOURCES, otherSources.get())) {
      accounts.reloadTentativeAccounts();
    }
    scannedAt = System.nanoTime();

    synchronized (this) {
      hasScanned = true;
      lastReport = null;
      report(findLoaded());
    }
  }

  /** Sends a changed report, or renews an unchanged one. */
  private synchronized void report(List<String> loaded) throws IOException {
    if (!hasScanned || accounts.problem() != null || !accounts.builtIn.isComplete()) {
      lastReport = null; // The next bridge can be of another version.
      return;
    }
    Map<String, ?> pollResults = polls.resultsOf(returning);
    List<JsonNode> builtIn = accounts.builtIn.toMessages().stream().map(account -> withState(account, pollResults))
        .collect(Collectors.toList());
    if (builtIn.equals(lastReport) && renew()) {
      return;
    }
    String replica = accounts.replicaId();
    String host = System.getenv().getOrDefault("HOSTNAME", "");
    Map<String, ?> report = Map.of("replica", replica, "host", host.isEmpty() ? replica : host, "accounts", builtIn,
        "loaded", loaded, "reportsPolls", true);
    digest = send("ReportBuiltInAccounts", report).path("digest").asText();
    lastReport = builtIn;
  }

  private JsonNode send(String procedure, Map<String, ?> request) throws IOException {
    JsonNode response = bridge.call(procedure, request, REPORT_TIMEOUT);
    returning.clear();
    response.path("returning").forEach(name -> returning.add(name.asText()));
    return response;
  }

  /** Returns false if the report must be sent again. */
  private boolean renew() throws IOException {
    return send("RenewBuiltInReport", Map.of("replica", accounts.replicaId(), "digest", digest))
        .path("renewed").asBoolean();
  }

  private JsonNode withState(JsonNode account, Map<String, ?> pollResults) {
    if (!Clouddriver.PROVIDER_NAME.equals(account.path("provider").asText())) {
      return account;
    }
    ObjectNode copy = BridgeClient.JSON.createObjectNode();
    copy.setAll((ObjectNode) account);
    String name = account.path("name").asText();
    if (pollResults.containsKey(name)) {
      copy.putObject("polls").set("results", BridgeClient.JSON.valueToTree(pollResults.get(name)));
    }
    return copy.put("owner", owners.apply(name).name());
  }

  @Override
  public void afterSingletonsInstantiated() {
    thread.setDaemon(true);
    thread.start();
    scanner.setDaemon(true);
    scanner.start();
  }

  private void pollUntilStopped() {
    Capture capture = accounts.capture();
    while (!stopped) {
      poll();
      capture = accounts.awaitCaptureChange(capture, POLL_INTERVAL);
    }
  }

  @Override
  public void run() {
    while (!stopped) {
      try {
        accounts.builtIn.awaitReload(RENEWAL_INTERVAL);
        report(List.of());
      } catch (InterruptedException e) {
        return;
      } catch (Throwable e) { // The next poll warns of a lasting failure.
        log.debug("Fairlead: failed to report the owners of built-in accounts: {}", e.toString());
      }
    }
  }

  @Override
  public void destroy() {
    stopped = true;
    thread.interrupt();
    scanner.interrupt();
  }

  private List<String> findLoaded() {
    return accounts.listAccounts().stream().filter(BuiltInAccounts::isTentative).map(a -> a.path("name").asText())
        .filter(name -> owners.apply(name) == Owner.OWNER_AGENT && accounts.contains(name)).limit(MAX_LOADED_NAMES)
        .collect(Collectors.toList());
  }
}
