package io.fairlead.clouddriver.reads;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;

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
    /** All IDs in one string, which lets a search skip the account quickly. */
    final String lowercaseIds;
    private final long version;

    private AccountKeys(List<String> ids, long version) {
      this.ids = ids;
      this.lowercaseIds = String.join("\n", ids).toLowerCase(Locale.ROOT);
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
    Map<String, List<String>> found = accounts == null || changed.size() * SCAN_RATIO > previous.size()
        ? scanTable(session, changed.keySet()) : readAccounts(session, changed.keySet());
    changed.forEach((account, version) ->
        current.put(account, new AccountKeys(found.getOrDefault(account, List.of()), version)));
    found.forEach((account, ids) -> current.computeIfAbsent(account, key -> new AccountKeys(ids, 0)));
    accounts = current;
    return current;
  }

  /** Returns the IDs of the given accounts, and those of all indexed rows. */
  private Map<String, List<String>> scanTable(SqlSession session, Set<String> wanted) {
    Map<String, List<String>> found = new HashMap<>();
    String prefix = Ids.prefix(type);
    session.query("SELECT id, application FROM " + session.database.rowTable(type), List.of(), row -> {
      String id = row.getString(1);
      if (id.startsWith(prefix) && (row.getString(2) != null || wanted.contains(Ids.account(id)))) {
        found.computeIfAbsent(Ids.account(id), key -> new ArrayList<>()).add(id);
      }
    });
    return found;
  }

  private Map<String, List<String>> readAccounts(SqlSession session, Set<String> wanted) {
    Map<String, List<String>> found = new HashMap<>();
    String select = "SELECT id FROM " + session.database.rowTable(type);
    for (String account : wanted) {
      String prefix = Ids.prefix(type) + account.replace(':', ';') + ":";
      // On PostgreSQL, LIKE cannot use an index. The name of a caching agent's class sorts before "zzzz".
      List<String> ids = session.database.isPostgres
          ? session.queryStrings(select + " WHERE agent >= ? AND agent < ?", account + "/", account + "/zzzz")
          : session.queryStrings(select + " WHERE id LIKE ? ESCAPE '!'", prefix.replaceAll("[!%_]", "!$0") + "%");
      ids.removeIf(id -> !id.startsWith(prefix));
      found.put(account, ids);
    }
    return found;
  }
}
