package io.fairlead.clouddriver.optional.reads;

import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.function.Predicate;
import java.util.zip.CRC32;

/**
 * The revisions that one request has read. The bridge divides each account's rows into slots, and changes a slot's
 * revision in the transaction that changes its rows or links. bridge/internal/core/cache/revision.go defines the slots.
 */
final class Revisions {
  static final int CLUSTER_KEYS_SLOT = 1025, NETWORK_POLICY_KEYS_SLOT = 1026;
  private static final int SCOPE_SLOT_COUNT = 1024, ACCOUNT_SLOT = 1024;
  private static final int MAX_SLOTS_PER_STATEMENT = 50;
  /** Limits how long a write that bypassed the bridges, such as a manual edit, can remain unseen. */
  private static final Duration RESULT_TTL = Duration.ofMinutes(30);
  private static final String ACCOUNTS_SQL = "SELECT f.account, f.epoch, f.tracked_epoch, r.revision"
      + " FROM fairlead_fence f LEFT JOIN fairlead_cache_revision r ON r.account = f.account AND r.slot = "
      + ACCOUNT_SLOT;

  private final SqlSession session;
  private final Predicate<String> isAgentAccount;
  private final long nowMillis;
  /** Has only the tracked accounts. */
  private final Map<String, Long> accountVersions = new HashMap<>();
  private final Map<Integer, Map<String, Long>> revisionsBySlot = new HashMap<>();
  private Map<String, Fence> allFences;

  Revisions(SqlSession session, Predicate<String> isAgentAccount, long nowMillis) {
    this.session = session;
    this.isAgentAccount = isAgentAccount;
    this.nowMillis = nowMillis;
  }

  /** Throws if Clouddriver cannot read revisions. */
  static void checkAccess(SqlSession session) {
    session.queryStrings(ACCOUNTS_SQL + " LIMIT 0");
  }

  static int slotOf(String id) {
    CRC32 checksum = new CRC32();
    checksum.update(Ids.scope(id).getBytes(StandardCharsets.UTF_8));
    return (int) (checksum.getValue() % SCOPE_SLOT_COUNT);
  }

  /** Returns a copy of all accounts' revisions of one slot. Revisions are random, so their sum is a checksum. */
  static TableCopy<Long> copySlot(int slot) {
    return new TableCopy<>("account, revision", "fairlead_cache_revision WHERE slot = " + slot, "revision",
        row -> row.getLong(2));
  }

  /** Returns the fences of all accounts. A request reads them once, although a search uses several indexes. */
  Map<String, Fence> allFences() {
    if (allFences == null) {
      allFences = session.database.fences.read(session);
    }
    return allFences;
  }

  void forgetFences() {
    allFences = null;
  }

  /** Reads which of the accounts are tracked. It must precede {@link #loadSlots}. */
  void loadAccounts(Collection<String> accounts) {
    session.queryIn(ACCOUNTS_SQL + " WHERE f.account IN", List.of(), accounts, row -> {
      String account = row.getString(1);
      Fence fence = new Fence(row);
      if (isTracked(account, fence)) {
        accountVersions.put(account, versionOf(account, fence, row.getLong(4)));
      }
    });
  }

  /** Reports whether all writes of an account update revisions. Otherwise an equal version proves nothing. */
  boolean isTracked(String account, Fence fence) {
    return fence.isTracked && isAgentAccount.test(account);
  }

  /** Returns a value that changes with a revision, with the account's epoch, and once in each TTL. */
  long versionOf(String account, Fence fence, long revision) {
    return mix(mix(mix(0, periodOf(account)), fence.epoch), revision);
  }

  /** Returns a value that changes once in each TTL. Accounts have different offsets, so that few expire together. */
  long periodOf(String account) {
    return (nowMillis + mix(0, account.hashCode()) % RESULT_TTL.toMillis()) / RESULT_TTL.toMillis();
  }

  /** Reads the revisions of each account's slots. The first read of a slot counts, because rows follow it. */
  void loadSlots(Map<String, Set<Integer>> slotsByAccount) {
    Map<Integer, List<String>> unread = new HashMap<>();
    slotsByAccount.forEach((account, slots) -> slots.forEach(slot -> {
      if (isTracked(account)
          && revisionsBySlot.computeIfAbsent(slot, key -> new HashMap<>()).putIfAbsent(account, 0L) == null) {
        unread.computeIfAbsent(slot, key -> new ArrayList<>()).add(account);
      }
    }));
    // A view can span hundreds of namespaces, so slots share statements.
    List<String> selects = new ArrayList<>();
    List<String> arguments = new ArrayList<>();
    unread.forEach((slot, accounts) -> {
      for (int start = 0; start < accounts.size(); start += SqlSession.MAX_LIST_SIZE) {
        List<String> batch = accounts.subList(start, Math.min(start + SqlSession.MAX_LIST_SIZE, accounts.size()));
        selects.add("SELECT slot, account, revision FROM fairlead_cache_revision WHERE slot = " + slot
            + " AND account IN (?" + ",?".repeat(batch.size() - 1) + ")");
        arguments.addAll(batch);
        if (selects.size() >= MAX_SLOTS_PER_STATEMENT || arguments.size() >= SqlSession.MAX_LIST_SIZE) {
          flush(selects, arguments);
        }
      }
    });
    flush(selects, arguments);
  }

  private void flush(List<String> selects, List<String> arguments) {
    if (!selects.isEmpty()) {
      session.query(String.join(" UNION ALL ", selects), arguments,
          row -> revisionsBySlot.get(row.getInt(1)).put(row.getString(2), row.getLong(3)));
    }
    selects.clear();
    arguments.clear();
  }

  boolean isTracked(String account) {
    return accountVersions.containsKey(account);
  }

  /** Returns a value that changes with the rows in the loaded slots of a tracked account. */
  long versionOf(String account, Set<Integer> slots) {
    long version = accountVersions.get(account);
    for (int slot : slots) {
      version += mix(mix(0, slot), revisionsBySlot.get(slot).get(account));
    }
    return version;
  }

  static long mix(long hash, long value) {
    return new SplittableRandom(hash ^ value).nextLong();
  }
}
