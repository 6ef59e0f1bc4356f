package io.fairlead.clouddriver.core.accounts;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotSame;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.netflix.spinnaker.credentials.definition.CredentialsDefinition;
import io.fairlead.clouddriver.core.base.Settings;
import io.fairlead.clouddriver.core.client.BridgeClient;
import io.fairlead.clouddriver.core.client.FakeBridge;
import io.fairlead.clouddriver.core.client.StatusRequest;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BooleanSupplier;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

public class AccountSourceTest {
  /** A fake of Clouddriver's ManagedAccount, with the fields that these tests check. */
  public static class FakeAccount implements CredentialsDefinition {
    public String name;
    public String kubectlExecutable;
    public String kubeconfigFile;
    public String context;
    public boolean serviceAccount;

    FakeAccount() {}

    FakeAccount(String name, String kubectlExecutable) {
      this.name = name;
      this.kubectlExecutable = kubectlExecutable;
    }

    @Override
    public String getName() {
      return name;
    }
  }

  @TempDir Path dir;
  FakeBridge bridge;
  final List<AccountWatcher> watchers = new ArrayList<>();
  final List<FakeAccount> configured = new ArrayList<>();

  @BeforeEach
  void start() throws IOException {
    bridge = new FakeBridge(dir);
  }

  @AfterEach
  void stop() {
    watchers.forEach(AccountWatcher::destroy);
    bridge.close();
  }

  AccountWatcher startWatcher(Settings settings) {
    AccountWatcher accounts = new AccountWatcher(new BridgeClient(settings), settings);
    watchers.add(accounts);
    return accounts;
  }

  AccountSource newSource(AccountWatcher accounts) {
    return new AccountSource(accounts, FakeAccount.class, () -> configured);
  }

  static String names(AccountSource source) {
    return source.getCredentialsDefinitions().stream().map(CredentialsDefinition::getName)
        .collect(Collectors.joining(" "));
  }

  public static void eventually(BooleanSupplier condition) throws InterruptedException {
    long deadline = System.nanoTime() + Duration.ofSeconds(15).toNanos();
    while (!condition.getAsBoolean()) {
      assertTrue(System.nanoTime() < deadline, "never");
      Thread.sleep(10);
    }
  }

  @Test
  void listsAgentAccountsFirstAndOverridesConfiguredAccounts() {
    for (String name : List.of("b", "stock", "C")) {
      FakeAccount account = new FakeAccount();
      account.name = name;
      configured.add(account);
    }
    bridge.accountLists.add(FakeBridge.list(true, "a", "b", "c"));
    AccountSource source = newSource(startWatcher(bridge.settings(Duration.ofSeconds(10))));
    assertEquals("a b stock C", names(source));
    assertEquals("agent://b", ((FakeAccount) source.getCredentialsDefinitions().get(1)).kubectlExecutable);
  }

  @Test
  void rejectsAgentAccountsThatTheDatabaseOrFiatConfusesWithConfiguredAccounts() {
    for (String name : List.of("prod", "admin", "strasse")) {
      configured.add(new FakeAccount(name, null));
    }
    bridge.accountLists.add(FakeBridge.list(true, "pr\u00f6d", "adm\u0131n", "stra\u00dfe", "proed"));
    assertEquals("proed prod admin strasse", names(newSource(startWatcher(bridge.settings(Duration.ofSeconds(10))))));
  }

  @Test
  void keepsConfiguredAccountForTentativeAccountAlsoFromSavedList() throws InterruptedException {
    configured.add(new FakeAccount("prod", "kubectl"));
    bridge.accountLists.add(FakeBridge.tentativeList("prod"));
    for (Settings settings : List.of(bridge.settings(Duration.ofSeconds(10)), bridge.settings())) {
      AccountWatcher accounts = startWatcher(settings);
      accounts.setMovedAccounts(Set.of());
      assertEquals(configured, newSource(accounts).getCredentialsDefinitions());
      assertEquals(1, accounts.listAccounts().size());
      assertEquals(List.of(false, false), List.of(accounts.contains("prod"), accounts.isGroup("prod")));
      eventually(() -> bridge.statusCalls.get() > 0); // The list is saved.
    }
  }

  @Test
  void hidesConfiguredAccountWithReservedName() {
    configured.add(new FakeAccount("prod", "kubectl"));
    bridge.accountLists.add(FakeBridge.listWithCapture("{\"names\":[\"prod\"]}", "a"));
    assertEquals("a", names(newSource(startWatcher(bridge.settings(Duration.ofSeconds(10))))));
  }

  private static void apply(AccountWatcher accounts, String list) throws IOException {
    accounts.applyAccountList(BridgeClient.JSON.readTree(list.replace('\'', '"')));
  }

  @Test
  void appliesDeltasAndSavesOnlyCustomKindsInUse() throws IOException {
    AccountWatcher accounts = startWatcher(bridge.settings());
    apply(accounts, "{'complete':true,'accounts':[{'name':'a','customKindSet':'1'},{'name':'b','customKindSet':'2'}],"
        + "'customKindSets':{'1':{'namespaced':{'Kept.a.io':true}},'2':{'namespaced':{'Dropped.a.io':false}}}}");
    apply(accounts, "{'complete':true,'delta':true,'removedAccounts':['b'],"
        + "'accounts':[{'name':'c','customKindSet':'1'}]}");
    apply(accounts, "{'accounts':[{'name':'d'}]}"); // An incomplete list removes neither accounts nor their kinds.

    for (AccountWatcher watcher : List.of(accounts, startWatcher(bridge.settings()))) {
      assertEquals("[a, c, d]", watcher.snapshot().accounts.keySet().toString());
      assertEquals("{\"Kept.a.io\":true}", watcher.customKinds("c").toString());
      assertSame(watcher.customKinds("a"), watcher.customKinds("c"));
      assertEquals(0, watcher.customKinds("b").size() + watcher.customKinds("d").size());
    }
    assertEquals(-1, Files.readString(bridge.settings().stateDir.resolve("accounts.json")).indexOf("Dropped"));
  }

  @Test
  void reusesInstanceOfUnchangedAccount() throws InterruptedException {
    bridge.accountLists.add(FakeBridge.list(true, "a", "b"));
    AccountWatcher accounts = startWatcher(bridge.settings(Duration.ofSeconds(10)));
    AccountSource source = newSource(accounts);
    List<CredentialsDefinition> first = source.getCredentialsDefinitions();
    long version = accounts.awaitNewerVersion(-1, Duration.ZERO);
    bridge.accountLists.add(FakeBridge.list(true, "a", "b"));
    bridge.accountLists.add(FakeBridge.list(true, "a", "b").replace("agent://b", "agent://b2"));
    assertEquals(version + 1, accounts.awaitNewerVersion(version, Duration.ofSeconds(10)),
        "a list without a change is a change");
    List<CredentialsDefinition> second = source.getCredentialsDefinitions();
    assertSame(first.get(0), second.get(0));
    assertNotSame(first.get(1), second.get(1));
  }

  /** Returns a list as all bridges send it, and as earlier plugins have saved it. */
  private static String listWithServiceAccount(String name) {
    return FakeBridge.list(true, name).replace("\"future\":1", "\"serviceAccount\":true");
  }

  private FakeAccount loadFirstAccount(Settings settings) {
    return (FakeAccount) newSource(startWatcher(settings)).getCredentialsDefinitions().get(0);
  }

  @Test
  void replacesServiceAccountWithUnusableKubeconfigAlsoFromSavedList() throws Exception {
    bridge.accountLists.add(listWithServiceAccount("a"));
    FakeAccount live = loadFirstAccount(bridge.settings(Duration.ofSeconds(10)));
    eventually(() -> bridge.statusCalls.get() > 0); // The list is saved.
    assertTrue(Files.readString(dir.resolve("state/accounts.json")).contains("\"serviceAccount\":true"));
    assertFalse(live.serviceAccount);
    Files.writeString(Path.of(live.kubeconfigFile), "damaged");

    FakeAccount saved = loadFirstAccount(bridge.settings());
    assertFalse(saved.serviceAccount);
    assertEquals(live.kubeconfigFile, saved.kubeconfigFile);
    assertTrue(Files.readString(Path.of(saved.kubeconfigFile)).contains("current-context: " + saved.context + "\n"));
  }

  @Test
  void usesMissingContextIfStateDirectoryIsNotWritable() throws IOException {
    Files.createFile(dir.resolve("state"));
    bridge.accountLists.add(listWithServiceAccount("a"));
    FakeAccount account = loadFirstAccount(bridge.settings(Duration.ofSeconds(10)));
    assertFalse(account.serviceAccount);
    assertEquals("/dev/null", account.kubeconfigFile);
    assertEquals("fairlead-agent-account", account.context);
  }

  /** The account type of a release that has renamed kubeconfigFile. */
  public static class AccountWithoutKubeconfig implements CredentialsDefinition {
    public String name;
    public String context;

    @Override
    public String getName() {
      return name;
    }
  }

  @Test
  void skipsAccountIfClouddriverIgnoresTheKubeconfig() {
    bridge.accountLists.add(listWithServiceAccount("a"));
    AccountSource source = new AccountSource(startWatcher(bridge.settings(Duration.ofSeconds(10))),
        AccountWithoutKubeconfig.class, List::of);
    assertEquals("", names(source));
    assertTrue(source.errors().get("a").contains("kubeconfigFile"), source.errors().toString());
  }

  @Test
  void keepsLastValidDefinition() throws InterruptedException {
    bridge.accountLists.add(FakeBridge.list(true, "a"));
    AccountWatcher accounts = startWatcher(bridge.settings(Duration.ofSeconds(10)));
    AccountSource source = newSource(accounts);
    CredentialsDefinition good = source.getCredentialsDefinitions().get(0);
    bridge.accountLists.add(FakeBridge.list(true, "a", "b").replace("\"agent://a\"", "{}")
        .replace("\"agent://b\"", "[]"));
    accounts.awaitNewerVersion(accounts.awaitNewerVersion(-1, Duration.ZERO), Duration.ofSeconds(10));
    eventually(() -> accounts.listAccounts().size() == 2);
    assertEquals(List.of(good), source.getCredentialsDefinitions());
  }

  @Test
  void removesAccountsOnlyForCompleteList() throws InterruptedException {
    bridge.accountLists.add(FakeBridge.list(true, "a", "b"));
    AccountWatcher accounts = startWatcher(bridge.settings(Duration.ofSeconds(10)));
    AccountSource source = newSource(accounts);
    assertEquals("a b", names(source));
    bridge.accountLists.add(FakeBridge.list(false, "c"));
    eventually(() -> accounts.listAccounts().size() == 3);
    assertEquals("a b c", names(source));
    assertTrue(accounts.problem().contains("has not loaded all accounts"));
    bridge.accountLists.add(FakeBridge.list(true, "c"));
    eventually(() -> names(source).equals("c"));
  }

  @Test
  void keepsAccountsOnUnchangedMessage() throws InterruptedException {
    bridge.accountLists.add(FakeBridge.list(true, "a", "b"));
    AccountWatcher accounts = startWatcher(bridge.settings(Duration.ofSeconds(10)));
    eventually(() -> bridge.statusCalls.get() == 1);
    assertEquals(BridgeClient.JSON.createObjectNode().put("unchanged", true).put("compact", true).put("revision", "")
        .put("clouddriver", accounts.replicaName()), bridge.requests.get(0));
    bridge.accountLists.add("{\"unchanged\":true}");
    eventually(() -> bridge.statusCalls.get() == 2);
    assertEquals("a b", names(newSource(accounts)));
    assertNull(accounts.problem());
  }

  @Test
  void keepsWatchingAfterError() throws InterruptedException {
    Settings settings = bridge.settings(Duration.ofSeconds(10));
    AtomicBoolean hasFailed = new AtomicBoolean();
    BridgeClient client = new BridgeClient(settings);
    AccountWatcher accounts = new AccountWatcher(client, settings, true, StatusRequest::new, status -> {
      if (!hasFailed.getAndSet(true)) {
        throw new OutOfMemoryError();
      }
    });
    watchers.add(accounts);
    bridge.accountLists.add(FakeBridge.listWithCapture("{}", "a"));
    eventually(() -> String.valueOf(accounts.problem()).contains("OutOfMemoryError"));
    eventually(() -> bridge.accountLists.add(FakeBridge.listWithCapture("{}", "b")) && accounts.contains("b"));
  }

  @Test
  void keepsAccountsDuringOutageAndReconnects() throws Exception {
    bridge.accountLists.add(FakeBridge.list(true, "a"));
    AccountWatcher accounts = startWatcher(bridge.settings(Duration.ofSeconds(10)));
    AccountSource source = newSource(accounts);
    assertEquals("a", names(source));
    bridge.accountLists.add("");
    bridge.stop();
    eventually(() -> accounts.problem() != null);
    assertEquals("a", names(source));
    bridge.start();
    bridge.accountLists.add(FakeBridge.list(true, "a", "b"));
    eventually(() -> names(source).equals("a b"));
    eventually(() -> accounts.status() != null);
    assertNull(accounts.problem());
    assertEquals(3, accounts.status().path("agents").asInt());
  }

  @Test
  void restoresSavedAccountsWhenBridgeIsUnavailable() throws Exception {
    bridge.accountLists.add(FakeBridge.list(true, "a", "b"));
    Settings settings = bridge.settings();
    AccountWatcher before = startWatcher(bridge.settings(Duration.ofSeconds(10)));
    newSource(before).getCredentialsDefinitions();
    Path file = settings.stateDir.resolve("accounts.json");
    eventually(() -> Files.exists(file));
    assertEquals("rw-------", PosixFilePermissions.toString(Files.getPosixFilePermissions(file)));
    before.destroy();
    bridge.stop();

    AccountWatcher after = startWatcher(settings);
    assertEquals("a b", names(newSource(after)));
    try (var files = Files.list(settings.stateDir)) {
      assertEquals(Set.of("accounts.json", "unusable-kubeconfig.yaml"),
          files.map(path -> path.getFileName().toString()).collect(Collectors.toSet()));
    }
  }

  @Test
  @Timeout(120) // Fails the test if startup waits for the bridge indefinitely.
  void startsAfterTimeoutWithoutBridgeOrSavedAccounts() throws Exception {
    bridge.stop();
    Files.createDirectories(dir.resolve("state"));
    Files.writeString(dir.resolve("state/accounts.json"), "{broken");
    FakeAccount account = new FakeAccount();
    account.name = "stock";
    configured.add(account);
    AccountWatcher accounts = startWatcher(bridge.settings());
    assertEquals(bridge.settings().startTimeout, accounts.startTimeout());
    AccountSource source = newSource(accounts);
    assertEquals("", names(source), "the account may have moved");
    accounts.setMovedAccounts(Set.of());
    assertEquals("stock", names(source));
    bridge.start();
    bridge.accountLists.add(FakeBridge.list(true, "a"));
    eventually(() -> names(source).equals("a stock"));
  }
}
