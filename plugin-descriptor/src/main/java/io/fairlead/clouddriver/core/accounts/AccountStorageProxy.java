package io.fairlead.clouddriver.core.accounts;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import com.netflix.spinnaker.credentials.definition.CredentialsDefinition;
import io.fairlead.clouddriver.core.client.BridgeClient;
import io.fairlead.clouddriver.core.queries.QueryScope;
import io.fairlead.clouddriver.optional.scans.CredentialResolver;
import java.io.IOException;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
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
import org.springframework.beans.factory.BeanFactory;
import org.springframework.beans.factory.BeanFactoryAware;
import org.springframework.beans.factory.DisposableBean;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.util.ClassUtils;

/**
 * Wraps Clouddriver's repository of stored accounts. Writes and deletes pass through unchanged, and then the bridge is
 * notified to read the stored account. The notification is only a hint, because the bridge also scans periodically.
 *
 * <p>Agent accounts, moved accounts and pending accounts are hidden from Clouddriver's loader. An account is pending if
 * it is new and its name matches the bridge's capture, until the bridge lists or rejects it.
 *
 * <p>A background thread retries failed notifications. It also reports the accounts of other sources, and credentials
 * that only Clouddriver can read.
 */
public final class AccountStorageProxy implements BeanFactoryAware, SmartInitializingSingleton, DisposableBean, Runnable {
  private static final Logger log = LoggerFactory.getLogger(AccountStorageProxy.class);
  /** Short, because a user's request waits for the notification. */
  private static final Duration NOTIFY_TIMEOUT = Duration.ofSeconds(3);
  private static final Duration POLL_INTERVAL = Duration.ofSeconds(5);
  /** The bridge discards a report after three intervals. */
  private static final Duration REPORT_INTERVAL = Duration.ofMinutes(1);
  private static final String TYPE = "kubernetes";
  /** The prefix of the reference that replaces a kubeconfig held by the bridge. */
  private static final String SEALED_PREFIX = "fairlead-sealed:";

  private final BridgeClient bridge;
  private final AccountWatcher accounts;
  private final Class<?> managedAccount;
  private final Predicate<String> isLoaded;
  private final Supplier<List<CredentialsDefinition>> otherAccounts;
  private final CredentialResolver resolver;
  private final Duration pollInterval;
  private final Thread thread = new Thread(this, "fairlead-storage");
  private volatile boolean stopped;
  /** The number of writes in progress for each account. The bridge cannot find a new account until they finish. */
  private final Map<String, Integer> activeWrites = new ConcurrentHashMap<>();
  private final Set<String> warnedAccounts = ConcurrentHashMap.newKeySet();
  /** Returns a stored account with its secret references resolved. Null until the repository is wrapped. */
  private volatile Function<String, Object> accountLookup;
  private volatile Runnable pollBuiltInAccounts = () -> {};
  // Only the background thread uses the fields below.
  private JsonNode lastReport;
  private long reportedAt;
  private String lastProblem = "";

  /**
   * {@code isLoaded} reports whether Clouddriver has credentials with a name. {@code otherAccounts} supplies the
   * accounts of all sources except the repository and the bridge.
   */
  AccountStorageProxy(BridgeClient bridge, AccountWatcher accounts, Class<?> managedAccount, Predicate<String> isLoaded,
      Supplier<List<CredentialsDefinition>> otherAccounts,
      CredentialResolver resolver) {
    this(bridge, accounts, managedAccount, isLoaded, otherAccounts, resolver, POLL_INTERVAL);
  }

  /** Takes the interval between two checks for changes, which tests shorten. */
  AccountStorageProxy(BridgeClient bridge, AccountWatcher accounts, Class<?> managedAccount, Predicate<String> isLoaded,
      Supplier<List<CredentialsDefinition>> otherAccounts, CredentialResolver resolver, Duration pollInterval) {
    this.pollInterval = pollInterval;
    this.bridge = bridge;
    this.accounts = accounts;
    this.managedAccount = managedAccount;
    this.isLoaded = isLoaded;
    this.otherAccounts = otherAccounts;
    this.resolver = resolver;
  }

  @Override
  public void setBeanFactory(BeanFactory beans) {
    pollBuiltInAccounts = beans.getBean(BuiltInReporter.class)::poll;
  }

  /** Returns a proxy for the repository bean. Methods are matched by name, because {@code save} was added in 1.29. */
  Object wrap(Object repository) {
    log.info("Fairlead: watching stored accounts ({})", repository.getClass().getSimpleName());
    accountLookup = name -> QueryScope.withDeadline(() -> ClouddriverAccounts.storedAccount(repository, name));
    return Proxy.newProxyInstance(repository.getClass().getClassLoader(), ClassUtils.getAllInterfaces(repository), (proxy, method, arguments) -> {
      int count = arguments == null ? 0 : arguments.length;
      switch (method.getName()) {
        case "create":
        case "save":
        case "update":
          if (count == 1 && managedAccount.isInstance(arguments[0])) {
            return storeAccount(((CredentialsDefinition) arguments[0]).getName(),
                () -> invoke(repository, method, arguments));
          }
          break;
        case "delete":
          if (count == 1 && arguments[0] instanceof String) {
            Object result = invoke(repository, method, arguments);
            onDeleted((String) arguments[0]);
            return result;
          }
          break;
        case "listByType":
          // The loader calls the one-argument overload. Users page through the other overload.
          if (count == 1 && TYPE.equals(arguments[0])) {
            accounts.awaitInitialList();
            // Loads are serialized, so one stalled query would block all later account changes.
            return excludeAgentAccounts((List<?>) QueryScope.withDeadline(() -> invoke(repository, method, arguments)));
          }
          break;
        default:
      }
      return invoke(repository, method, arguments);
    });
  }

  private interface Invocation {
    Object proceed() throws Throwable;
  }

  private Object storeAccount(String name, Invocation invocation) throws Throwable {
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

  /** Returns the stored accounts that the built-in provider should serve. */
  private List<?> excludeAgentAccounts(List<?> stored) {
    accounts.builtIn.update(BuiltInAccounts.Source.STORED, stored);
    // Take the snapshot after the storage was read: an account is marked as pending before it is stored.
    AccountSnapshot snapshot = accounts.snapshot();
    List<Object> remaining = new ArrayList<>();
    for (Object listed : stored) {
      Object definition = listed;
      String name = ((CredentialsDefinition) definition).getName();
      if (!snapshot.allowsBuiltIn(name)) {
        continue;
      }
      if (isSealed(definition)) {
        // Since the read, the bridge may have restored the kubeconfig and released the account.
        definition = reread(definition, name);
      }
      if (isSealed(definition)) {
        if (warnedAccounts.add(name)) {
          log.warn("Fairlead: skipping stored account \"{}\" because its kubeconfig is sealed in the bridge and no agent serves it "
              + "(run \"fairlead account unseal {}\" to restore the kubeconfig)", name, name);
        }
        continue;
      }
      warnedAccounts.remove(name);
      remaining.add(definition);
    }
    return remaining;
  }

  public static boolean isSealed(Object definition) {
    return BridgeClient.JSON.valueToTree(definition).path("kubeconfigContents").asText().startsWith(SEALED_PREFIX);
  }

  /** Returns the currently stored account, or the listed definition if the lookup fails. */
  private Object reread(Object listed, String name) {
    try {
      return accountLookup.apply(name);
    } catch (RuntimeException e) {
      return listed; // The account was deleted or references an unavailable secret.
    }
  }

  private static Object invoke(Object target, Method method, Object[] arguments) throws Throwable {
    try {
      return method.invoke(target, arguments);
    } catch (InvocationTargetException e) {
      throw e.getCause();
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
    pollBuiltInAccounts.run();
    while (!stopped) {
      capture = accounts.awaitCaptureChange(capture, pollInterval);
      try {
        pollBuiltInAccounts.run();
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
      if (accounts.contains(name) || capture.isClaimed(name) || !capture.matchesStored(name)) {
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
      Function<String, Object> repository = accountLookup;
      if (repository != null && seen.add(name)) {
        credentials.add(resolver.resolve(name, () -> BridgeClient.JSON.valueToTree(repository.apply(name))));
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
