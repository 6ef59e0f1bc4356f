package io.fairlead.clouddriver.core.accounts;

import com.fasterxml.jackson.databind.JsonNode;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;

/**
 * Compares the bridge's accounts with Clouddriver's credentials repository. It never waits for a load, so it also
 * detects one that hangs. It omits the accounts that a built-in account blocks, which the bridge reports itself.
 */
final class UnloadedAccounts {
  /** How long an account may be missing without a known cause. */
  static final Duration LOAD_TIMEOUT = Duration.ofSeconds(30);
  private static final int MAX_LISTED = 10;

  private final AccountWatcher accounts;
  /** Reports whether the repository has an account. No account counts as missing during Clouddriver's startup. */
  volatile Predicate<String> isLoaded = name -> true;
  /** Why the last load failed for each account, and why it failed as a whole. */
  volatile Map<String, String> causes = Map.of();
  volatile String listError = "";
  private Map<String, Long> missingSince = Map.of();

  UnloadedAccounts(AccountWatcher accounts) {
    this.accounts = accounts;
  }

  /** Returns fields of the protocol's {@code SelfCheck}. The time is in nanoseconds. */
  synchronized Map<String, ?> toMessage(long now) {
    Map<String, Long> missing = new HashMap<>();
    List<Map<String, ?>> unloaded = new ArrayList<>();
    for (JsonNode account : accounts.listAccounts()) {
      String name = account.path("name").asText(), cause = causes.get(name);
      if (cause == null && !isLoaded.test(name) && !accounts.builtIn.blocks(account)) {
        missing.put(name, missingSince.getOrDefault(name, now));
        if (now - missing.get(name) >= LOAD_TIMEOUT.toNanos()) {
          cause = "the account loader has not finished; it may be waiting for the cluster of a built-in account";
        }
      }
      if (cause != null) {
        unloaded.add(Map.of("name", name, "group", account.path("group").asBoolean(), "cause", cause));
      }
    }
    missingSince = missing;
    return Map.of("accountListError", listError, "unloadedAccountCount", unloaded.size(),
        "unloadedAccounts", unloaded.subList(0, Math.min(unloaded.size(), MAX_LISTED)));
  }
}
