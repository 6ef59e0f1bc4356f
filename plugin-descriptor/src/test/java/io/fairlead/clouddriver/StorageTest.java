package io.fairlead.clouddriver;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.databind.JsonNode;
import com.netflix.spinnaker.credentials.MapBackedCredentialsRepository;
import com.netflix.spinnaker.credentials.definition.AbstractCredentialsLoader;
import com.netflix.spinnaker.credentials.definition.CredentialsDefinition;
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

class StorageTest {
  /** As Clouddriver's, with its ways of failing. */
  public interface Repository {
    List<? extends CredentialsDefinition> listByType(String type);

    List<? extends CredentialsDefinition> listByType(String type, int limit, String from);

    CredentialsDefinition getByName(String name);

    void create(CredentialsDefinition definition);

    void delete(String name);
  }

  public static final class Managed implements CredentialsDefinition {
    public final String name;
    @JsonInclude(JsonInclude.Include.NON_NULL)
    public final String kubeconfigContents;
    @JsonInclude(JsonInclude.Include.NON_NULL)
    public String kubeconfigFile;
    @JsonInclude(JsonInclude.Include.NON_NULL)
    public Boolean serviceAccount;

    Managed(String name) {
      this(name, null);
    }

    Managed(String name, String kubeconfigContents) {
      this.name = name;
      this.kubeconfigContents = kubeconfigContents;
    }

    @Override
    public String getName() {
      return name;
    }
  }

  static final class Rows implements Repository {
    final TreeMap<String, CredentialsDefinition> rows = new TreeMap<>();
    Runnable before = () -> {};
    /** Happens once the rows have been read, and before the caller has them. */
    Callable<Void> read = () -> null;

    @Override
    public List<CredentialsDefinition> listByType(String type) {
      List<CredentialsDefinition> found = List.copyOf(rows.values());
      try {
        read.call();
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
      before.run();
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

  static final String TAKE = "{\"stored\":[\"take-*\"],\"except\":[\"take-not\"]}";

  @TempDir Path dir;
  FakeBridge bridge;
  Accounts accounts;
  Storage storage;
  final Rows rows = new Rows();
  Repository repository;
  final Set<String> served = new HashSet<>();
  final List<CredentialsDefinition> others = new CopyOnWriteArrayList<>();
  final Map<String, String> environment = new HashMap<>();

  @BeforeEach
  void start() throws IOException {
    bridge = new FakeBridge(dir);
    open();
  }

  void open() {
    Settings settings = bridge.settings();
    Bridge client = new Bridge(settings);
    accounts = new Accounts(client, settings);
    storage = new Storage(client, accounts, Managed.class, served::contains, () -> others,
        new References(file -> file, dir.resolve("pod"), environment::get),
        Duration.ofMillis(100));
    repository = (Repository) storage.guard(rows);
  }

  @AfterEach
  void stop() {
    storage.destroy();
    accounts.destroy();
    bridge.close();
  }

  void hears(String list, BooleanSupplier then) throws InterruptedException {
    bridge.lists.add(list);
    AccountSourceTest.eventually(then);
  }

  String loads() {
    return repository.listByType("kubernetes").stream().map(CredentialsDefinition::getName).collect(Collectors.joining(" "));
  }

  /** What a load of Clouddriver's finds: stored accounts, then the bridge's. Something happens between the two. */
  String loadsWhile(Runnable between) {
    List<CredentialsDefinition> found = new ArrayList<>();
    new SerialLoader<>(new AbstractCredentialsLoader<>(new MapBackedCredentialsRepository<>("kubernetes", null)) {
      @Override
      public void load() {
        found.addAll(repository.listByType("kubernetes"));
        between.run();
        found.addAll(new AccountSource(accounts, AccountSourceTest.Managed.class, List::of).getCredentialsDefinitions());
      }
    }, accounts).load();
    return found.stream().map(CredentialsDefinition::getName).collect(Collectors.joining(" "));
  }

  @Test
  void anAccountThatPassesFromOneListToTheOtherDuringALoadIsNeverMissing() throws Exception {
    rows.create(new Managed("take-a"));
    rows.create(new Managed("take-b"));
    JsonNode both = Bridge.JSON.readTree(FakeBridge.list(true, "take-a", "take-b"));
    JsonNode one = Bridge.JSON.readTree(FakeBridge.list(true, "take-b"));
    accounts.take(both);
    assertEquals("take-a take-b", loadsWhile(() -> accounts.take(one)));
    assertEquals("take-a take-b", loadsWhile(() -> accounts.take(both)));
    assertEquals("take-a take-b", loadsWhile(() -> {}));
  }

  @Test
  void aKubeconfigThatIsPutBackWhileTheStorageIsReadCounts() throws Exception {
    rows.create(new Managed("take-a", "fairlead-sealed:take-a"));
    accounts.take(Bridge.JSON.readTree(FakeBridge.list(true, "take-a")));
    rows.read = () -> {
      rows.rows.put("take-a", new Managed("take-a", "apiVersion: v1"));
      accounts.take(Bridge.JSON.readTree(FakeBridge.list(true)));
      return null;
    };
    assertEquals("take-a", loads());
  }

  @Test
  void onlyNewAccountsOfItsPatternsAreKeptFromClouddriversLoader() throws InterruptedException {
    served.add("take-former");
    hears(FakeBridge.captures(TAKE), () -> accounts.capture().stored("take-x"));
    for (String name : List.of("other", "take-former", "take-new", "take-not")) {
      repository.create(new Managed(name));
    }
    assertEquals("other take-former take-not", loads());
    assertEquals("take-former", bridge.notices.poll());
    assertEquals("take-new fresh", bridge.notices.poll());
    assertEquals(0, bridge.notices.size());
    assertEquals(4, repository.listByType("kubernetes", 100, null).size(), "people see all");
    assertEquals(4, repository.listByType("docker").size());
    hears(FakeBridge.captures(TAKE, "take-former"), () -> accounts.has("take-former"));
    assertEquals("other take-not", loads());
  }

  @Test
  void whatClouddriverCannotServeBecauseItsKubeconfigIsSealedIsLeftOut() throws InterruptedException {
    hears(FakeBridge.captures(TAKE, "take-a"), () -> accounts.has("take-a"));
    rows.create(new Managed("take-a", "fairlead-sealed:take-a"));
    rows.create(new Managed("take-b", "fairlead-sealed:take-b"));
    rows.create(new Managed("take-c", "apiVersion: v1"));
    assertEquals("take-c", loads());
  }

  @Test
  void whatAgentsShallServeStaysTheirsWhileABridgeThatHasJustStartedDoesNotKnow() throws InterruptedException {
    rows.create(new Managed("take-failed"));
    hears(FakeBridge.captures(TAKE.replace("]}", "],\"names\":[\"take-failed\"]}")), () -> accounts.capture().names("take-failed"));
    hears(FakeBridge.list(true, "other"), () -> accounts.has("other"));
    assertEquals("", loads());
    hears(FakeBridge.captures(TAKE, "other"), () -> !accounts.capture().names("take-failed"));
    assertEquals("take-failed", loads());
  }

  @Test
  void whatTheBridgeRefusesIsClouddriversOwn() throws InterruptedException {
    hears(FakeBridge.captures(TAKE), () -> accounts.capture().stored("take-x"));
    bridge.notice = "{\"reason\":\"kubeconfigFile\"}";
    repository.create(new Managed("take-a"));
    assertEquals("take-a", loads());
  }

  @Test
  void theBridgeIsNotAskedForWhatIsNotStoredYet() throws InterruptedException {
    hears(FakeBridge.captures(TAKE), () -> accounts.capture().stored("take-x"));
    rows.before = () -> {
      String taken = bridge.notice;
      bridge.notice = "{}"; // what it says where it finds nothing
      storage.settle();
      bridge.notice = taken;
    };
    repository.create(new Managed("take-a"));
    assertEquals("", loads());
    assertEquals(List.of("take-a fresh"), List.copyOf(bridge.notices));
  }

  @Test
  void whatCannotBeStoredIsNotExpected() throws InterruptedException {
    hears(FakeBridge.captures(TAKE), () -> accounts.capture().stored("take-x"));
    repository.create(new Managed("take-a"));
    assertThrows(IllegalStateException.class, () -> repository.create(new Managed("take-a")));
    assertEquals("", loads(), "the first one still is");
    assertThrows(IllegalArgumentException.class, () -> repository.delete("take-b"));
    bridge.notices.clear();
    repository.delete("take-a");
    assertEquals("take-a", bridge.notices.poll());
    assertTrue(accounts.expected().isEmpty());
  }

  @Test
  void aNewAccountIsKeptWhileTheBridgeIsAwayAndOverARestartAndToldWhenItIsBack() throws Exception {
    hears(FakeBridge.captures(TAKE, "take-old"), () -> accounts.capture().stored("take-x"));
    bridge.stop();
    repository.create(new Managed("take-new"));
    repository.create(new Managed("take-old"));
    assertEquals("", loads());
    storage.destroy();
    accounts.destroy();
    open();
    repository.create(new Managed("take-other"));
    assertEquals("", loads());
    bridge.lists.clear();
    bridge.start();
    // Streams of before take lists too, and say them to nobody.
    AccountSourceTest.eventually(() -> bridge.lists.add(FakeBridge.captures(TAKE, "take-old")) && accounts.problem() == null);
    storage.afterSingletonsInstantiated();
    assertEquals("take-new fresh", bridge.notices.poll(15, TimeUnit.SECONDS));
    assertEquals("take-other fresh", bridge.notices.poll(15, TimeUnit.SECONDS));
    hears(FakeBridge.captures(TAKE.replace("]}", "],\"names\":[\"take-new\",\"take-other\"]}"), "take-old"), () -> accounts.expected().isEmpty());
    assertEquals("", loads());
    hears(FakeBridge.captures(TAKE), () -> !accounts.has("take-old"));
    assertEquals("take-new take-old take-other", loads(), "given back");
  }

  @Test
  void theListIsWrittenByAnInterruptedThreadToo() throws Exception {
    Thread.currentThread().interrupt();
    accounts.expect("take-a");
    assertTrue(Thread.interrupted());
    assertTrue(Files.readString(dir.resolve("state/accounts.json")).contains("take-a"));
  }

  @Test
  void nothingIsWrittenAfterTheEnd() throws Exception {
    accounts.expect("take-a");
    accounts.destroy();
    accounts.expect("take-b");
    assertFalse(Files.readString(dir.resolve("state/accounts.json")).contains("take-b"));
  }

  @Test
  void accountsOfOtherSourcesAreReportedWholeAndAgainWhenTheyChange() throws Exception {
    others.add(new Managed("own-a"));
    others.add(new Managed("foreign"));
    boolean[] failed = {false};
    others.add(() -> {
      if (!failed[0]) {
        failed[0] = true;
        throw new OutOfMemoryError("for a moment");
      }
      return "other";
    });
    hears(FakeBridge.captures("{\"configured\":[\"own-*\"]}"), () -> accounts.capture().reports());
    storage.afterSingletonsInstantiated();
    assertEquals("{\"accounts\":[{\"name\":\"own-a\"}]}", bridge.reports.poll(15, TimeUnit.SECONDS).toString());
    others.clear();
    assertEquals("{\"accounts\":[]}", bridge.reports.poll(15, TimeUnit.SECONDS).toString());
    assertFalse(accounts.capture().stored("own-a"));
  }

  JsonNode told() throws InterruptedException {
    JsonNode report = bridge.reports.poll(15, TimeUnit.SECONDS);
    assertNotNull(report, "nothing is reported");
    return report;
  }

  @Test
  void filesToWhichAccountsReferAreToldWithThoseThatTheyName() throws Exception {
    Files.createDirectories(dir.resolve("pod"));
    Files.writeString(dir.resolve("pod/token"), "of the pod");
    Files.writeString(dir.resolve("kubeconfig"), "of a file");
    Files.writeString(dir.resolve("ca.pem"), "an authority");
    environment.putAll(Map.of("KUBERNETES_SERVICE_HOST", "fd00::1", "KUBERNETES_SERVICE_PORT", "443"));
    Managed file = new Managed("own-file");
    file.kubeconfigFile = dir.resolve("kubeconfig").toString();
    Managed gone = new Managed("own-gone");
    gone.kubeconfigFile = "/nonexistent/kubeconfig";
    Managed pod = new Managed("own-pod");
    pod.serviceAccount = true;
    others.addAll(List.of(file, gone, pod, new Managed("own-inline", "apiVersion: v1")));
    bridge.missing.add("{\"missing\":[{\"account\":\"own-file\",\"paths\":[\"ca.pem\"]},{\"account\":\"own-pod\",\"paths\":[\"token\"]}]}");
    storage.afterSingletonsInstantiated();
    hears(FakeBridge.captures("{\"configured\":[\"own-*\"],\"survey\":\"7\"}"), () -> accounts.capture().reports());
    assertEquals(3, told().path("credentials").size(), "the fourth one has its kubeconfig");
    JsonNode report = told();
    assertEquals(7, report.path("survey").asInt());
    JsonNode credentials = report.path("credentials");
    assertEquals("of a file", new String(credentials.get(0).path("kubeconfig").binaryValue()));
    assertEquals("an authority", new String(credentials.get(0).path("files").path("ca.pem").binaryValue()));
    assertTrue(credentials.get(1).path("problem").asText().contains("/nonexistent/kubeconfig"));
    assertTrue(new String(credentials.get(2).path("kubeconfig").binaryValue()).contains("https://[fd00::1]:443"));
    assertEquals("of the pod", new String(credentials.get(2).path("files").path("token").binaryValue()));
  }

  @Test
  void secretsToWhichStoredAccountsReferAreToldAndMayNameNoFiles() throws Exception {
    rows.create(new Managed("take-a", "tokenFile: /etc/passwd"));
    bridge.missing.add("{\"missing\":[{\"account\":\"take-a\",\"paths\":[\"/etc/passwd\"]}]}");
    storage.afterSingletonsInstantiated();
    hears(FakeBridge.captures("{\"stored\":[\"*\"],\"referring\":[\"take-a\",\"take-gone\",\"take-lost\"]}"), () -> accounts.capture().reports());
    JsonNode credentials = told().path("credentials");
    assertEquals("tokenFile: /etc/passwd", new String(credentials.get(0).path("kubeconfig").binaryValue()));
    assertEquals("the account is no longer stored", credentials.get(1).path("problem").asText());
    assertEquals("the vault is sealed", credentials.get(2).path("problem").asText());
    JsonNode refused = told().path("credentials").get(0);
    assertTrue(refused.path("problem").asText().contains("must not reference files") && !refused.has("kubeconfig"), refused.toString());
  }

  @Test
  void patternsAreOfWholeNames() throws Exception {
    Capture capture = new Capture(Bridge.JSON.readTree("{\"stored\":[\"a*c\",\"x.y\"],\"except\":[\"abbc\"]}"));
    assertTrue(capture.stored("ac") && capture.stored("a\\Ec") && capture.stored("x.y"));
    assertFalse(capture.stored("abbc") || capture.stored("bac") || capture.stored("x-y") || capture.stored("") || capture.configured("ac"));
  }
}
