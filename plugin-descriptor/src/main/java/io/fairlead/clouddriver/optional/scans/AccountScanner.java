package io.fairlead.clouddriver.optional.scans;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import com.netflix.spinnaker.credentials.definition.CredentialsDefinition;
import io.fairlead.clouddriver.core.accounts.AccountWatcher;
import io.fairlead.clouddriver.core.accounts.Capture;
import io.fairlead.clouddriver.core.base.HookGuard;
import io.fairlead.clouddriver.core.base.Proxies;
import io.fairlead.clouddriver.core.client.BridgeClient;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.beans.factory.DisposableBean;
import org.springframework.beans.factory.SmartInitializingSingleton;

/**
 * Shows Clouddriver's own accounts to a bridge that takes them over. Writes and deletes of stored accounts pass through
 * unchanged, and then the bridge is notified to read the stored account. The notification is only a hint, because the
 * bridge also scans periodically. A new account whose name matches the bridge's capture is pending, and hidden from
 * Clouddriver's loader, until the bridge lists or rejects it.
 *
 * <p>A background thread retries failed notifications. It also reports the accounts of other sources, and credentials
 * that only Clouddriver can read.
 */
final class AccountScanner implements SmartInitializingSingleton, DisposableBean, Runnable {
  private static final Logger log = LoggerFactory.getLogger(AccountScanner.class);
  /** Short, because a user's request waits for the notification. */
  private static final Duration NOTIFY_TIMEOUT = Duration.ofSeconds(3);
  static final Duration POLL_INTERVAL = Duration.ofSeconds(5);
  /** The bridge discards a report after three intervals. */
  private static final Duration REPORT_INTERVAL = Duration.ofMinutes(1);

  private final BridgeClient bridge;
  private final AccountWatcher accounts;
  private final Class<?> managedAccount;
  private final Predicate<String> isLoaded;
  private final Supplier<List<CredentialsDefinition>> otherAccounts;
  private final Function<String, Object> findStored;
  private final CredentialResolver resolver;
  private final Duration pollInterval;
  private final Thread thread = new Thread(this, "fairlead-storage");
  private volatile boolean stopped;
  /** The number of writes in progress for each account. The bridge cannot find a new account until they finish. */
  private final Map<String, Integer> activeWrites = new ConcurrentHashMap<>();
  private volatile boolean hasRepository;
  // Only the background thread uses the fields below.
  private JsonNode lastReport;
  private long reportedAt;
  private String lastProblem = "";

  /**
   * {@code isLoaded} reports whether Clouddriver has credentials with a name. {@code otherAccounts} supplies the
   * accounts of all sources except the repository and the bridge. {@code findStored} returns a stored account with its
   * secret references resolved.
   */
  AccountScanner(BridgeClient bridge, AccountWatcher accounts, Class<?> managedAccount, Predicate<String> isLoaded,
      Supplier<List<CredentialsDefinition>> otherAccounts, Function<String, Object> findStored,
      CredentialResolver resolver, Duration pollInterval) {
    this.findStored = findStored;
    this.pollInterval = pollInterval;
    this.bridge = bridge;
    this.accounts = accounts;
    this.managedAccount = managedAccount;
    this.isLoaded = isLoaded;
    this.otherAccounts = otherAccounts;
    this.resolver = resolver;
  }

  /** Returns a proxy for the repository bean. Methods are matched by name, because {@code save} was added in 1.29. */
  Object wrap(Object repository) {
    hasRepository = true;
    return Proxies.wrapAll(repository, HookGuard.protect(repository, (method, arguments) -> {
      Object argument = method.getParameterCount() == 1 ? arguments[0] : null;
      switch (method.getName()) {
        case "create":
        case "save":
        case "update":
          if (managedAccount.isInstance(argument)) {
            return storeAccount(((CredentialsDefinition) argument).getName(),
                () -> method.invoke(repository, arguments));
          }
          break;
        case "delete":
          if (argument instanceof String) {
            Object result = method.invoke(repository, arguments);
            onDeleted((String) argument);
            return result;
          }
          break;
        default:
      }
      return method.invoke(repository, arguments);
    }));
  }

  private interface Invocation {
    Object proceed() throws ReflectiveOperationException;
  }

  private Object storeAccount(String name, Invocation invocation) throws ReflectiveOperationException {
    if (!accounts.capture().matchesStored(name)) {
      return invocation.proceed();
    }
    activeWrites.merge(name, 1, Integer::sum);
    try {
      boolean fresh = !accounts.contains(name) && !isLoaded.test(name);
      // Mark the account before storing it, because another thread may be loading.
      boolean addedPending = fresh && accounts.addPending(name);
      Object result;
      try {
        result = invocation.proceed();
        resolver.invalidate(name);
      } catch (Throwable e) {
        if (addedPending && activeWrites.get(name) == 1) {
          accounts.removePending(name);
        }
        throw e;
      }
      notifyBridge(name, fresh);
      return result;
    } finally {
      activeWrites.computeIfPresent(name, (n, calls) -> calls == 1 ? null : calls - 1);
    }
  }

  private void onDeleted(String name) {
    accounts.removePending(name);
    if (accounts.capture().matchesStored(name)) {
      notifyBridge(name, false);
    }
  }

  /** Notifies the bridge that a stored account has changed. */
  private void notifyBridge(String name, boolean fresh) {
    try {
      JsonNode result = bridge.call("NoticeAccount", Map.of("name", name, "fresh", fresh), NOTIFY_TIMEOUT);
      if (result.path("taken").asBoolean()) {
        return;
      }
      accounts.removePending(name);
      String reason = result.path("reason").asText();
      if (!reason.isEmpty()) {
        log.warn("Fairlead: stored account \"{}\" remains with the built-in Kubernetes provider: {}", name, reason);
      }
    } catch (IOException e) {
      log.warn("Fairlead: failed to notify the bridge that stored account \"{}\" changed; the next scan will detect the change: {}", name, e.getMessage());
    }
  }

  /** Starts the background thread. Account sources and credentials are available at this point. */
  @Override
  public void afterSingletonsInstantiated() {
    thread.setDaemon(true);
    thread.start();
  }

  @Override
  public void run() {
    Capture capture = accounts.capture();
    while (!stopped) {
      capture = accounts.awaitCaptureChange(capture, pollInterval);
      try {
        if (accounts.problem() == null) {
          reconcilePending();
          sendReport(capture);
        }
        lastProblem = "";
      } catch (Throwable e) { // Also catch errors: no other thread reports to the bridge.
        if (!stopped && !lastProblem.equals(String.valueOf(e.getMessage()))) {
          lastProblem = String.valueOf(e.getMessage());
          log.warn("Fairlead: failed to report Clouddriver's accounts to the bridge", e);
        }
      }
    }
  }

  /** Clears each pending account that the bridge has taken over or no longer wants, and renotifies it of the rest. */
  void reconcilePending() {
    Capture capture = accounts.capture();
    for (String name : accounts.pendingAccounts()) {
      if (activeWrites.containsKey(name)) {
        continue;
      }
      if (accounts.contains(name) || capture.isReserved(name) || !capture.matchesStored(name)) {
        accounts.removePending(name);
      } else {
        notifyBridge(name, true);
      }
    }
  }

  /** Sends the report that the bridge requested, if the report has changed or is due again. */
  private void sendReport(Capture capture) throws IOException {
    if (!capture.wantsReport()) {
      lastReport = null;
      resolver.retain(Set.of());
      return;
    }
    JsonNode missing;
    do {
      ObjectNode message = buildReport(capture);
      if (message.equals(lastReport) && System.nanoTime() - reportedAt < REPORT_INTERVAL.toNanos()) {
        return;
      }
      Map<String, JsonNode> fields = new LinkedHashMap<>();
      message.fieldNames().forEachRemaining(name -> fields.put(name, message.get(name)));
      missing = bridge.call("ReportAccounts", fields, Duration.ofSeconds(20)).path("missing");
      lastReport = message;
      reportedAt = System.nanoTime();
      for (JsonNode files : missing) {
        List<String> paths = new ArrayList<>();
        files.path("paths").forEach(path -> paths.add(path.asText()));
        resolver.requestFiles(files.path("account").asText(), paths);
      }
    } while (missing.size() > 0);
  }

  private ObjectNode buildReport(Capture capture) {
    ObjectNode message = BridgeClient.JSON.createObjectNode();
    ArrayNode definitions = message.putArray("accounts");
    ArrayNode credentials = BridgeClient.JSON.createArrayNode();
    Set<String> seen = new HashSet<>();
    for (String name : capture.referring) {
      if (hasRepository && seen.add(name)) {
        credentials.add(resolver.resolve(name, () -> BridgeClient.JSON.valueToTree(findStored.apply(name))));
      }
    }
    for (CredentialsDefinition account : otherAccounts.get()) {
      if (account.getName() == null || !capture.matchesConfigured(account.getName()) || !seen.add(account.getName())) {
        continue;
      }
      JsonNode definition = BridgeClient.JSON.valueToTree(account);
      definitions.add(definition);
      if (CredentialResolver.hasExternalCredentials(definition)) {
        credentials.add(resolver.resolve(account.getName(), () -> definition));
      }
    }
    resolver.retain(seen);
    if (credentials.size() > 0) {
      message.set("credentials", credentials);
    }
    if (capture.survey > 0) {
      message.put("survey", capture.survey);
    }
    return message;
  }

  @Override
  public void destroy() {
    stopped = true;
    thread.interrupt();
  }
}
