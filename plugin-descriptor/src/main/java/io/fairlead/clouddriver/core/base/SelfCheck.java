package io.fairlead.clouddriver.core.base;

import com.netflix.spinnaker.credentials.Credentials;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CopyOnWriteArraySet;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Checks at startup that the plugin's hooks work in this Clouddriver, and keeps the results for /health and for
 * "fairlead doctor".
 *
 * <p>To check the path of commands, it lists the namespaces of a temporary account that Clouddriver never stores.
 * The plugin's executor answers that command itself, so the result does not depend on the bridge.
 */
public final class SelfCheck {
  public static final String UNSUPPORTED_RELEASE_FIX =
      "upgrade Fairlead, or use a Spinnaker release that docs/reference/support-matrix.md lists";
  /** The value of the protocol's {@code SelfCheck.cache} for the SQL cache. */
  public static final String SQL_CACHE = "sql";

  /** No account can have this executable, because account names cannot contain a slash. */
  private static final String EXECUTABLE = Clouddriver.AGENT_SCHEME + "fairlead/self-check";
  /** The temporary account has the fields that the bridge sets for every account. */
  public static final Map<String, Object> ACCOUNT_DEFINITION = Map.of("name", "fairlead-self-check",
      "kubectlExecutable", EXECUTABLE, "cacheThreads", 0, "checkPermissionsOnStartup", false, "metrics", false);
  private static final Logger log = LoggerFactory.getLogger(SelfCheck.class);

  /** The number of the check's commands that have reached an executor, on any thread. */
  private static final AtomicLong INTERCEPTED = new AtomicLong();

  private final Set<String> warnings = new CopyOnWriteArraySet<>();
  private final List<String> settingErrors = new CopyOnWriteArrayList<>();
  private final List<Supplier<Map<String, ?>>> sections = new CopyOnWriteArrayList<>();
  private final String process = UUID.randomUUID().toString();
  private volatile String error;
  private volatile boolean commandsVerified;
  private volatile String cache = "";

  /** Reports whether a command belongs to the check, and records that it has reached the executor. */
  public static boolean intercept(List<String> command) {
    if (!EXECUTABLE.equals(command.get(0))) {
      return false;
    }
    INTERCEPTED.incrementAndGet();
    return true;
  }

  /** Runs the check. It returns false only if Clouddriver ran the command without the plugin's executor. */
  public boolean checkCommands(Supplier<Credentials> createAccount, Consumer<Credentials> listNamespaces) {
    long before = INTERCEPTED.get();
    Credentials account;
    try {
      account = Objects.requireNonNull(createAccount.get(), "Clouddriver rejected the temporary account");
    } catch (RuntimeException | LinkageError e) {
      return reportUnknown(e);
    }
    Throwable failure = null;
    try {
      listNamespaces.accept(account);
    } catch (Reflection.MissingMethodException e) {
      return reportUnknown(e);
    } catch (RuntimeException | LinkageError e) {
      failure = e;
    }
    if (INTERCEPTED.get() > before) {
      commandsVerified = true;
      log.info("Fairlead: verified that the commands of agent accounts reach the plugin");
      return true;
    }
    error = "this Clouddriver does not pass Kubernetes commands to the plugin, so all agent accounts are disabled";
    log.error("Fairlead: {}; {}", error, UNSUPPORTED_RELEASE_FIX, failure);
    return false;
  }

  private boolean reportUnknown(Throwable cause) {
    addWarning("the plugin cannot verify that it receives Kubernetes commands (" + cause + ")");
    return true;
  }

  /** Records that a feature of the plugin does not work in this Clouddriver. Each warning appears once. */
  public void addWarning(String warning) {
    if (warnings.add(warning)) {
      log.warn("Fairlead: {}", warning);
    }
  }

  /** Records that the plugin ignores an invalid or unknown setting. */
  public void addSettingError(String text) {
    log.error("Fairlead: {}", text);
    settingErrors.add(text);
  }

  /** Adds a source of further fields of the protocol's {@code SelfCheck}. The source must not block. */
  public void addSection(Supplier<Map<String, ?>> section) {
    sections.add(section);
  }

  /** Records where Clouddriver keeps its cache. */
  public void setCache(String cache) {
    this.cache = cache;
  }

  public boolean usesSqlCache() {
    return cache.equals(SQL_CACHE);
  }

  /** Returns why agent accounts do not work, or null. */
  public String error() {
    return error;
  }

  public List<String> warnings() {
    return List.copyOf(warnings);
  }

  /** Returns the core's fields of the protocol's {@code SelfCheck}. */
  public Map<String, ?> toMessage() {
    Map<String, Object> result = new HashMap<>(
        Map.of("commandsVerified", commandsVerified, "error", Objects.toString(error, ""), "warnings", warnings(),
            "cache", cache, "process", process, "settingErrors", settingErrors));
    sections.forEach(section -> result.putAll(section.get()));
    return result;
  }
}
