package io.fairlead.clouddriver.core.accounts;

import com.fasterxml.jackson.databind.JsonNode;
import com.netflix.spinnaker.credentials.definition.CredentialsDefinition;
import com.netflix.spinnaker.credentials.definition.CredentialsDefinitionSource;
import io.fairlead.clouddriver.core.base.UnusableKubeconfig;
import io.fairlead.clouddriver.core.client.BridgeClient;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Supplies Clouddriver's Kubernetes accounts: agent accounts, then the accounts in Clouddriver's configuration.
 *
 * <p>Agent accounts come first because Clouddriver's loader stops at the first account that it fails to save. An
 * unchanged account is always the same instance, because the loader compares definitions and some never equal a copy of
 * themselves.
 */
final class AccountSource implements CredentialsDefinitionSource<CredentialsDefinition> {
  private static final Logger log = LoggerFactory.getLogger(AccountSource.class);

  private static final class CachedDefinition {
    JsonNode source;
    CredentialsDefinition account; // Null if Clouddriver cannot parse the definition.
    String error; // Null if the account is that of the current source.
  }

  private final AccountWatcher accounts;
  private final Class<?> managedAccount;
  private final Supplier<List<?>> configuredSource;
  private final UnusableKubeconfig kubeconfig;
  // The fields below are guarded by this.
  private final Map<String, CachedDefinition> cache = new HashMap<>();
  private final Set<String> loggedWarnings = new HashSet<>();
  private final Map<String, String> errors = new HashMap<>();
  private boolean withheld;

  AccountSource(AccountWatcher accounts, Class<?> managedAccount, Supplier<List<?>> configuredSource) {
    this.accounts = accounts;
    this.managedAccount = managedAccount;
    this.configuredSource = configuredSource;
    this.kubeconfig = new UnusableKubeconfig(accounts.settings.stateDir);
  }

  @Override
  public synchronized List<CredentialsDefinition> getCredentialsDefinitions() {
    accounts.awaitInitialList();
    AccountSnapshot snapshot = accounts.snapshot();
    Collection<JsonNode> agentAccounts = withheld ? List.of() : snapshot.accounts.values();
    List<CredentialsDefinition> configuredAccounts = new ArrayList<>();
    configuredSource.get().forEach(a -> configuredAccounts.add((CredentialsDefinition) a));
    accounts.builtIn.update(BuiltInAccounts.Source.CONFIGURED, configuredAccounts);
    Map<String, String> configuredNames = new HashMap<>(); // The keys are folded names.
    configuredAccounts.forEach(a -> configuredNames.put(BuiltInAccounts.foldName(a.getName()), a.getName()));

    List<CredentialsDefinition> all = new ArrayList<>();
    Set<String> names = new HashSet<>();
    errors.clear();
    for (JsonNode agentAccount : agentAccounts) {
      String name = agentAccount.path("name").asText();
      if (accounts.builtIn.blocks(agentAccount)) {
        warnOnce("Fairlead: ignoring {} \"{}\" because a built-in account has its name",
            agentAccount.path("group").asBoolean() ? "group" : "agent account", name);
        continue;
      }
      String conflictingName = configuredNames.get(BuiltInAccounts.foldName(name));
      if (conflictingName != null && !conflictingName.equals(name)) {
        warnOnce("Fairlead: rejected agent account \"{}\" because its cache rows would collide "
            + "with account \"{}\" in Clouddriver's configuration; rename one of them", name, conflictingName);
        errors.put(name, "its name differs only in case or accents from the built-in account " + conflictingName);
        continue;
      }
      CredentialsDefinition account = toDefinition(name, agentAccount.path("definition"));
      if (account != null) {
        all.add(account);
        names.add(name);
      }
    }
    cache.keySet().retainAll(namesOf(agentAccounts));
    for (CredentialsDefinition account : configuredAccounts) {
      if (names.contains(account.getName())) {
        warnOnce("Fairlead: account \"{}\" in Clouddriver's configuration is replaced by the agent account with the same name{}", account.getName(), "");
      } else if (snapshot.allowsBuiltIn(account.getName())) {
        all.add(account);
      }
    }
    return all;
  }

  /** Omits all agent accounts from now on, because they cannot work in a Clouddriver that bypasses the plugin. */
  synchronized void withholdAgentAccounts() {
    withheld = true;
  }

  /** Returns why the last list lacked the current definitions of agent accounts, by name. */
  synchronized Map<String, String> errors() {
    return new HashMap<>(errors);
  }

  /** Converts a definition to Clouddriver's account type, with credentials that reach no cluster. */
  CredentialsDefinition parse(Object definition) {
    UnusableKubeconfig.requireSupport(managedAccount);
    JsonNode restricted = kubeconfig.applyTo(BridgeClient.JSON.valueToTree(definition));
    return (CredentialsDefinition) BridgeClient.JSON.convertValue(restricted, managedAccount);
  }

  /** Returns the cached instance if the definition is unchanged, or the last valid one if it cannot be parsed. */
  private CredentialsDefinition toDefinition(String name, JsonNode definition) {
    CachedDefinition cached = cache.computeIfAbsent(name, n -> new CachedDefinition());
    if (!definition.equals(cached.source)) {
      cached.source = definition;
      try {
        cached.account = parse(definition);
        cached.error = null;
      } catch (IllegalArgumentException e) {
        cached.error = "its definition is invalid: " + String.valueOf(e.getMessage()).replaceAll("\\s+", " ");
        log.error("Fairlead: Clouddriver cannot read the definition of account \"{}\" ({}): {}", name,
            cached.account == null ? "skipping the account" : "keeping the last valid definition", e.getMessage());
      }
    }
    if (cached.error != null) {
      errors.put(name, cached.error);
    }
    return cached.account;
  }

  private static Set<String> namesOf(Collection<JsonNode> accounts) {
    Set<String> names = new HashSet<>();
    accounts.forEach(a -> names.add(a.path("name").asText()));
    return names;
  }

  private void warnOnce(String format, String a, String b) {
    if (loggedWarnings.add(format + a + b)) {
      log.warn(format, a, b);
    }
  }
}
