package io.fairlead.clouddriver.core.accounts;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.databind.JsonNode;
import com.netflix.spinnaker.credentials.Credentials;
import com.netflix.spinnaker.credentials.MapBackedCredentialsRepository;
import com.netflix.spinnaker.credentials.definition.AbstractCredentialsLoader;
import com.netflix.spinnaker.credentials.definition.CredentialsDefinition;
import io.fairlead.clouddriver.core.accounts.BuiltInReporter.Owner;
import io.fairlead.clouddriver.core.base.Settings;
import io.fairlead.clouddriver.core.client.BridgeClient;
import io.fairlead.clouddriver.core.client.FakeBridge;
import io.fairlead.clouddriver.optional.scans.CredentialResolver;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

public class AccountStorageProxyTest {
  /** Mirrors Clouddriver's repository interface. FakeRepository also reproduces its failure modes. */
  public interface Repository {
    List<? extends CredentialsDefinition> listByType(String type);

    List<? extends CredentialsDefinition> listByType(String type, int limit, String from);

    CredentialsDefinition getByName(String name);

    void create(CredentialsDefinition definition);

    void delete(String name);
  }

  public static final class FakeAccount implements CredentialsDefinition {
    public final String name;
    @JsonInclude(JsonInclude.Include.NON_NULL)
    public final String kubeconfigContents;
    @JsonInclude(JsonInclude.Include.NON_NULL)
    public String kubeconfigFile;
    @JsonInclude(JsonInclude.Include.NON_NULL)
    public Boolean serviceAccount;

    public FakeAccount(String name) {
      this(name, null);
    }

    public FakeAccount(String name, String kubeconfigContents) {
      this.name = name;
      this.kubeconfigContents = kubeconfigContents;
    }

    @Override
    public String getName() {
      return name;
    }
  }

  static final class FakeRepository implements Repository {
    final TreeMap<String, CredentialsDefinition> rows = new TreeMap<>();
    Runnable beforeCreate = () -> {};
    /** Runs after the rows have been read and before they are returned. */
    Callable<Void> afterList = () -> null;

    @Override
    public List<CredentialsDefinition> listByType(String type) {
      List<CredentialsDefinition> found = List.copyOf(rows.values());
      try {
        afterList.call();
      } catch (Exception e) {
        throw new IllegalStateException(e);
      }
      return found;
    }

    @Override
    public List<CredentialsDefinition> listByType(String type, int limit, String from) {
      return List.copyOf(rows.values());
    }

    @Override
    public CredentialsDefinition getByName(String name) {
      if (name.equals("take-lost")) {
        throw new IllegalStateException("the vault is sealed");
      }
      return rows.get(name);
    }

    @Override
    public void create(CredentialsDefinition definition) {
      beforeCreate.run();
      if (rows.putIfAbsent(definition.getName(), definition) != null) {
        throw new IllegalStateException("it is there");
      }
    }

    @Override
    public void delete(String name) {
      if (rows.remove(name) == null) {
        throw new IllegalArgumentException("no such account");
      }
    }
  }

  static final String CAPTURE = "{\"stored\":[\"take-*\"],\"except\":[\"take-not\"]}";

  @TempDir Path dir;
  FakeBridge bridge;
  AccountWatcher accounts;
  AccountStorageProxy storage;
  final FakeRepository delegate = new FakeRepository();
  Repository repository;
  final Set<String> loaded = new HashSet<>();
  final List<CredentialsDefinition> otherAccounts = new CopyOnWriteArrayList<>();
  final Map<String, String> environment = new HashMap<>();

  @BeforeEach
  void start() throws IOException {
    bridge = new FakeBridge(dir);
    open();
  }

  void open() {
    Settings settings = bridge.settings();
    BridgeClient client = new BridgeClient(settings);
    accounts = new AccountWatcher(client, settings);
    storage = new AccountStorageProxy(client, accounts, FakeAccount.class, loaded::contains, () -> otherAccounts,
        new CredentialResolver(file -> file, dir.resolve("pod"), environment::get),
        Duration.ofMillis(100));
    repository = (Repository) storage.wrap(delegate);
  }

  @AfterEach
  void stop() {
    storage.destroy();
    accounts.destroy();
    bridge.close();
  }

  void sendListAndAwait(String list, BooleanSupplier condition) throws InterruptedException {
    bridge.accountLists.add(list);
    AccountSourceTest.eventually(condition);
  }

  String listedNames() {
    return repository.listByType("kubernetes").stream().map(CredentialsDefinition::getName)
        .collect(Collectors.joining(" "));
  }

  /**
   * Returns the names that a load finds: stored accounts, then agent accounts. Runs an action between the two reads.
   */
  String namesLoadedDuring(Runnable between) {
    List<CredentialsDefinition> found = new ArrayList<>();
    new SerialLoader<>(new AbstractCredentialsLoader<>(new MapBackedCredentialsRepository<>("kubernetes", null)) {
      @Override
      public void load() {
        found.addAll(repository.listByType("kubernetes"));
        between.run();
        found.addAll(new AccountSource(accounts, AccountSourceTest.FakeAccount.class, List::of)
            .getCredentialsDefinitions());
      }
    }, accounts).load();
    return found.stream().map(CredentialsDefinition::getName).collect(Collectors.joining(" "));
  }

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
        List::of, () -> List.of(aws));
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
    BuiltInReporter reporter =
        new BuiltInReporter(new BridgeClient(bridge.settings()), accounts, owners::get, List::of, List::of);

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
  void hidesOnlyNewMatchingAccountsFromLoader() throws InterruptedException {
    loaded.add("take-former");
    sendListAndAwait(FakeBridge.listWithCapture(CAPTURE), () -> accounts.capture().matchesStored("take-x"));
    for (String name : List.of("other", "take-former", "take-new", "take-not")) {
      repository.create(new FakeAccount(name));
    }
    assertEquals("other take-former take-not", listedNames());
    assertEquals("take-former", bridge.notices.poll());
    assertEquals("take-new fresh", bridge.notices.poll());
    assertEquals(0, bridge.notices.size());
    assertEquals(4, repository.listByType("kubernetes", 100, null).size(), "people see all");
    assertEquals(4, repository.listByType("docker").size());
    sendListAndAwait(FakeBridge.listWithCapture(CAPTURE, "take-former"), () -> accounts.contains("take-former"));
    assertEquals("other take-not", listedNames());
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
  void keepsClaimedAccountsWhileBridgeStarts() throws InterruptedException {
    delegate.create(new FakeAccount("take-failed"));
    sendListAndAwait(FakeBridge.listWithCapture(CAPTURE.replace("]}", "],\"names\":[\"take-failed\"]}")),
        () -> accounts.capture().isClaimed("take-failed"));
    sendListAndAwait(FakeBridge.list(true, "other"), () -> accounts.contains("other"));
    assertEquals("", listedNames());
    sendListAndAwait(FakeBridge.listWithCapture(CAPTURE, "other"), () -> !accounts.capture().isClaimed("take-failed"));
    assertEquals("take-failed", listedNames());
  }

  @Test
  void loadsAccountThatBridgeRejects() throws InterruptedException {
    sendListAndAwait(FakeBridge.listWithCapture(CAPTURE), () -> accounts.capture().matchesStored("take-x"));
    bridge.noticeResponse = "{\"reason\":\"kubeconfigFile\"}";
    repository.create(new FakeAccount("take-a"));
    assertEquals("take-a", listedNames());
  }

  @Test
  void doesNotNotifyBridgeBeforeAccountIsStored() throws InterruptedException {
    sendListAndAwait(FakeBridge.listWithCapture(CAPTURE), () -> accounts.capture().matchesStored("take-x"));
    delegate.beforeCreate = () -> {
      String taken = bridge.noticeResponse;
      bridge.noticeResponse = "{}"; // The bridge's response for an account that it cannot find.
      storage.reconcilePending();
      bridge.noticeResponse = taken;
    };
    repository.create(new FakeAccount("take-a"));
    assertEquals("", listedNames());
    assertEquals(List.of("take-a fresh"), List.copyOf(bridge.notices));
  }

  @Test
  void failedWriteDoesNotChangePendingAccounts() throws InterruptedException {
    sendListAndAwait(FakeBridge.listWithCapture(CAPTURE), () -> accounts.capture().matchesStored("take-x"));
    repository.create(new FakeAccount("take-a"));
    assertThrows(IllegalStateException.class, () -> repository.create(new FakeAccount("take-a")));
    assertEquals("", listedNames(), "the first one still is");
    assertThrows(IllegalArgumentException.class, () -> repository.delete("take-b"));
    bridge.notices.clear();
    repository.delete("take-a");
    assertEquals("take-a", bridge.notices.poll());
    assertTrue(accounts.pendingAccounts().isEmpty());
  }

  @Test
  void keepsPendingAccountAcrossOutageAndRestart() throws Exception {
    sendListAndAwait(FakeBridge.listWithCapture(CAPTURE, "take-old"), () -> accounts.capture().matchesStored("take-x"));
    bridge.stop();
    repository.create(new FakeAccount("take-new"));
    repository.create(new FakeAccount("take-old"));
    assertEquals("", listedNames());
    storage.destroy();
    accounts.destroy();
    open();
    repository.create(new FakeAccount("take-other"));
    assertEquals("", listedNames());
    bridge.accountLists.clear();
    bridge.start();
    // Streams from before the restart also consume lists, so keep sending.
    AccountSourceTest.eventually(() -> bridge.accountLists.add(FakeBridge.listWithCapture(CAPTURE, "take-old"))
        && accounts.problem() == null);
    storage.afterSingletonsInstantiated();
    assertEquals("take-new fresh", bridge.notices.poll(15, TimeUnit.SECONDS));
    assertEquals("take-other fresh", bridge.notices.poll(15, TimeUnit.SECONDS));
    sendListAndAwait(FakeBridge.listWithCapture(CAPTURE.replace("]}", "],\"names\":[\"take-new\",\"take-other\"]}"),
        "take-old"), () -> accounts.pendingAccounts().isEmpty());
    assertEquals("", listedNames());
    sendListAndAwait(FakeBridge.listWithCapture(CAPTURE), () -> !accounts.contains("take-old"));
    assertEquals("take-new take-old take-other", listedNames(), "given back");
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
  void reportsAccountsOfOtherSourcesOnChange() throws Exception {
    otherAccounts.add(new FakeAccount("own-a"));
    otherAccounts.add(new FakeAccount("foreign"));
    boolean[] failed = {false};
    otherAccounts.add(() -> {
      if (!failed[0]) {
        failed[0] = true;
        throw new OutOfMemoryError("for a moment");
      }
      return "other";
    });
    sendListAndAwait(FakeBridge.listWithCapture("{\"configured\":[\"own-*\"]}"),
        () -> accounts.capture().wantsReport());
    storage.afterSingletonsInstantiated();
    assertEquals("{\"accounts\":[{\"name\":\"own-a\"}]}", bridge.reports.poll(15, TimeUnit.SECONDS).toString());
    otherAccounts.clear();
    assertEquals("{\"accounts\":[]}", bridge.reports.poll(15, TimeUnit.SECONDS).toString());
    assertFalse(accounts.capture().matchesStored("own-a"));
  }

  JsonNode awaitReport() throws InterruptedException {
    JsonNode report = bridge.reports.poll(15, TimeUnit.SECONDS);
    assertNotNull(report, "nothing is reported");
    return report;
  }

  @Test
  void reportsKubeconfigFilesAndReferencedFiles() throws Exception {
    Files.createDirectories(dir.resolve("pod"));
    Files.writeString(dir.resolve("pod/token"), "of the pod");
    Files.writeString(dir.resolve("kubeconfig"), "of a file");
    Files.writeString(dir.resolve("ca.pem"), "an authority");
    environment.putAll(Map.of("KUBERNETES_SERVICE_HOST", "fd00::1", "KUBERNETES_SERVICE_PORT", "443"));
    FakeAccount file = new FakeAccount("own-file");
    file.kubeconfigFile = dir.resolve("kubeconfig").toString();
    FakeAccount gone = new FakeAccount("own-gone");
    gone.kubeconfigFile = "/nonexistent/kubeconfig";
    FakeAccount pod = new FakeAccount("own-pod");
    pod.serviceAccount = true;
    otherAccounts.addAll(List.of(file, gone, pod, new FakeAccount("own-inline", "apiVersion: v1")));
    bridge.reportResponses.add(
        "{\"missing\":[{\"account\":\"own-file\",\"paths\":[\"ca.pem\"]},{\"account\":\"own-pod\",\"paths\":[\"token\"]}]}");
    storage.afterSingletonsInstantiated();
    sendListAndAwait(FakeBridge.listWithCapture("{\"configured\":[\"own-*\"],\"survey\":\"7\"}"),
        () -> accounts.capture().wantsReport());
    assertEquals(3, awaitReport().path("credentials").size(), "the fourth one has its kubeconfig");
    JsonNode report = awaitReport();
    assertEquals(7, report.path("survey").asInt());
    JsonNode credentials = report.path("credentials");
    assertEquals("of a file", new String(credentials.get(0).path("kubeconfig").binaryValue()));
    assertEquals("an authority", new String(credentials.get(0).path("files").path("ca.pem").binaryValue()));
    assertTrue(credentials.get(1).path("problem").asText().contains("/nonexistent/kubeconfig"));
    assertTrue(new String(credentials.get(2).path("kubeconfig").binaryValue()).contains("https://[fd00::1]:443"));
    assertEquals("of the pod", new String(credentials.get(2).path("files").path("token").binaryValue()));
  }

  @Test
  void reportsSecretsAndRejectsFileReferences() throws Exception {
    delegate.create(new FakeAccount("take-a", "tokenFile: /etc/passwd"));
    bridge.reportResponses.add("{\"missing\":[{\"account\":\"take-a\",\"paths\":[\"/etc/passwd\"]}]}");
    storage.afterSingletonsInstantiated();
    sendListAndAwait(
        FakeBridge.listWithCapture("{\"stored\":[\"*\"],\"referring\":[\"take-a\",\"take-gone\",\"take-lost\"]}"),
        () -> accounts.capture().wantsReport());
    JsonNode credentials = awaitReport().path("credentials");
    assertEquals("tokenFile: /etc/passwd", new String(credentials.get(0).path("kubeconfig").binaryValue()));
    assertEquals("the account is no longer stored", credentials.get(1).path("problem").asText());
    assertEquals("the vault is sealed", credentials.get(2).path("problem").asText());
    JsonNode rejected = awaitReport().path("credentials").get(0);
    assertTrue(rejected.path("problem").asText().contains("must not reference files") && !rejected.has("kubeconfig"),
        rejected.toString());
  }

  @Test
  void globsMatchWholeNames() throws Exception {
    Capture capture = new Capture(BridgeClient.JSON.readTree("{\"stored\":[\"a*c\",\"x.y\"],\"except\":[\"abbc\"]}"));
    assertTrue(capture.matchesStored("ac") && capture.matchesStored("a\\Ec") && capture.matchesStored("x.y"));
    assertFalse(capture.matchesStored("abbc") || capture.matchesStored("bac") || capture.matchesStored("x-y")
        || capture.matchesStored("") || capture.matchesConfigured("ac"));
  }
}
