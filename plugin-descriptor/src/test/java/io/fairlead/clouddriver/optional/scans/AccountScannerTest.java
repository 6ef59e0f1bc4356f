package io.fairlead.clouddriver.optional.scans;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.fasterxml.jackson.databind.JsonNode;
import com.netflix.spinnaker.credentials.definition.CredentialsDefinition;
import io.fairlead.clouddriver.core.accounts.AccountSourceTest;
import io.fairlead.clouddriver.core.accounts.StoredAccountsFixture;
import io.fairlead.clouddriver.core.client.FakeBridge;
import java.nio.file.Files;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

class AccountScannerTest extends StoredAccountsFixture {
  final Set<String> loaded = new HashSet<>();
  final List<CredentialsDefinition> otherAccounts = new CopyOnWriteArrayList<>();
  final Map<String, String> environment = new HashMap<>();
  AccountScanner storage;

  @Override
  protected void open() {
    super.open();
    storage = new AccountScanner(client, accounts, FakeAccount.class, loaded::contains, () -> otherAccounts,
        this::findStored, new CredentialResolver(file -> file, dir.resolve("pod"), environment::get),
        Duration.ofMillis(100));
    repository = (Repository) storage.wrap(repository);
  }

  @AfterEach
  void stopScanner() {
    storage.destroy();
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
}
