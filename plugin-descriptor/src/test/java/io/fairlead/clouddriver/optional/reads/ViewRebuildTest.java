package io.fairlead.clouddriver.optional.reads;

import static org.junit.jupiter.api.Assertions.assertEquals;

import com.netflix.spinnaker.cats.cache.CacheData;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Counts the rows that fast reads read, and the models that they build, after a change in a shared namespace. */
class ViewRebuildTest {
  static final String WITH_PODS = "getApplicationLoadBalancers", WITHOUT_PODS = "getServerGroupManagersByApplication";
  static final String BODIES = "SELECT body FROM pod", HASHES = "SELECT id, body_hash FROM pod";
  static final int WORKLOADS = 30, PODS = 9;

  final List<String> built = new ArrayList<>();
  FakeSqlCache sql;
  FastReads reads;

  @BeforeEach
  void start() throws SQLException {
    sql = new FakeSqlCache();
    sql.createTables("applications");
    sql.createTables("service");
    sql.execute("CREATE INDEX ON pod (id)");
    sql.execute("INSERT INTO fairlead_fence VALUES ('a', 1, 1)");
    for (int i = 0; i < WORKLOADS; i++) {
      addWorkload("shop", "shop" + i, PODS);
    }
    addWorkload("bank", "bank", PODS);

    reads = createReads();
    read(reads, WITH_PODS, "shop");
    read(reads, WITHOUT_PODS, "shop");
    read(reads, WITH_PODS, "bank");
  }

  @AfterEach
  void stop() throws SQLException {
    sql.close();
  }

  FastReads createReads() {
    return new FastReads(sql.database(), () -> account -> true, () -> 0, (type, glob) -> List.of());
  }

  static String id(String type, String name) {
    return "kubernetes.v2:infrastructure:" + type + ":a:web:" + name;
  }

  static String applicationId(String name) {
    return "kubernetes.v2:logical:applications:" + name;
  }

  void addWorkload(String application, String name, int pods) {
    sql.putRow(applicationId(application), null, "");
    sql.putRow(id("service", name), null, name);
    link(applicationId(application), id("service", name));
    for (int i = 0; i < pods; i++) {
      String pod = name + "-" + i;
      putPod(pod, "up");
      link(id("service", name), id("pod", pod));
    }
  }

  void putPod(String name, String state) {
    sql.putRow(id("pod", name), null, state);
    sql.updateRevision("a", FastReadsTest.WEB_SLOT);
  }

  void link(String from, String to) {
    write("INSERT INTO " + from.split(":")[2] + "_rel VALUES (?, ?, ?)", from, to.split(":")[2], to);
  }

  void write(String statement, Object... arguments) {
    sql.execute(statement, arguments);
    sql.updateRevision("a", FastReadsTest.WEB_SLOT);
  }

  @SuppressWarnings("unchecked")
  static Collection<CacheData> related(FastReads from, CacheData row, String type) {
    Collection<String> ids = Objects.requireNonNullElse(row.getRelationships().get(type), List.of());
    return (Collection<CacheData>) from.callCache("getAll", new Object[] {type, ids}, null);
  }

  /** Runs a fake provider, which builds a model for each Service of an application. */
  Object read(FastReads from, String view, String application) {
    return from.callProvider(view, List.of(application), () -> {
      Object row = from.callCache("get", new Object[] {"applications", applicationId(application)}, null);
      Set<Object> models = new HashSet<>();
      for (CacheData service : related(from, (CacheData) row, "service")) {
        built.add((String) service.getAttributes().get("state"));
        Map<String, Object> states = new HashMap<>();
        related(from, service, view.equals(WITH_PODS) ? "pod" : "replicaSet")
            .forEach(member -> states.put(member.getId(), member.getAttributes()));
        models.add(List.of(service.getId(), states));
      }
      return models;
    });
  }

  /** Compares a view with one that reuses nothing, and leaves the view's queries in sql.queries. */
  void checkRebuilt(String view, String application, String... workloads) {
    Object want = read(createReads(), view, application);
    built.clear();
    sql.queries.clear();
    assertEquals(want, read(reads, view, application));
    assertEquals(List.of(workloads), built);
  }

  @Test
  void rebuildsOnlyTheWorkloadOfAChangedPod() {
    putPod("shop3-0", "down");
    checkRebuilt(WITH_PODS, "shop", "shop3");
    assertEquals(PODS, sql.countIds(BODIES));
    assertEquals(0, sql.countIds(HASHES + " WHERE id IN"), "a scan finds all hashes");

    checkRebuilt(WITH_PODS, "shop");
    assertEquals(0, sql.countIds(BODIES));
    assertEquals(0, sql.countIds(HASHES));
  }

  @Test
  void keepsOtherApplicationsInTheNamespace() {
    putPod("shop3-0", "down");
    checkRebuilt(WITH_PODS, "bank");
    assertEquals(0, sql.countIds(BODIES));
    assertEquals(PODS, sql.countIds(HASHES));
  }

  @Test
  void looksUpHashesThatAreSpreadAmongOtherRows() {
    for (int i = 0; i < 3 * WORKLOADS * PODS; i++) {
      putPod("shop2-other" + i, "up");
    }
    putPod("shop3-0", "down");
    checkRebuilt(WITH_PODS, "shop", "shop3");
    assertEquals(WORKLOADS * PODS, sql.countIds(HASHES + " WHERE id IN"));
  }

  @Test
  void rebuildsOnlyChangedWorkloadsAfterAnAttach() {
    sql.putRow(id("pod", "shop3-0"), null, "written without a revision");
    sql.execute("UPDATE fairlead_fence SET epoch = 3, tracked_epoch = 3");
    checkRebuilt(WITH_PODS, "shop", "shop3");
  }

  @Test
  void keepsViewsThatReadNoPod() {
    putPod("new", "up");
    link(id("service", "shop3"), id("pod", "new"));
    checkRebuilt(WITHOUT_PODS, "shop");
    assertEquals(0, sql.countIds(BODIES));
    assertEquals(0, sql.countIds(HASHES));
  }

  @Test
  void followsLinksToOtherApplications() {
    link(id("service", "bank"), id("pod", "shop3-0"));
    checkRebuilt(WITH_PODS, "bank", "bank");
    checkRebuilt(WITH_PODS, "shop");

    putPod("shop3-0", "down");
    checkRebuilt(WITH_PODS, "bank", "bank");

    write("DELETE FROM service_rel WHERE id = ?", id("service", "bank"));
    checkRebuilt(WITH_PODS, "bank", "bank");

    link(id("service", "bank"), id("pod", "bank-0"));
    checkRebuilt(WITH_PODS, "bank", "bank");
  }

  @Test
  void addsAndRemovesWorkloadsWithoutRebuildingOthers() {
    addWorkload("shop", "new", 1);
    write("DELETE FROM applications_rel WHERE rel_id = ?", id("service", "shop3"));
    checkRebuilt(WITH_PODS, "shop", "new");
  }

  @Test
  void rebuildsAWorkloadUntilItsMissingRowReturns() {
    write("DELETE FROM pod WHERE id = ?", id("pod", "shop3-0"));
    checkRebuilt(WITH_PODS, "shop", "shop3");

    sql.putRow(id("pod", "shop3-0"), null, "restored");
    checkRebuilt(WITH_PODS, "shop", "shop3");
    checkRebuilt(WITH_PODS, "shop");
  }

  @Test
  void followsAReplicaOrRestoreToOlderRows() {
    sql.execute("CREATE TABLE older AS SELECT * FROM fairlead_cache_revision");
    putPod("shop3-0", "down");
    checkRebuilt(WITH_PODS, "shop", "shop3");

    sql.putRow(id("pod", "shop3-0"), null, "up");
    sql.execute("MERGE INTO fairlead_cache_revision KEY (slot, account) SELECT * FROM older");
    checkRebuilt(WITH_PODS, "shop", "shop3");
  }

  @Test
  void seesTheRepairOfADamagedBody() {
    putPod("bank-0", "down");
    sql.execute("UPDATE pod SET body = REPLACE(body, 'down', 'damaged')");
    checkRebuilt(WITH_PODS, "bank", "bank");

    putPod("bank-0", "down");
    checkRebuilt(WITH_PODS, "bank", "bank");
  }

  @Test
  void trustsNoHashOfAnotherFormat() {
    for (String hash : new String[] {null, "", "z".repeat(64), "0".repeat(64)}) {
      write("UPDATE pod SET body_hash = ?", hash);
      checkRebuilt(WITH_PODS, "bank", "bank");
    }
  }

  @Test
  void seesAWriteThatCommitsBeforeAnyQueryOfAComparison() {
    putPod("shop3-0", "first");
    checkRebuilt(WITH_PODS, "shop", "shop3");

    for (int position = sql.queries.size(); position > 0; position--) {
      String state = "state" + position;
      int writeAt = sql.queries.size() + position;
      putPod("shop3-0", state);
      sql.onQuery = query -> {
        if (sql.queries.size() == writeAt) {
          putPod("shop4-0", state);
        }
      };
      read(reads, WITH_PODS, "shop");
      assertEquals(read(createReads(), WITH_PODS, "shop"), read(reads, WITH_PODS, "shop"), state);
    }
  }

  @Test
  void readsLargeWorkloadsOneAtATime() {
    addWorkload("large", "first", 1_300);
    addWorkload("large", "second", 1_300);
    sql.queries.clear();
    built.clear();
    sql.onQuery = query -> {
      if (sql.countIds(BODIES) > 1_300) {
        assertEquals(List.of("first", "second"), built);
      }
    };
    read(reads, WITH_PODS, "large");
    assertEquals(2_600, sql.countIds(BODIES));
  }
}
