package io.fairlead.clouddriver;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import com.netflix.spinnaker.credentials.definition.CredentialsDefinition;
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
import org.springframework.beans.factory.DisposableBean;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.util.ClassUtils;

/**
 * Stands in for Clouddriver's repository of stored accounts. Everything is stored, changed and deleted as without it; then the bridge is
 * told, which looks at what is stored: a hint, without which it looks a little later. What agents serve or shall serve is left out of the list that
 * Clouddriver loads. Shall: it is new and of a name that the bridge asked for; the bridge's list, or its refusal, ends that.
 * A thread says again what the bridge did not hear, and reports accounts of other sources, and credentials that only Clouddriver can read.
 */
final class AccountStorageProxy implements SmartInitializingSingleton, DisposableBean, Runnable {
  private static final Logger log = LoggerFactory.getLogger(AccountStorageProxy.class);
  /** A user waits for it. */
  private static final Duration NOTIFY_TIMEOUT = Duration.ofSeconds(3);
  private static final Duration POLL_INTERVAL = Duration.ofSeconds(5);
  /** The bridge forgets a report after three of these. */
  private static final Duration REPORT_INTERVAL = Duration.ofMinutes(1);
  private static final String TYPE = "kubernetes";
  /** Begins what is stored in place of a kubeconfig that the bridge has. */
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
  /** How many calls store an account just now: until they have, the bridge finds nothing to take. */
  private final Map<String, Integer> activeWrites = new ConcurrentHashMap<>();
  private final Set<String> warnedAccounts = ConcurrentHashMap.newKeySet();
  /** Gives a stored account with the secrets to which it refers; null until there is a repository. */
  private volatile Function<String, Object> accountLookup;
  // Used by the thread alone.
  private JsonNode lastReport;
  private long reportedAt;
  private String lastProblem = "";

  /** served: Clouddriver has credentials of this name. others: accounts of other sources than the repository and the bridge. */
  AccountStorageProxy(BridgeClient bridge, AccountWatcher accounts, Class<?> managedAccount, Predicate<String> isLoaded, Supplier<List<CredentialsDefinition>> otherAccounts,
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

  /** Stands in for the repository bean. Its methods go by their names: {@code save} is of 1.29. */
  Object wrap(Object repository) {
    log.info("Fairlead: watching stored accounts ({})", repository.getClass().getSimpleName());
    accountLookup = name -> Clouddriver.storedAccount(repository, name);
    return Proxy.newProxyInstance(repository.getClass().getClassLoader(), ClassUtils.getAllInterfaces(repository), (proxy, method, arguments) -> {
      int count = arguments == null ? 0 : arguments.length;
      switch (method.getName()) {
        case "create":
        case "save":
        case "update":
          if (count == 1 && managedAccount.isInstance(arguments[0])) {
            return storeAccount(((CredentialsDefinition) arguments[0]).getName(), () -> invoke(repository, method, arguments));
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
          // With one argument it is what Clouddriver loads; people page through the other one.
          if (count == 1 && TYPE.equals(arguments[0])) {
            accounts.awaitInitialList();
            return excludeAgentAccounts((List<?>) invoke(repository, method, arguments));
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
      boolean addedPending = fresh && accounts.addPending(name); // before it is stored: another thread may load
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

  /** Tells the bridge to look at a stored account. */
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

  /** What is left for Clouddriver to serve by itself. */
  private List<?> excludeAgentAccounts(List<?> stored) {
    AccountSnapshot snapshot = accounts.snapshot(); // after the storage was read: what is stored is expected before
    List<Object> remaining = new ArrayList<>();
    for (Object listed : stored) {
      Object definition = listed;
      String name = ((CredentialsDefinition) definition).getName();
      if (snapshot.isAgentAccount(name)) {
        continue;
      }
      if (isSealed(definition)) {
        definition = reread(definition, name); // the bridge may have put the kubeconfig back, and then given the account back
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

  private static boolean isSealed(Object definition) {
    return BridgeClient.JSON.valueToTree(definition).path("kubeconfigContents").asText().startsWith(SEALED_PREFIX);
  }

  /** The account as it is stored now; as it was read when that cannot be told. */
  private Object reread(Object listed, String name) {
    try {
      return accountLookup.apply(name);
    } catch (RuntimeException e) {
      return listed; // it was deleted, or refers to a secret that is not to be had
    }
  }

  private static Object invoke(Object target, Method method, Object[] arguments) throws Throwable {
    try {
      return method.invoke(target, arguments);
    } catch (InvocationTargetException e) {
      throw e.getCause();
    }
  }

  /** Sources and credentials can be asked from now on. */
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
      } catch (Throwable e) { // an error too: nobody else would tell the bridge
        if (!stopped && !lastProblem.equals(String.valueOf(e.getMessage()))) {
          lastProblem = String.valueOf(e.getMessage());
          log.warn("Fairlead: failed to report Clouddriver's accounts to the bridge", e);
        }
      }
    }
  }

  /** Ends what is expected of the bridge: it has the account, does not want it, or is told again. */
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

  /** Tells what the bridge asks for, if it has changed or is due again. */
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
