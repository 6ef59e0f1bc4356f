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
final class Storage implements SmartInitializingSingleton, DisposableBean, Runnable {
  private static final Logger log = LoggerFactory.getLogger(Storage.class);
  /** A user waits for it. */
  private static final Duration HINT = Duration.ofSeconds(3);
  private static final Duration PAUSE = Duration.ofSeconds(5);
  /** The bridge forgets a report after three of these. */
  private static final Duration REPORT = Duration.ofMinutes(1);
  private static final String TYPE = "kubernetes";
  /** Begins what is stored in place of a kubeconfig that the bridge has. */
  private static final String SEALED = "fairlead-sealed:";

  private final Bridge bridge;
  private final Accounts accounts;
  private final Class<?> managedAccount;
  private final Predicate<String> served;
  private final Supplier<List<CredentialsDefinition>> others;
  private final References references;
  private final Duration pollInterval;
  private final Thread thread = new Thread(this, "fairlead-storage");
  private volatile boolean stopped;
  /** How many calls store an account just now: until they have, the bridge finds nothing to take. */
  private final Map<String, Integer> storing = new ConcurrentHashMap<>();
  private final Set<String> said = ConcurrentHashMap.newKeySet();
  /** Gives a stored account with the secrets to which it refers; null until there is a repository. */
  private volatile Function<String, Object> stored;
  // Used by the thread alone.
  private JsonNode reported;
  private long reportedAt;
  private String problem = "";

  /** served: Clouddriver has credentials of this name. others: accounts of other sources than the repository and the bridge. */
  Storage(Bridge bridge, Accounts accounts, Class<?> managedAccount, Predicate<String> served, Supplier<List<CredentialsDefinition>> others,
      References references) {
    this(bridge, accounts, managedAccount, served, others, references, PAUSE);
  }

  /** Takes the interval between two checks for changes, which tests shorten. */
  Storage(Bridge bridge, Accounts accounts, Class<?> managedAccount, Predicate<String> served,
      Supplier<List<CredentialsDefinition>> others, References references, Duration pollInterval) {
    this.pollInterval = pollInterval;
    this.bridge = bridge;
    this.accounts = accounts;
    this.managedAccount = managedAccount;
    this.served = served;
    this.others = others;
    this.references = references;
  }

  /** Stands in for the repository bean. Its methods go by their names: {@code save} is of 1.29. */
  Object guard(Object repository) {
    log.info("Fairlead: watching stored accounts ({})", repository.getClass().getSimpleName());
    stored = name -> Clouddriver.storedAccount(repository, name);
    return Proxy.newProxyInstance(repository.getClass().getClassLoader(), ClassUtils.getAllInterfaces(repository), (proxy, method, arguments) -> {
      int count = arguments == null ? 0 : arguments.length;
      switch (method.getName()) {
        case "create":
        case "save":
        case "update":
          if (count == 1 && managedAccount.isInstance(arguments[0])) {
            return put(((CredentialsDefinition) arguments[0]).getName(), () -> invoke(repository, method, arguments));
          }
          break;
        case "delete":
          if (count == 1 && arguments[0] instanceof String) {
            Object nothing = invoke(repository, method, arguments);
            deleted((String) arguments[0]);
            return nothing;
          }
          break;
        case "listByType":
          // With one argument it is what Clouddriver loads; people page through the other one.
          if (count == 1 && TYPE.equals(arguments[0])) {
            accounts.awaitComplete();
            return stock((List<?>) invoke(repository, method, arguments));
          }
          break;
        default:
      }
      return invoke(repository, method, arguments);
    });
  }

  private interface Call {
    Object make() throws Throwable;
  }

  private Object put(String name, Call call) throws Throwable {
    if (!accounts.capture().stored(name)) {
      return call.make();
    }
    storing.merge(name, 1, Integer::sum);
    try {
      boolean fresh = !accounts.has(name) && !served.test(name);
      boolean marked = fresh && accounts.expect(name); // before it is stored: another thread may load
      Object answer;
      try {
        answer = call.make();
        references.forget(name);
      } catch (Throwable e) {
        if (marked && storing.get(name) == 1) {
          accounts.expectNot(name);
        }
        throw e;
      }
      hint(name, fresh);
      return answer;
    } finally {
      storing.computeIfPresent(name, (n, calls) -> calls == 1 ? null : calls - 1);
    }
  }

  private void deleted(String name) {
    accounts.expectNot(name);
    if (accounts.capture().stored(name)) {
      hint(name, false);
    }
  }

  /** Tells the bridge to look at a stored account. */
  private void hint(String name, boolean fresh) {
    try {
      JsonNode answer = bridge.call("NoticeAccount", Map.of("name", name, "fresh", fresh), HINT);
      if (answer.path("taken").asBoolean()) {
        return;
      }
      accounts.expectNot(name);
      String reason = answer.path("reason").asText();
      if (!reason.isEmpty()) {
        log.warn("Fairlead: stored account \"{}\" remains with the built-in Kubernetes provider: {}", name, reason);
      }
    } catch (IOException e) {
      log.warn("Fairlead: failed to notify the bridge that stored account \"{}\" changed; the next scan will detect the change: {}", name, e.getMessage());
    }
  }

  /** What is left for Clouddriver to serve by itself. */
  private List<?> stock(List<?> stored) {
    View view = accounts.view(); // after the storage was read: what is stored is expected before
    List<Object> left = new ArrayList<>();
    for (Object read : stored) {
      Object definition = read;
      String name = ((CredentialsDefinition) definition).getName();
      if (view.takes(name)) {
        continue;
      }
      if (sealed(definition)) {
        definition = again(definition, name); // the bridge may have put the kubeconfig back, and then given the account back
      }
      if (sealed(definition)) {
        if (said.add(name)) {
          log.warn("Fairlead: skipping stored account \"{}\" because its kubeconfig is sealed in the bridge and no agent serves it "
              + "(run \"fairlead account unseal {}\" to restore the kubeconfig)", name, name);
        }
        continue;
      }
      said.remove(name);
      left.add(definition);
    }
    return left;
  }

  private static boolean sealed(Object definition) {
    return Bridge.JSON.valueToTree(definition).path("kubeconfigContents").asText().startsWith(SEALED);
  }

  /** The account as it is stored now; as it was read when that cannot be told. */
  private Object again(Object read, String name) {
    try {
      return stored.apply(name);
    } catch (RuntimeException e) {
      return read; // it was deleted, or refers to a secret that is not to be had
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
      capture = accounts.awaitOther(capture, pollInterval);
      try {
        if (accounts.problem() == null) {
          settle();
          report(capture);
        }
        problem = "";
      } catch (Throwable e) { // an error too: nobody else would tell the bridge
        if (!stopped && !problem.equals(String.valueOf(e.getMessage()))) {
          problem = String.valueOf(e.getMessage());
          log.warn("Fairlead: failed to report Clouddriver's accounts to the bridge", e);
        }
      }
    }
  }

  /** Ends what is expected of the bridge: it has the account, does not want it, or is told again. */
  void settle() {
    Capture capture = accounts.capture();
    for (String name : accounts.expected()) {
      if (storing.containsKey(name)) {
        continue;
      }
      if (accounts.has(name) || capture.names(name) || !capture.stored(name)) {
        accounts.expectNot(name);
      } else {
        hint(name, true);
      }
    }
  }

  /** Tells what the bridge asks for, if it has changed or is due again. */
  private void report(Capture capture) throws IOException {
    if (!capture.reports()) {
      reported = null;
      references.retain(Set.of());
      return;
    }
    JsonNode missing;
    do {
      ObjectNode message = gather(capture);
      if (message.equals(reported) && System.nanoTime() - reportedAt < REPORT.toNanos()) {
        return;
      }
      Map<String, JsonNode> fields = new LinkedHashMap<>();
      message.fieldNames().forEachRemaining(name -> fields.put(name, message.get(name)));
      missing = bridge.call("ReportAccounts", fields, Duration.ofSeconds(20)).path("missing");
      reported = message;
      reportedAt = System.nanoTime();
      for (JsonNode files : missing) {
        List<String> paths = new ArrayList<>();
        files.path("paths").forEach(path -> paths.add(path.asText()));
        references.want(files.path("account").asText(), paths);
      }
    } while (missing.size() > 0);
  }

  private ObjectNode gather(Capture capture) {
    ObjectNode message = Bridge.JSON.createObjectNode();
    ArrayNode definitions = message.putArray("accounts");
    ArrayNode credentials = Bridge.JSON.createArrayNode();
    Set<String> seen = new HashSet<>();
    for (String name : capture.referring) {
      Function<String, Object> repository = stored;
      if (repository != null && seen.add(name)) {
        credentials.add(references.of(name, () -> Bridge.JSON.valueToTree(repository.apply(name))));
      }
    }
    for (CredentialsDefinition account : others.get()) {
      if (account.getName() == null || !capture.configured(account.getName()) || !seen.add(account.getName())) {
        continue;
      }
      JsonNode definition = Bridge.JSON.valueToTree(account);
      definitions.add(definition);
      if (References.refers(definition)) {
        credentials.add(references.of(account.getName(), () -> definition));
      }
    }
    references.retain(seen);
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
