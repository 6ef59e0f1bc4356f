package io.fairlead.clouddriver.optional.reads;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.netflix.spinnaker.cats.cache.Cache;
import com.netflix.spinnaker.cats.cache.CacheData;
import com.netflix.spinnaker.clouddriver.model.view.ServerGroupViewModelPostProcessor;
import io.fairlead.clouddriver.core.base.Proxies;
import java.lang.management.ManagementFactory;
import java.lang.management.ThreadInfo;
import java.net.SocketTimeoutException;
import java.sql.SQLException;
import java.sql.SQLTransientConnectionException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.FutureTask;
import java.util.concurrent.Semaphore;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Tests what is reused and when, with a fake provider. integration/fastreads compares real Clouddrivers. */
class FastReadsTest {
  /** The bridge computes the same slots for the scopes "web" and "shop" (revision_test.go). */
  static final int WEB_SLOT = 81, SHOP_SLOT = 162, ACCOUNT_SLOT = 1024, CLUSTER_KEYS_SLOT = 1025;
  static final String CLUSTERS = "kubernetes.v2:logical:clusters:";

  final Set<String> agentAccounts = new HashSet<>();
  final List<String> built = new ArrayList<>();
  final List<String> clouddriverReads = new ArrayList<>();
  final FakeCacheUtils utils = new FakeCacheUtils();
  FakeSqlCache sql;
  ReadInterceptor interceptor;
  ReadInterceptor.ReadPath path;
  FakeProvider provider;
  long nowMillis;

  class FakeCacheUtils {
    /** Clouddriver's own cache finds nothing. */
    Cache cache = Proxies.wrap(Cache.class, (method, arguments) -> {
      sql.release(sql.acquire());
      clouddriverReads.add(method.getName() + " " + arguments[0]);
      return List.of();
    });
  }

  /** Reads like Clouddriver's providers: the pods of one cluster at a time. */
  public class FakeProvider {
    public Map<String, Set<Object>> getClusterDetails(String application) {
      Map<String, Set<Object>> states = new HashMap<>();
      for (CacheData cluster : utils.cache.getAll("clusters", search(CLUSTERS + "*:" + application + ":*"))) {
        String account = cluster.getId().split(":")[3];
        built.add(account);
        Collection<String> pods = Objects.requireNonNullElse(cluster.getRelationships().get("pod"), List.of());
        utils.cache.getAll("pod", pods).forEach(pod ->
            states.computeIfAbsent(account, key -> new HashSet<>()).add(pod.getAttributes().get("state")));
      }
      return states;
    }

    public Set<String> getApplications() {
      Set<String> applications = new HashSet<>();
      search(CLUSTERS + "*:*:*").stream().collect(Collectors.groupingBy(id -> id.split(":")[4]))
          .forEach((name, ids) -> applications.add(name + "=" + ids.size()));
      built.addAll(applications);
      return applications;
    }

    public Collection<String> search(String glob) {
      return utils.cache.filterIdentifiers("clusters", glob);
    }

    public Collection<String> getAll() {
      return utils.cache.getIdentifiers("pod");
    }
  }

  @BeforeEach
  void start() throws SQLException {
    sql = new FakeSqlCache();
    addAccount("a");
    addAccount("b");
    interceptor = createInterceptor();
    interceptor.wrap(utils);
    provider = (FakeProvider) interceptor.wrap(new FakeProvider());
    interceptor.start(sql::database, () -> agentAccounts::contains, account -> true, Duration.ofDays(1));
    assertEquals(ReadInterceptor.ReadPath.FAST, path);
    checkView("{a=[up], b=[up]}", "a", "b");
  }

  @AfterEach
  void stop() throws SQLException {
    interceptor.close();
    sql.close();
  }

  ReadInterceptor createInterceptor() {
    return new ReadInterceptor(FakeCacheUtils.class.getName(), Set.of(FakeProvider.class.getName()), () -> nowMillis,
        (reported, reason) -> path = reported);
  }

  static String podId(String account) {
    return "kubernetes.v2:infrastructure:pod:" + account + ":web:p";
  }

  void addAccount(String account) {
    agentAccounts.add(account);
    sql.execute("INSERT INTO fairlead_fence VALUES (?, 1, 1)", account);
    sql.putRow(CLUSTERS + account + ":shop:c", "fairlead:shop", "");
    sql.putRow(podId(account), null, "up");
    sql.execute("INSERT INTO clusters_rel VALUES (?, 'pod', ?)", CLUSTERS + account + ":shop:c", podId(account));
  }

  void checkView(String want, String... rebuiltAccounts) {
    built.clear();
    assertEquals(want, new TreeMap<>(provider.getClusterDetails("shop")).toString());
    assertEquals(Set.of(rebuiltAccounts), Set.copyOf(built));
  }

  void checkApplications(String want, String... rebuilt) {
    built.clear();
    assertEquals(want, new TreeSet<>(provider.getApplications()).toString());
    assertEquals(Set.of(rebuilt), Set.copyOf(built));
  }

  @Test
  void rebuildsOnlyAccountsWhoseRowsChanged() {
    sql.updateRevision("a", WEB_SLOT + 1);
    checkView("{a=[up], b=[up]}");
    for (int slot : List.of(WEB_SLOT, SHOP_SLOT, ACCOUNT_SLOT)) {
      sql.putRow(podId("a"), null, "state" + slot);
      sql.updateRevision("a", slot);
      checkView("{a=[state" + slot + "], b=[up]}", "a");
    }
    sql.execute("DELETE FROM clusters WHERE id LIKE '%:a:%'");
    sql.putRow(CLUSTERS + "b:shop:second", null, "");
    checkView("{b=[up]}", "b");
  }

  @Test
  void reusesNothingThatAnotherWriterCanChange() {
    sql.execute("UPDATE fairlead_fence SET epoch = 2 WHERE account = 'a'"); // An older bridge attaches the account.
    agentAccounts.remove("b");
    checkView("{a=[up], b=[up]}", "a", "b");
    sql.putRow(podId("a"), null, "down");
    checkView("{a=[down], b=[up]}", "a", "b");
    sql.execute("UPDATE fairlead_fence SET epoch = 3, tracked_epoch = 3 WHERE account = 'a'");
    checkView("{a=[down], b=[up]}", "a", "b");
    checkView("{a=[down], b=[up]}", "b");
  }

  @Test
  void findsManualEditsAfterTheTtl() {
    nowMillis = Duration.ofDays(1).toMillis();
    provider.getClusterDetails("shop");
    sql.putRow(podId("a"), null, "edited");
    nowMillis += Duration.ofMinutes(30).toMillis();
    checkView("{a=[edited], b=[up]}", "a", "b");
  }

  @Test
  void seesAWriteThatCommitsBeforeAnyQueryOfARead() {
    for (int position = 1; position <= 10; position++) {
      String account = "new" + position;
      addAccount(account);
      int writeAt = sql.queries.size() + position;
      sql.onQuery = query -> {
        if (sql.queries.size() == writeAt) {
          sql.putRow(podId(account), null, "down");
          sql.updateRevision(account, WEB_SLOT);
        }
      };
      while (sql.queries.size() < writeAt) {
        provider.getClusterDetails("shop");
      }
      assertEquals(Set.of("down"), provider.getClusterDetails("shop").get(account), account);
    }
  }

  @Test
  void isUnaffectedByTheFilteringOfAResponse() {
    provider.getClusterDetails("shop").remove("a").clear();
    checkView("{a=[up], b=[up]}");
  }

  @Test
  void readsManyAccountsInBatches() {
    for (int i = 0; i < 598; i++) {
      addAccount("account" + i);
    }
    sql.queries.clear();
    assertEquals(600, provider.getClusterDetails("shop").size());
    assertEquals(3, sql.queries.stream().filter(query -> query.startsWith("SELECT body FROM pod")).count());
    sql.queries.clear();
    assertEquals(600, provider.getClusterDetails("shop").size());
    assertFalse(sql.queries.stream().anyMatch(query -> query.contains("body")));
  }

  @Test
  void listsApplicationsWithoutScanningUnchangedAccounts() {
    List.of("c", "d", "e").forEach(this::addAccount);
    checkApplications("[shop=5]", "shop=5");
    sql.onQuery = query -> assertFalse(query.endsWith("FROM clusters"), query);
    checkApplications("[shop=5]");
    sql.putRow(CLUSTERS + "a:bank:c", "fairlead:bank", "");
    sql.updateRevision("a", CLUSTER_KEYS_SLOT);
    checkApplications("[bank=1, shop=5]", "bank=1");
    sql.putRow(CLUSTERS + "built-in:bank:c", null, "");
    checkApplications("[bank=2, shop=5]", "bank=2");
    assertEquals(Set.of(CLUSTERS + "a:bank:c", CLUSTERS + "built-in:bank:c"), provider.search("*ban*"));
    sql.execute("DELETE FROM fairlead_fence WHERE account = 'a'");
    checkApplications("[bank=2, shop=5]");
    sql.execute("DELETE FROM clusters WHERE id LIKE '%:bank:%'");
    checkApplications("[shop=5]");
    assertEquals(List.of(), clouddriverReads);
  }

  @Test
  void transfersFencesAndRevisionsOnlyAfterAChange() {
    sql.execute("INSERT INTO fairlead_cache_revision SELECT 1025, account, 9223372036854775807 FROM fairlead_fence");
    checkApplications("[shop=2]", "shop=2");
    sql.onQuery = query -> assertFalse(query.startsWith("SELECT account"), query);
    checkApplications("[shop=2]");
  }

  @Test
  void seesEachChangeOfAFence() {
    sql.execute("UPDATE fairlead_fence SET epoch = 5, tracked_epoch = 5");
    checkApplications("[shop=2]", "shop=2");

    // A restore and an attach leave the sum of the epochs unchanged.
    sql.execute("UPDATE fairlead_fence SET epoch = 4, tracked_epoch = 4 WHERE account = 'a'");
    sql.execute("UPDATE fairlead_fence SET epoch = 6, tracked_epoch = 6 WHERE account = 'b'");
    sql.execute("DELETE FROM clusters WHERE id LIKE '%:a:%'");
    checkApplications("[shop=1]", "shop=1");

    sql.execute("UPDATE fairlead_fence SET tracked_epoch = 0 WHERE account = 'b'");
    sql.execute("DELETE FROM clusters");
    checkApplications("[]");
  }

  @Test
  @SuppressWarnings("deprecation") // Java 11 lacks Thread.threadId.
  void holdsNoLockDuringAQuery() {
    long[] thread = {Thread.currentThread().getId()};
    sql.onQuery = query -> {
      ThreadInfo info = ManagementFactory.getThreadMXBean().getThreadInfo(thread, true, false)[0];
      assertEquals(List.of(), List.of(info.getLockedMonitors()), query);
    };
    addAccount("c");
    checkApplications("[shop=3]", "shop=3");
    checkView("{a=[up], b=[up], c=[up]}", "c");
    assertEquals(3, provider.search("*shop*").size());
  }

  @Test
  void fallsBackOnlyForTheRequestWhoseQueryTimesOut() {
    sql.onQuery = query -> {
      sql.onQuery = next -> {};
      throw new IllegalStateException(new SocketTimeoutException());
    };
    checkApplications("[]");
    checkApplications("[shop=2]", "shop=2");
    assertEquals(List.of("filterIdentifiers clusters"), clouddriverReads);
  }

  @Test
  void fallsBackWhileTheBridgesTablesAreLocked() {
    sql.areBridgeTablesLocked = true;
    checkApplications("[]");
    checkView("{}");
    assertEquals(Set.of("filterIdentifiers clusters", "getAll clusters"), Set.copyOf(clouddriverReads));

    interceptor.check();
    assertEquals(ReadInterceptor.ReadPath.UNAVAILABLE, path);
    sql.onQuery = query -> assertFalse(query.contains("fairlead_"), "a request waits for the lock");
    checkApplications("[]");

    sql.onQuery = query -> {};
    sql.areBridgeTablesLocked = false;
    interceptor.check();
    checkView("{a=[up], b=[up]}");
  }

  @Test
  void waitsForOtherScansWithoutAConnection() throws InterruptedException {
    Semaphore stall = new Semaphore(0);
    List<Thread> requests = new ArrayList<>();
    sql.onQuery = query -> {
      if (query.endsWith("FROM clusters")) {
        sql.abandonConnection();
        stall.acquireUninterruptibly();
        throw new IllegalStateException(new SocketTimeoutException());
      }
    };
    try {
      for (int i = 0; i < 3; i++) { // Two requests stall in their scans, and the third waits for them.
        Thread request = new Thread(new FutureTask<>(provider::getApplications));
        requests.add(request);
        request.start();
        while (request.isAlive() && !isParkedIn(request, i < 2 ? "FakeSqlCache" : "ScanLimiter")) {
          Thread.sleep(1);
        }
        assertTrue(request.isAlive());
      }
      checkView("{a=[up], b=[up]}"); // This read needs the pool's only connection.
    } finally {
      stall.release(requests.size());
      for (Thread request : requests) {
        request.join();
      }
    }
  }

  static boolean isParkedIn(Thread thread, String className) {
    String stack = Arrays.toString(thread.getStackTrace());
    return stack.contains("LockSupport.park") && stack.contains("Semaphore") && stack.contains(className);
  }

  @Test
  void readsTheKeysOfPolledAccountsOnce() {
    sql.execute("UPDATE fairlead_fence SET tracked_epoch = 0");
    sql.execute("UPDATE clusters SET application = NULL");
    checkApplications("[shop=2]", "shop=2");
    sql.onQuery = query -> assertFalse(query.startsWith("SELECT id, application"), query);
    checkApplications("[shop=2]");
  }

  @Test
  void staysActiveWhileThePoolIsBusy() {
    sql.onQuery = query -> {
      throw new IllegalStateException("timeout");
    };
    interceptor.check();
    sql.onQuery = query -> {};
    checkView("{a=[up], b=[up]}");
  }

  @Test
  void sharesNoServerGroupsWithAPostProcessor() {
    try (ReadInterceptor other = createInterceptor()) {
      other.wrap(utils);
      other.wrap(Proxies.wrap(ServerGroupViewModelPostProcessor.class, (method, arguments) -> null));
      provider = (FakeProvider) other.wrap(new FakeProvider());
      other.start(sql::database, () -> agentAccounts::contains, account -> true, Duration.ofDays(1));
      checkView("{a=[up], b=[up]}", "a", "b");
      checkView("{a=[up], b=[up]}", "a", "b");
    }
  }

  @Test
  void leavesUnknownQueriesToClouddriver() {
    provider.search("*sh?p*");
    provider.getAll();
    assertEquals(List.of("filterIdentifiers clusters", "getIdentifiers pod"), clouddriverReads);
  }

  @Test
  void fallsBackAndKeepsNothingWhenAQueryFails() {
    sql.putRow(podId("a"), null, "down");
    sql.updateRevision("a", WEB_SLOT);
    sql.execute("ALTER TABLE pod RENAME COLUMN body TO hidden");
    assertEquals(Map.of(), provider.getClusterDetails("shop"));
    interceptor.check();
    assertEquals(ReadInterceptor.ReadPath.FAILING, path);
    nowMillis += Duration.ofSeconds(61).toMillis();
    interceptor.check();
    assertEquals(ReadInterceptor.ReadPath.FAILING, path, "only a success clears a failure");
    sql.execute("ALTER TABLE pod RENAME COLUMN hidden TO body");
    checkView("{a=[down], b=[up]}", "a");
    nowMillis += Duration.ofMinutes(2).toMillis();
    interceptor.check();
    assertEquals(ReadInterceptor.ReadPath.FAST, path);
  }

  @Test
  void retriesBeforeFallingBackWhileThePoolIsBusy() {
    RuntimeException timeout = new IllegalStateException(new SQLTransientConnectionException());
    sql.onQuery = query -> {
      throw timeout;
    };
    checkView("{}");
    interceptor.check();
    assertEquals(ReadInterceptor.ReadPath.FAILING, path);

    clouddriverReads.clear();
    sql.onQuery = query -> {
      sql.onQuery = next -> {};
      throw timeout;
    };
    checkView("{a=[up], b=[up]}");
    assertEquals(List.of(), clouddriverReads);
  }

  @Test
  void keepsNothingWhileARestoreHasEmptiedOrDroppedATable() {
    sql.putRow(podId("a"), null, "down");
    sql.updateRevision("a", WEB_SLOT);
    sql.execute("ALTER TABLE pod RENAME TO hidden");
    interceptor.check();
    assertNull(provider.getClusterDetails("shop").get("a"));
    sql.execute("ALTER TABLE hidden RENAME TO pod");
    checkView("{a=[down], b=[up]}", "a");
  }

  @Test
  void fallsBackWhileRevisionsAreUnreadable() {
    sql.execute("ALTER TABLE fairlead_cache_revision RENAME TO hidden");
    interceptor.check();
    assertEquals(ReadInterceptor.ReadPath.UNAVAILABLE, path);
    checkView("{}");
    sql.execute("ALTER TABLE hidden RENAME TO fairlead_cache_revision");
    interceptor.check();
    checkView("{a=[up], b=[up]}");
  }

  @Test
  void reportsAReleaseWithoutTheExpectedBeans() {
    try (ReadInterceptor other = createInterceptor()) {
      provider = (FakeProvider) other.wrap(new FakeProvider());
      other.start(sql::database, () -> agentAccounts::contains, account -> true, Duration.ofDays(1));
      assertEquals(ReadInterceptor.ReadPath.UNSUPPORTED, path);
      checkView("{}");
    }
  }

  @Test
  void skipsATableUntilItExists() {
    assertNull(utils.cache.get("job", "id"));
    assertEquals(List.of(), utils.cache.filterIdentifiers("job", "*"));
    assertEquals(List.of(), clouddriverReads);
    sql.createTables("job");
    utils.cache.filterIdentifiers("job", "*");
    assertEquals(List.of("filterIdentifiers job"), clouddriverReads);
  }
}
