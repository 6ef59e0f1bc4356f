package io.fairlead.clouddriver.core.accounts;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import com.netflix.spinnaker.credentials.Credentials;
import io.fairlead.clouddriver.core.accounts.BuiltInReporter.Owner;
import io.fairlead.clouddriver.core.client.BridgeClient;
import io.fairlead.clouddriver.core.client.FakeBridge;
import java.nio.file.Files;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;

class StoredAccountsTest extends StoredAccountsFixture {
  @Test
  void keepsStoredAccountsForTentativeAccounts() throws Exception {
    delegate.create(new FakeAccount("prod"));
    delegate.create(new FakeAccount("Stage"));
    accounts.applyAccountList(BridgeClient.JSON.readTree(FakeBridge.tentativeList("free", "prod", "stage")));
    assertEquals("Stage prod", listedNames());
    assertEquals("Stage prod free", namesLoadedDuring(() -> {}));
  }

  @Test
  void reportsBuiltInAccountsAndLoadedTentativeAccounts() throws Exception {
    delegate.create(new FakeAccount("prod", "a secret"));
    Credentials aws = new Credentials() {
      @Override
      public String getName() {
        return "cloud";
      }

      @Override
      public String getType() {
        return "aws";
      }
    };
    sendListAndAwait(FakeBridge.tentativeList("cloud", "free", "prod", "waiting"), () -> accounts.problem() == null);
    BuiltInReporter reporter = new BuiltInReporter(new BridgeClient(bridge.settings()), accounts,
        name -> Set.of("cloud", "free", "prod").contains(name) ? Owner.OWNER_AGENT : Owner.OWNER_UNSPECIFIED,
        List::of, () -> List.of(aws), Map::of, new PollTracker(List::of));
    reporter.poll();
    assertEquals(0, bridge.builtInReports.size(), "reported before Clouddriver loaded its accounts");
    assertEquals("prod free waiting", namesLoadedDuring(() -> {}));
    reporter.poll();
    JsonNode report = bridge.builtInReports.remove();
    assertEquals("[{'name':'cloud','provider':'aws'},{'name':'prod','provider':'kubernetes','owner':'OWNER_AGENT'}] ['free']",
        (report.get("accounts") + " " + report.get("loaded")).replace('"', '\''));
  }

  @Test
  void renewsReportUntilOwnerChangesOrReportIsLost() throws Exception {
    delegate.create(new FakeAccount("prod"));
    sendListAndAwait(FakeBridge.list(true), () -> accounts.problem() == null);
    namesLoadedDuring(() -> {});
    List<Boolean> renewals = new CopyOnWriteArrayList<>(List.of(true, false));
    bridge.handle("RenewBuiltInReport", request -> "{\"renewed\":" + renewals.remove(0) + "}");
    Map<String, Owner> owners = new TreeMap<>(Map.of("prod", Owner.OWNER_BUILT_IN));
    BuiltInReporter reporter = new BuiltInReporter(new BridgeClient(bridge.settings()), accounts, owners::get, List::of,
        List::of, Map::of, new PollTracker(List::of));

    reporter.poll();
    reporter.poll();
    owners.put("prod", Owner.OWNER_AGENT);
    reporter.poll();
    reporter.poll();
    assertEquals(List.of("OWNER_BUILT_IN", "OWNER_AGENT", "OWNER_AGENT"),
        bridge.builtInReports.stream().map(r -> r.findPath("owner").asText()).collect(Collectors.toList()));
  }

  @Test
  void keepsAccountThatChangesSourceDuringLoad() throws Exception {
    delegate.create(new FakeAccount("take-a"));
    delegate.create(new FakeAccount("take-b"));
    JsonNode both = BridgeClient.JSON.readTree(FakeBridge.list(true, "take-a", "take-b"));
    JsonNode one = BridgeClient.JSON.readTree(FakeBridge.list(true, "take-b"));
    accounts.applyAccountList(both);
    assertEquals("take-a take-b", namesLoadedDuring(() -> accounts.applyAccountList(one)));
    assertEquals("take-a take-b", namesLoadedDuring(() -> accounts.applyAccountList(both)));
    assertEquals("take-a take-b", namesLoadedDuring(() -> {}));
  }

  @Test
  void usesKubeconfigRestoredDuringList() throws Exception {
    delegate.create(new FakeAccount("take-a", "fairlead-sealed:take-a"));
    accounts.applyAccountList(BridgeClient.JSON.readTree(FakeBridge.list(true, "take-a")));
    delegate.afterList = () -> {
      delegate.rows.put("take-a", new FakeAccount("take-a", "apiVersion: v1"));
      accounts.applyAccountList(BridgeClient.JSON.readTree(FakeBridge.list(true)));
      return null;
    };
    assertEquals("take-a", listedNames());
  }

  @Test
  void skipsAccountsWithSealedKubeconfig() throws InterruptedException {
    sendListAndAwait(FakeBridge.listWithCapture(CAPTURE, "take-a"), () -> accounts.contains("take-a"));
    delegate.create(new FakeAccount("take-a", "fairlead-sealed:take-a"));
    delegate.create(new FakeAccount("take-b", "fairlead-sealed:take-b"));
    delegate.create(new FakeAccount("take-c", "apiVersion: v1"));
    assertEquals("take-c", listedNames());
  }

  @Test
  void keepsReservedAccountsWhileBridgeStarts() throws InterruptedException {
    delegate.create(new FakeAccount("take-failed"));
    sendListAndAwait(FakeBridge.listWithCapture(CAPTURE.replace("]}", "],\"names\":[\"take-failed\"]}")),
        () -> accounts.capture().isReserved("take-failed"));
    sendListAndAwait(FakeBridge.list(true, "other"), () -> accounts.contains("other"));
    assertEquals("", listedNames());
    sendListAndAwait(FakeBridge.listWithCapture(CAPTURE, "other"), () -> !accounts.capture().isReserved("take-failed"));
    assertEquals("take-failed", listedNames());
  }

  @Test
  void savesStateFromInterruptedThread() throws Exception {
    Thread.currentThread().interrupt();
    accounts.addPending("take-a");
    assertTrue(Thread.interrupted());
    assertTrue(Files.readString(dir.resolve("state/accounts.json")).contains("take-a"));
  }

  @Test
  void doesNotSaveStateAfterShutdown() throws Exception {
    accounts.addPending("take-a");
    accounts.destroy();
    accounts.addPending("take-b");
    assertFalse(Files.readString(dir.resolve("state/accounts.json")).contains("take-b"));
  }

  @Test
  void globsMatchWholeNames() throws Exception {
    Capture capture = new Capture(BridgeClient.JSON.readTree("{\"stored\":[\"a*c\",\"x.y\"],\"except\":[\"abbc\"]}"));
    assertTrue(capture.matchesStored("ac") && capture.matchesStored("a\\Ec") && capture.matchesStored("x.y"));
    assertFalse(capture.matchesStored("abbc") || capture.matchesStored("bac") || capture.matchesStored("x-y")
        || capture.matchesStored("") || capture.matchesConfigured("ac"));
  }
}
