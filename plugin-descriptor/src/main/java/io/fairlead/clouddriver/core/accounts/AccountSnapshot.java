package io.fairlead.clouddriver.core.accounts;

import com.fasterxml.jackson.databind.JsonNode;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;

/**
 * The state of agent accounts at one moment.
 *
 * <p>Clouddriver's loader reads two complementary lists: stored accounts and the bridge's accounts. An account that
 * moves between them during a load could be missing from both, and pipelines would not find it. Each load therefore
 * uses one snapshot ({@link AccountWatcher#runLoad}).
 */
public final class AccountSnapshot {
  /** The protocol's {@code Account} messages, by name. */
  public final Map<String, JsonNode> accounts;
  private final Capture capture;
  private final Set<String> pending;
  /** The accounts that have moved according to {@link MovedAccounts}, or null if they are unknown. */
  private final Set<String> moved;

  AccountSnapshot(Map<String, JsonNode> accounts, Capture capture, Set<String> pending, Set<String> moved) {
    this.accounts = accounts;
    this.capture = capture;
    this.pending = new TreeSet<>(pending);
    this.moved = moved;
  }

  /** Reports whether Clouddriver may load its own definition of an account, because that is known not to have moved. */
  boolean allowsBuiltIn(String name) {
    if (moved == null) {
      return false;
    }
    return !moved.contains(name) && !isAgentAccount(name);
  }

  /** Reports whether agents serve this built-in account or are about to. */
  public boolean isAgentAccount(String name) {
    return accounts.containsKey(name) && !BuiltInAccounts.isTentative(accounts.get(name))
        || capture.isReserved(name) || pending.contains(name);
  }
}
