package io.fairlead.clouddriver.core.accounts;

import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Shares the names of the built-in accounts that have moved to agents between Clouddriver's replicas. A replica with a
 * bridge records the names, and a replica without one reads them, so that it never serves an old definition.
 */
final class MovedAccounts {
  private static final Logger log = LoggerFactory.getLogger(MovedAccounts.class);

  /** Each read throws if its result is unknown. */
  interface Store {
    /** Returns the recorded names, or nothing if no replica has recorded any. */
    Optional<Set<String>> readRecord();

    void writeRecord(Set<String> names);

    /** Returns the names that agents and groups own, according to the bridges' own tables. */
    Set<String> readOwnedNames();
  }

  private final AccountWatcher accounts;
  private final Store store;

  MovedAccounts(AccountWatcher accounts, Store store) {
    this.accounts = accounts;
    this.store = store;
  }

  /** Updates the record from the bridge's list or, while the bridge is unavailable, the watcher from the record. */
  void sync() {
    try {
      if (accounts.problem() == null) {
        updateRecord();
      } else {
        accounts.setMovedAccounts(store.readRecord().orElseGet(store::readOwnedNames));
      }
    } catch (Throwable e) { // Also catch errors: the caller is the only thread that reloads accounts.
      log.warn("Fairlead: cannot read or record which built-in accounts have moved to agents; retrying", e);
    }
  }

  private void updateRecord() {
    Set<String> names = new TreeSet<>(accounts.builtIn.kubernetesNames());
    if (names.isEmpty()) {
      return;
    }

    Optional<Set<String>> recorded = store.readRecord();
    recorded.ifPresent(names::addAll); // Other replicas can have other built-in accounts.
    AccountSnapshot snapshot = accounts.snapshot();
    names.removeIf(name -> !snapshot.isAgentAccount(name));

    if (!recorded.equals(Optional.of(names))) {
      store.writeRecord(names);
    }
  }
}
