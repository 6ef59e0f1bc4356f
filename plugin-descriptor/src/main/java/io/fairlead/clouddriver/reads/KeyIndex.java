package io.fairlead.clouddriver.reads;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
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

  private final String type;
  private final int slot;
  /** Is null before the first scan. The map is replaced, never modified. */
  private Map<String, AccountKeys> accounts;

  KeyIndex(String type, int slot) {
    this.type = type;
    this.slot = slot;
  }

  /** The IDs of one account. An instance is reused for as long as the IDs are known to be the same. */
  static final class AccountKeys {
    final List<String> ids;
    /** The distinct parts of all IDs, which let a search for text without a colon skip the account quickly. */
    final String lowercaseParts;
    private final long version;

    private AccountKeys(List<String> ids, long version) {
      this.ids = ids;
      this.lowercaseParts = ids.stream().flatMap(id -> Stream.of(id.split(":"))).distinct()
          .collect(Collectors.joining(":")).toLowerCase(Locale.ROOT);
      this.version = version;
    }
  }

  /** Returns the current IDs by account. The session must already have its connection. */
  synchronized Map<String, AccountKeys> refresh(SqlSession session, Revisions revisions) {
    Map<String, AccountKeys> previous = accounts == null ? Map.of() : accounts;
    Map<String, AccountKeys> current = new HashMap<>(2 * previous.size());
    Map<String, Long> changed = new HashMap<>();
    revisions.scanAccounts(slot, (account, version, isTracked) -> {
      AccountKeys keys = previous.get(account);
      // An untracked account can lose indexed rows, but cannot gain any.
      if (keys != null && keys.version == version && (isTracked || keys.ids.isEmpty())) {
        current.put(account, keys);
      } else {
        changed.put(account, version);
      }
    });
    previous.forEach((account, keys) -> {
      if (!current.containsKey(account) && !keys.ids.isEmpty()) {
        changed.putIfAbsent(account, 0L); // Rows can outlive their fence, for example after a reinstall.
      }
    });
    boolean scans = accounts == null || changed.size() * SCAN_RATIO > previous.size();
    Map<String, List<String>> found = readIds(session, scans ? null : changed.keySet());
    changed.forEach((account, version) ->
        current.put(account, new AccountKeys(found.getOrDefault(account, List.of()), version)));
    found.forEach((account, ids) -> current.computeIfAbsent(account, key -> new AccountKeys(ids, 0)));
    accounts = current;
    return current;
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
