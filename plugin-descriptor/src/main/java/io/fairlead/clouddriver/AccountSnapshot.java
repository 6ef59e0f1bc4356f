package io.fairlead.clouddriver;

import com.fasterxml.jackson.databind.JsonNode;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;

/**
 * What was known of accounts at one moment. Clouddriver's loader reads two lists that complete each other: the stored accounts, and the
 * bridge's. One that passes from one list to the other while it reads would be in neither, and pipelines would find no such account;
 * so a load has one view ({@link AccountWatcher#runLoad}).
 */
final class AccountSnapshot {
  /** As in the protocol, by name. */
  final Map<String, JsonNode> accounts;
  private final Capture capture;
  private final Set<String> pending;

  AccountSnapshot(Map<String, JsonNode> accounts, Capture capture, Set<String> pending) {
    this.accounts = accounts;
    this.capture = capture;
    this.pending = new TreeSet<>(pending);
  }

  /** Whether agents serve this stored account, or shall. */
  boolean isAgentAccount(String name) {
    return accounts.containsKey(name) || capture.isClaimed(name) || pending.contains(name);
  }
}
