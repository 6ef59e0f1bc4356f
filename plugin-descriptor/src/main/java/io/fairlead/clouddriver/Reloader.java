package io.fairlead.clouddriver;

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
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.beans.factory.DisposableBean;
import org.springframework.beans.factory.SmartInitializingSingleton;

/**
 * Makes Clouddriver load its accounts when the bridge's list changes, and sees to it that all of them are there afterwards: the
 * stock loader stops at the first account whose saving fails, and takes what it did not save for saved.
 */
final class Reloader implements SmartInitializingSingleton, DisposableBean, Runnable {
  private static final Logger log = LoggerFactory.getLogger(Reloader.class);
  private static final Duration CALM = Duration.ofMillis(200); // changes come in herds
  private static final Duration RETRY = Duration.ofSeconds(30); // also how long a change of the repository by others goes unseen

  private final Accounts accounts;
  private final AccountSource source;
  private final Supplier<AbstractCredentialsLoader<Credentials>> loaders;
  private final Supplier<CredentialsParser<CredentialsDefinition, Credentials>> parsers;
  private final Consumer<Credentials> namespaceLoader;
  private final Thread thread = new Thread(this, "fairlead-reloader");
  private volatile boolean stopped;

  // Accounts that are in the repository as they are here, or that Clouddriver refuses as they are here. Used by the
  // thread alone.
  private final Map<String, CredentialsDefinition> settled = new HashMap<>();
  private final Set<String> refused = new HashSet<>();
  /** The instance of each agent account whose namespaces were loaded. */
  private final Map<String, Credentials> withNamespaces = new HashMap<>();

  /** loaders and parsers give null where the Kubernetes provider is off. */
  Reloader(Accounts accounts, AccountSource source, Supplier<AbstractCredentialsLoader<Credentials>> loaders,
      Supplier<CredentialsParser<CredentialsDefinition, Credentials>> parsers, Consumer<Credentials> namespaceLoader) {
    this.namespaceLoader = namespaceLoader;
    this.accounts = accounts;
    this.source = source;
    this.loaders = loaders;
    this.parsers = parsers;
  }

  /** Clouddriver has loaded once by itself by now. */
  @Override
  public void afterSingletonsInstantiated() {
    thread.setDaemon(true);
    thread.start();
  }

  @Override
  public void run() {
    AbstractCredentialsLoader<Credentials> loader = loaders.get();
    CredentialsParser<CredentialsDefinition, Credentials> parser = parsers.get();
    if (loader == null || parser == null) {
      log.error("Fairlead: agent accounts cannot be used because Clouddriver's Kubernetes provider is disabled (kubernetes.enabled)");
      return;
    }
    long seen = -1;
    while (!stopped) {
      long now = accounts.awaitNewer(seen, RETRY);
      boolean changed = now > seen;
      try {
        if (changed) {
          Thread.sleep(CALM.toMillis());
          seen = accounts.awaitNewer(-1, Duration.ZERO);
        }
        synchronized (loader) { // as SerialLoader does
          reload(loader, parser, changed);
        }
        loadNamespaces(loader);
      } catch (InterruptedException e) {
        return;
      } catch (Throwable e) { // an error too: nobody else would load accounts
        log.error("Fairlead: failed to reload accounts; retrying in {}s", RETRY.toSeconds(), e);
      }
    }
  }

  private void reload(AbstractCredentialsLoader<Credentials> loader, CredentialsParser<CredentialsDefinition, Credentials> parser, boolean changed) {
    boolean loaded = false;
    Map<String, Credentials> before = new HashMap<>();
    settled.keySet().forEach(name -> before.put(name, loader.getCredentialsRepository().getOne(name)));
    if (changed) {
      try {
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
      boolean there = loader.getCredentialsRepository().has(name);
      boolean same = account.equals(settled.get(name)) && (there || refused.contains(name));
      // From 2026.3 on the loader only logs that a save failed (BasicCredentialsLoader.parse): what was there before
      // is there still.
      boolean stale = !same && before.get(name) != null && before.get(name) == loader.getCredentialsRepository().getOne(name);
      if (same || (loaded && there && !stale) || save(loader, parser, account)) {
        settled.put(name, account);
      }
    }
    settled.keySet().retainAll(names);
    refused.retainAll(names);
  }

  /**
   * Loads the namespaces of new and changed agent accounts. With kubernetes.loadNamespacesInAccount and verifyAccountHealth off,
   * only caching agents would, and agent accounts have none. The bridge responds from memory, without a request to the cluster.
   */
  private void loadNamespaces(AbstractCredentialsLoader<Credentials> loader) {
    withNamespaces.keySet().retainAll(settled.keySet());
    for (String name : settled.keySet()) {
      if (stopped || accounts.problem() != null) {
        return; // Clouddriver would cache an empty list. The next reload continues.
      }
      Credentials account = loader.getCredentialsRepository().getOne(name);
      if (account != null && accounts.has(name) && withNamespaces.put(name, account) != account) {
        try {
          namespaceLoader.accept(account);
        } catch (RuntimeException e) {
          log.warn("Fairlead: failed to load the namespaces of account \"{}\": {}", name, e.toString());
        }
      }
    }
  }

  /** Saves one account past the loader; false when it is to be tried again. */
  private boolean save(AbstractCredentialsLoader<Credentials> loader, CredentialsParser<CredentialsDefinition, Credentials> parser, CredentialsDefinition account) {
    String name = account.getName();
    try {
      Credentials credentials = parser.parse(account);
      if (credentials == null) {
        refused.add(name);
        log.error("Fairlead: Clouddriver rejected the definition of account \"{}\"; see the preceding log lines for the reason", name);
        return true;
      }
      loader.getCredentialsRepository().save(credentials);
      refused.remove(name);
      log.info("Fairlead: saved account \"{}\" individually", name);
      return true;
    } catch (Throwable e) {
      log.error("Fairlead: failed to add account \"{}\" to Clouddriver; retrying in {}s: {}", name, RETRY.toSeconds(), e.toString());
      return false;
    }
  }

  @Override
  public void destroy() {
    stopped = true;
    thread.interrupt();
  }
}
