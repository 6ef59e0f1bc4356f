package io.fairlead.clouddriver.core.accounts;

import com.netflix.spinnaker.credentials.definition.CredentialsDefinition;
import io.fairlead.clouddriver.core.base.Clouddriver;
import io.fairlead.clouddriver.core.base.Proxies;
import io.fairlead.clouddriver.core.client.BridgeClient;
import io.fairlead.clouddriver.core.queries.QueryScope;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Hides agent accounts, moved accounts and pending accounts from the loader of Clouddriver's stored accounts. */
public final class StoredAccounts {
  private static final Logger log = LoggerFactory.getLogger(StoredAccounts.class);
  /** The prefix of the reference that replaces a kubeconfig held by the bridge. */
  private static final String SEALED_PREFIX = "fairlead-sealed:";

  private final AccountWatcher accounts;
  private final Object repository;
  private final Set<String> warnedAccounts = ConcurrentHashMap.newKeySet();

  StoredAccounts(AccountWatcher accounts, Object repository) {
    this.accounts = accounts;
    this.repository = repository;
  }

  /** Returns a proxy for the repository bean. */
  Object createProxy() {
    log.info("Fairlead: watching stored accounts ({})", repository.getClass().getSimpleName());
    return Proxies.wrapAll(repository, (method, arguments) -> {
      // The loader calls the one-argument overload. Users page through the other overload.
      boolean isLoad = method.getName().equals("listByType") && method.getParameterCount() == 1
          && Clouddriver.PROVIDER_NAME.equals(arguments[0]);
      if (!isLoad) {
        return method.invoke(repository, arguments);
      }

      accounts.awaitInitialList();
      // Loads are serialized, so one stalled query would block all later account changes.
      return excludeAgentAccounts((List<?>) QueryScope.withDeadline(() -> method.invoke(repository, arguments)));
    });
  }

  /** Returns a stored account with its secret references resolved. Throws if there is no such account. */
  Object find(String name) {
    return QueryScope.withDeadline(() -> ClouddriverAccounts.storedAccount(repository, name));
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

  /** Reports whether the bridge holds the kubeconfig of an account definition. */
  public static boolean isSealed(Object definition) {
    return BridgeClient.JSON.valueToTree(definition).path("kubeconfigContents").asText().startsWith(SEALED_PREFIX);
  }

  /** Returns the currently stored account, or the listed definition if the lookup fails. */
  private Object reread(Object listed, String name) {
    try {
      return find(name);
    } catch (RuntimeException e) {
      return listed; // The account was deleted or references an unavailable secret.
    }
  }
}
