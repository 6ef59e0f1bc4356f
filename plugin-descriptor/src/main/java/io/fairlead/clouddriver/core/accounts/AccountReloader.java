package io.fairlead.clouddriver.core.accounts;

import com.netflix.spinnaker.credentials.Credentials;
import com.netflix.spinnaker.credentials.definition.AbstractCredentialsLoader;
import com.netflix.spinnaker.credentials.definition.CredentialsDefinition;
import com.netflix.spinnaker.credentials.definition.CredentialsParser;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.beans.factory.DisposableBean;
import org.springframework.beans.factory.SmartInitializingSingleton;

/**
 * Reloads Clouddriver's accounts when the bridge's list changes, and verifies that all of them were saved.
 * Clouddriver's loader stops at the first account that it fails to save, and treats the unsaved accounts as saved.
 */
final class AccountReloader implements SmartInitializingSingleton, DisposableBean, Runnable {
  private static final Logger log = LoggerFactory.getLogger(AccountReloader.class);
  private static final Duration DEBOUNCE_DELAY = Duration.ofMillis(200); // Changes arrive in bursts.
  // Also the longest time that an external change to the repository goes undetected.
  private static final Duration RETRY_INTERVAL = Duration.ofSeconds(30);

  final UnloadedAccounts unloaded;
  private final Function<CredentialsDefinition, String> rejectionReason;
  private final AccountWatcher accounts;
  private final AccountSource source;
  private final Supplier<AbstractCredentialsLoader<Credentials>> loaderSupplier;
  private final Supplier<CredentialsParser<CredentialsDefinition, Credentials>> parserSupplier;
  private final Consumer<Credentials> namespaceLoader;
  private final Consumer<CredentialsParser<CredentialsDefinition, Credentials>> startupCheck;
  private final Runnable syncMovedAccounts;
  private final Runnable clearLostPolls;
  private final Thread thread = new Thread(this, "fairlead-reloader");
  private volatile boolean stopped;

  // The definitions that were last saved to the repository or rejected by Clouddriver. Only the background thread uses
  // these fields.
  private final Map<String, CredentialsDefinition> synced = new HashMap<>();
  private final Set<String> rejected = new HashSet<>();
  private final Map<String, String> saveErrors = new HashMap<>();
  /** The instance of each agent account whose namespaces were loaded. */
  private final Map<String, Credentials> namespacesLoaded = new HashMap<>();

  /** Both suppliers return null if the Kubernetes provider is disabled. startupCheck runs before the first reload. */
  AccountReloader(AccountWatcher accounts, AccountSource source,
      Supplier<AbstractCredentialsLoader<Credentials>> loaderSupplier,
      Supplier<CredentialsParser<CredentialsDefinition, Credentials>> parserSupplier,
      Consumer<Credentials> namespaceLoader,
      Consumer<CredentialsParser<CredentialsDefinition, Credentials>> startupCheck,
      Function<CredentialsDefinition, String> rejectionReason, Runnable syncMovedAccounts, Runnable clearLostPolls) {
    this.clearLostPolls = clearLostPolls;
    this.syncMovedAccounts = syncMovedAccounts;
    this.unloaded = new UnloadedAccounts(accounts);
    this.rejectionReason = rejectionReason;
    this.startupCheck = startupCheck;
    this.namespaceLoader = namespaceLoader;
    this.accounts = accounts;
    this.source = source;
    this.loaderSupplier = loaderSupplier;
    this.parserSupplier = parserSupplier;
  }

  /** Starts the background thread. Clouddriver has finished its initial load at this point. */
  @Override
  public void afterSingletonsInstantiated() {
    if (accounts.hasStartedWithoutList()) {
      loadBuiltInAccounts();
    }
    thread.setDaemon(true);
    thread.start();
  }

  /**
   * Loads the built-in accounts that have not moved, before Clouddriver opens its port. The initial load omitted all of
   * them, because the record of moved accounts is in the cache, which may not exist until all beans do.
   */
  private void loadBuiltInAccounts() {
    syncMovedAccounts.run();
    try {
      loaderSupplier.get().load();
    } catch (RuntimeException | LinkageError e) {
      log.error("Fairlead: failed to load the built-in accounts; retrying in the background", e);
    }
  }

  @Override
  public void run() {
    try {
      watchAccounts();
    } catch (RuntimeException | LinkageError e) {
      unloaded.listError = "the plugin cannot use Clouddriver's account loader (" + e.getClass().getName() + ")";
      log.error("Fairlead: {}", unloaded.listError, e);
    }
  }

  private void watchAccounts() {
    AbstractCredentialsLoader<Credentials> loader = loaderSupplier.get();
    CredentialsParser<CredentialsDefinition, Credentials> parser = parserSupplier.get();
    if (loader == null || parser == null) {
      log.error("Fairlead: agent accounts cannot be used because Clouddriver's Kubernetes provider is disabled (kubernetes.enabled)");
      unloaded.listError = "its Kubernetes provider is disabled; set kubernetes.enabled: true";
      return;
    }
    unloaded.isLoaded = loader.getCredentialsRepository()::has;
    startupCheck.accept(parser);
    long seenVersion = -1;
    while (!stopped) {
      long version = accounts.awaitNewerVersion(seenVersion, RETRY_INTERVAL);
      boolean changed = version > seenVersion;
      try {
        if (changed) {
          Thread.sleep(DEBOUNCE_DELAY.toMillis());
          seenVersion = accounts.awaitNewerVersion(-1, Duration.ZERO);
        }
        clearLostPolls.run(); // Do this first, because the reload may add caching agents with the same names.
        synchronized (loader) { // The same lock as in SerialLoader.load.
          reload(loader, parser, changed);
        }
        unloaded.listError = "";
        accounts.builtIn.notifyReloaded();
        loadNamespaces(loader);
      } catch (InterruptedException e) {
        return;
      } catch (Throwable e) { // Also catch errors: no other thread reloads accounts.
        // The message could quote the credentials of a built-in account.
        unloaded.listError = "the last reload failed with " + e.getClass().getName();
        log.error("Fairlead: failed to reload accounts; retrying in {}s", RETRY_INTERVAL.toSeconds(), e);
      }
      syncMovedAccounts.run();
    }
  }

  private void reload(AbstractCredentialsLoader<Credentials> loader,
      CredentialsParser<CredentialsDefinition, Credentials> parser, boolean changed) {
    boolean loaded = false;
    Map<String, Credentials> before = new HashMap<>();
    synced.keySet().forEach(name -> before.put(name, loader.getCredentialsRepository().getOne(name)));
    Map<String, CredentialsDefinition> beforeLoad = new HashMap<>();
    if (changed) {
      try {
        source.getCredentialsDefinitions().forEach(account -> beforeLoad.put(account.getName(), account));
        loader.load();
        loaded = true;
        log.info("Fairlead: Clouddriver loaded {} accounts", loader.getCredentialsRepository().getAll().size());
      } catch (Throwable e) {
        log.error("Fairlead: Clouddriver's account loader failed; saving accounts individually", e);
      }
    }
    Set<String> names = new HashSet<>();
    for (CredentialsDefinition account : source.getCredentialsDefinitions()) {
      String name = account.getName();
      names.add(name);
      boolean present = loader.getCredentialsRepository().has(name);
      boolean unchanged = account.equals(synced.get(name)) && (present || rejected.contains(name));
      // In the main branch after 2026.2, the loader only logs a failed save (BasicCredentialsLoader.parse) and keeps
      // the old credentials.
      boolean stale = !unchanged && before.get(name) != null
          && before.get(name) == loader.getCredentialsRepository().getOne(name);
      // The loader may have saved the previous definition of an agent account that changed while it ran.
      boolean changedDuringLoad = accounts.contains(name) && !account.equals(beforeLoad.get(name));
      boolean savedByLoader = loaded && present && !stale && !changedDuringLoad;
      if (!unchanged && savedByLoader) {
        rejected.remove(name);
        unchanged = true;
      }
      if (unchanged || save(loader, parser, account)) {
        synced.put(name, account);
        if (!rejected.contains(name)) {
          saveErrors.remove(name);
        }
      }
    }
    synced.keySet().retainAll(names);
    rejected.retainAll(names);
    saveErrors.keySet().retainAll(names);
    Map<String, String> causes = source.errors();
    causes.putAll(saveErrors);
    unloaded.causes = causes;
  }

  /**
   * Loads the namespaces of new and changed agent accounts. With kubernetes.loadNamespacesInAccount and
   * verifyAccountHealth off, only caching agents would, and agent accounts have none. The bridge responds from memory,
   * without a request to the cluster.
   */
  private void loadNamespaces(AbstractCredentialsLoader<Credentials> loader) {
    namespacesLoaded.keySet().retainAll(synced.keySet());
    for (String name : synced.keySet()) {
      if (stopped || accounts.problem() != null) {
        return; // Clouddriver would cache an empty list. The next reload continues.
      }
      Credentials account = loader.getCredentialsRepository().getOne(name);
      if (account != null && accounts.contains(name) && namespacesLoaded.put(name, account) != account) {
        try {
          namespaceLoader.accept(account);
        } catch (RuntimeException e) {
          log.warn("Fairlead: failed to load the namespaces of account \"{}\": {}", name, e.toString());
        }
      }
    }
  }

  /** Saves one account, bypassing the loader. Returns false if the save must be retried. */
  private boolean save(AbstractCredentialsLoader<Credentials> loader,
      CredentialsParser<CredentialsDefinition, Credentials> parser, CredentialsDefinition account) {
    String name = account.getName();
    try {
      Credentials credentials = parser.parse(account);
      if (credentials == null) {
        rejected.add(name);
        recordSaveError(name, () -> rejectionReason.apply(account));
        log.error("Fairlead: Clouddriver rejected the definition of account \"{}\"; see the preceding log lines for the reason", name);
        return true;
      }
      loader.getCredentialsRepository().save(credentials);
      rejected.remove(name);
      log.info("Fairlead: saved account \"{}\" individually", name);
      return true;
    } catch (Throwable e) {
      log.error("Fairlead: failed to add account \"{}\" to Clouddriver; retrying in {}s: {}", name,
          RETRY_INTERVAL.toSeconds(), e.toString());
      recordSaveError(name, e::toString);
      return false;
    }
  }

  /** Ignores built-in accounts, whose errors can quote credentials. */
  private void recordSaveError(String name, Supplier<String> cause) {
    if (accounts.contains(name)) {
      saveErrors.put(name, cause.get());
    }
  }

  @Override
  public void destroy() {
    stopped = true;
    thread.interrupt();
  }
}
