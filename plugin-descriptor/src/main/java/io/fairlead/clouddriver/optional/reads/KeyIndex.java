package io.fairlead.clouddriver.optional.reads;

import io.fairlead.clouddriver.core.queries.NetworkTimeout;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Keeps the IDs of one table in memory, and reads an account's IDs again only when they may have changed. It covers
 * the rows that a bridge has given a value in the application column. Callers must query the other rows, and do that
 * first, so that they cannot miss a row that is given a value in between.
 */
final class KeyIndex {
  /** If more than one in this many accounts has changed, one scan is faster than a query for each. */
  private static final int SCAN_RATIO = 4;
  private static final AccountKeys NO_KEYS = new AccountKeys(List.of(), "", 0);
  /** A waiting request outlasts the stalled scans before it. */
  private static final Duration SCAN_WAIT_TIMEOUT = Duration.ofMillis(2L * NetworkTimeout.TIMEOUT_MILLIS);

  private final ScanLimiter scanLimiter = new ScanLimiter(SCAN_WAIT_TIMEOUT);
  private final String type;
  private final TableCopy<Long> slotRevisions;
  /**
   * Is null before the first scan. The map is replaced, never modified. Requests may overwrite each other's value,
   * because each request compares all versions with the database.
   */
  private volatile Map<String, AccountKeys> accounts;

  KeyIndex(String type, int slot) {
    this.type = type;
    this.slotRevisions = Revisions.copySlot(slot);
  }

  /** The IDs of one account. An instance is reused for as long as the IDs are known to be the same. */
  static final class AccountKeys {
    final List<String> ids;
    /** The distinct parts of all IDs, which let a search for text without a colon skip the account quickly. */
    final String lowercaseParts;
    private final long version;

    private AccountKeys(List<String> ids, String lowercaseParts, long version) {
      this.ids = ids;
      this.lowercaseParts = lowercaseParts;
      this.version = version;
    }

    private AccountKeys update(List<String> newIds, long newVersion) {
      if (ids.equals(newIds)) {
        return new AccountKeys(ids, lowercaseParts, newVersion);
      }
      String parts = newIds.stream().flatMap(id -> Stream.of(id.split(":"))).distinct()
          .collect(Collectors.joining(":"));
      return new AccountKeys(newIds, parts.toLowerCase(Locale.ROOT), newVersion);
    }

    private boolean isCurrent(long currentVersion, boolean isTracked) {
      if (version != currentVersion) {
        return false;
      }
      return isTracked || ids.isEmpty(); // An untracked account can lose indexed rows, but cannot gain any.
    }
  }

  /** Returns the current IDs by account. One stalled query blocks no other request. */
  Map<String, AccountKeys> refresh(SqlSession session, Revisions revisions) {
    Optional<Map<String, AccountKeys>> current = update(session, revisions, false);
    if (current.isPresent()) {
      return current.get();
    }

    // The next connection can lead to another replica, and another request may scan during the wait.
    session.release();
    revisions.forgetFences();
    return scanLimiter.run(() -> update(session, revisions, true)).orElseThrow();
  }

  /** Returns nothing if the update needs a scan and mayScan is false. */
  private Optional<Map<String, AccountKeys>> update(SqlSession session, Revisions revisions, boolean mayScan) {
    Map<String, Long> revisionsByAccount = slotRevisions.read(session);
    Map<String, Fence> fences = revisions.allFences();
    Map<String, AccountKeys> kept = accounts;
    boolean isFirstScan = kept == null;
    Map<String, AccountKeys> previous = isFirstScan ? Map.of() : kept;

    Map<String, Long> changed = new HashMap<>();
    fences.forEach((account, fence) -> {
      long version = revisions.versionOf(account, fence, revisionsByAccount.getOrDefault(account, 0L));
      AccountKeys keys = previous.get(account);
      if (keys == null || !keys.isCurrent(version, revisions.isTracked(account, fence))) {
        changed.put(account, version);
      }
    });
    for (String account : previous.keySet()) {
      if (!fences.containsKey(account)) {
        changed.put(account, 0L); // Rows can outlive their fence, for example after a reinstall.
      }
    }
    if (changed.isEmpty() && !isFirstScan) {
      return Optional.of(previous);
    }

    boolean scans = isFirstScan || changed.size() * SCAN_RATIO > previous.size();
    if (scans && !mayScan) {
      return Optional.empty();
    }
    Map<String, List<String>> found = readIds(session, scans ? null : changed.keySet());
    Map<String, AccountKeys> current = new HashMap<>(previous);
    changed.forEach((account, version) -> {
      List<String> ids = found.getOrDefault(account, List.of());
      if (ids.isEmpty() && !fences.containsKey(account)) {
        current.remove(account);
      } else {
        current.put(account, previous.getOrDefault(account, NO_KEYS).update(ids, version));
      }
    });
    found.forEach((account, ids) -> current.computeIfAbsent(account, key -> NO_KEYS.update(ids, 0)));
    accounts = current;
    return Optional.of(current);
  }

  /** Returns all IDs of the accounts that have an indexed row. If wanted is null, it scans the table. */
  private Map<String, List<String>> readIds(SqlSession session, Set<String> wanted) {
    Map<String, List<String>> found = new HashMap<>();
    Set<String> indexed = new HashSet<>();
    Function<String, SqlSession.RowHandler> addWithPrefix = prefix -> row -> {
      String id = row.getString(1);
      if (id.startsWith(prefix)) {
        String account = Ids.account(id);
        found.computeIfAbsent(account, key -> new ArrayList<>()).add(id);
        if (row.getString(2) != null) {
          indexed.add(account);
        }
      }
    };
    String select = "SELECT id, application FROM " + session.database.rowTable(type);
    if (wanted == null) {
      session.query(select, List.of(), addWithPrefix.apply(Ids.prefix(type)));
    } else {
      for (String account : wanted) {
        String prefix = Ids.prefix(type) + account.replace(':', ';') + ":";
        if (session.database.isPostgres) { // LIKE cannot use an index. A caching agent's class sorts before "zzzz".
          session.query(select + " WHERE agent >= ? AND agent < ?", List.of(account + "/", account + "/zzzz"),
              addWithPrefix.apply(prefix));
        } else {
          session.query(select + " WHERE id LIKE ? ESCAPE '!'", List.of(prefix.replaceAll("[!%_]", "!$0") + "%"),
              addWithPrefix.apply(prefix));
        }
      }
    }
    found.keySet().retainAll(indexed);
    return found;
  }
}
