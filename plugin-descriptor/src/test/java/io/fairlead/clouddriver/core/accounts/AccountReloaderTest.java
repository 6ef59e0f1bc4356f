package io.fairlead.clouddriver.core.accounts;

import static io.fairlead.clouddriver.core.accounts.AccountSourceTest.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertLinesMatch;
import static org.junit.jupiter.api.Assertions.assertThrows;

import com.fasterxml.jackson.databind.JsonNode;
import com.netflix.spinnaker.credentials.Credentials;
import com.netflix.spinnaker.credentials.CredentialsLifecycleHandler;
import com.netflix.spinnaker.credentials.CredentialsRepository;
import com.netflix.spinnaker.credentials.MapBackedCredentialsRepository;
import com.netflix.spinnaker.credentials.definition.BasicCredentialsLoader;
import com.netflix.spinnaker.credentials.definition.CredentialsDefinition;
import com.netflix.spinnaker.credentials.definition.CredentialsParser;
import io.fairlead.clouddriver.core.client.BridgeClient;
import io.fairlead.clouddriver.core.client.FakeBridge;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Uses Clouddriver's real loader, because these tests cover how it handles failures. */
class AccountReloaderTest {
  @TempDir Path dir;
  FakeBridge bridge;
  AccountWatcher accounts;
  AccountReloader reloader;
  CredentialsRepository<Credentials> repository;
  final Set<String> failing = ConcurrentHashMap.newKeySet();
  final Set<String> failingOnce = ConcurrentHashMap.newKeySet();
  final Set<String> updated = ConcurrentHashMap.newKeySet();
  final Set<String> rejected = ConcurrentHashMap.newKeySet();
  final List<String> namespaceLoads = new CopyOnWriteArrayList<>();
  AccountSource source;
  CredentialsParser<CredentialsDefinition, Credentials> parser;

  static Credentials credentials(String name) {
    return new Credentials() {
      @Override
      public String getName() {
        return name;
      }

      @Override
      public String getType() {
        return "kubernetes";
      }
    };
  }

  @BeforeEach
  void start() throws IOException {
    bridge = new FakeBridge(dir);
    accounts = new AccountWatcher(new BridgeClient(bridge.settings()), bridge.settings(Duration.ofSeconds(10)));
    source = new AccountSource(accounts, AccountSourceTest.FakeAccount.class, List::of);
    repository = new MapBackedCredentialsRepository<>("kubernetes", new CredentialsLifecycleHandler<>() {
      @Override
      public void credentialsAdded(Credentials c) {
        if (failing.contains(c.getName())) {
          if (c.getName().equals("a")) {
            throw new NoClassDefFoundError("for a");
          }
          throw new IllegalStateException("no " + c.getName());
        }
      }

      @Override
      public void credentialsUpdated(Credentials c) {
        if (failingOnce.remove(c.getName())) {
          throw new IllegalStateException("not " + c.getName() + " as it is now");
        }
        updated.add(c.getName());
      }

      @Override
      public void credentialsDeleted(Credentials c) {}
    });
    parser = d -> rejected.contains(d.getName()) ? null : credentials(d.getName());
    BasicCredentialsLoader<CredentialsDefinition, Credentials> loader =
        new BasicCredentialsLoader<>(source, parser, repository);
    reloader = new AccountReloader(accounts, source, () -> loader, () -> parser, this::loadNamespaces, p -> {},
        account -> "bad kind", () -> {}, () -> {});
  }

  @AfterEach
  void stop() {
    reloader.destroy();
    accounts.destroy();
    bridge.close();
  }

  void loadNamespaces(Credentials account) {
    namespaceLoads.add(account.getName());
    if (account.getName().equals("broken")) {
      throw new IllegalStateException("no namespaces");
    }
  }

  @Test
  void loadsNamespacesOnceForEachAgentAccount() throws InterruptedException {
    AccountSource mixed = new AccountSource(accounts, AccountSourceTest.FakeAccount.class,
        () -> List.of(new AccountSourceTest.FakeAccount("built-in", "kubectl")));
    BasicCredentialsLoader<CredentialsDefinition, Credentials> loader =
        new BasicCredentialsLoader<>(mixed, parser, repository);
    reloader = new AccountReloader(accounts, mixed, () -> loader, () -> parser, this::loadNamespaces, p -> {},
        account -> "bad kind", () -> {}, () -> {});
    bridge.accountLists.add(FakeBridge.list(true, "a", "broken"));
    reloader.afterSingletonsInstantiated();
    eventually(() -> namespaceLoads.size() == 2);
    bridge.accountLists.add(FakeBridge.list(true, "a", "broken", "c"));
    eventually(() -> namespaceLoads.contains("c"));
    assertEquals(List.of("a", "broken", "c"), namespaceLoads.stream().sorted().collect(Collectors.toList()));
  }

  String loadedNames() {
    return repository.getAll().stream().map(Credentials::getName).sorted().collect(Collectors.joining(" "));
  }

  @Test
  void addsAndRemovesAccounts() throws InterruptedException {
    bridge.accountLists.add(FakeBridge.list(true, "a", "b"));
    reloader.afterSingletonsInstantiated();
    eventually(() -> loadedNames().equals("a b"));
    bridge.accountLists.add(FakeBridge.list(true, "b", "c"));
    eventually(() -> loadedNames().equals("b c"));
  }

  /** Simulates the loader of 2026.3, which only logs failures. */
  @Test
  void savesChangeThatLoaderFailedToSave() throws InterruptedException {
    BasicCredentialsLoader<CredentialsDefinition, Credentials> quiet =
        new BasicCredentialsLoader<>(source, parser, repository) {
      @Override
      public void load() {
        try {
          super.load();
        } catch (RuntimeException e) {
          // The real loader logs the exception.
        }
      }
    };
    reloader = new AccountReloader(accounts, source, () -> quiet, () -> parser, this::loadNamespaces, p -> {},
        account -> "bad kind", () -> {}, () -> {});
    bridge.accountLists.add(FakeBridge.list(true, "a"));
    reloader.afterSingletonsInstantiated();
    eventually(() -> loadedNames().equals("a"));
    updated.clear();
    failingOnce.add("a");
    bridge.accountLists.add(FakeBridge.list(true, "a", "b").replace("agent://a", "agent://another"));
    eventually(() -> updated.contains("a") && loadedNames().equals("a b"));
    assertEquals(Set.of(), failingOnce);
  }

  @Test
  void savesChangeThatArrivedDuringLoad() throws InterruptedException {
    BasicCredentialsLoader<CredentialsDefinition, Credentials> overtaken =
        new BasicCredentialsLoader<>(source, parser, repository) {
      @Override
      public void load() {
        if (repository.has("a")) {
          return; // Like a loader that only logs its failure.
        }
        super.load();
        long version = accounts.awaitNewerVersion(-1, Duration.ZERO);
        bridge.accountLists.add(FakeBridge.list(true, "a").replace("agent://a", "agent://another"));
        accounts.awaitNewerVersion(version, Duration.ofSeconds(15));
      }
    };
    reloader = new AccountReloader(accounts, source, () -> overtaken, () -> parser, this::loadNamespaces, p -> {},
        account -> "bad kind", () -> {}, () -> {});
    bridge.accountLists.add(FakeBridge.list(true, "a"));
    reloader.afterSingletonsInstantiated();
    eventually(() -> updated.contains("a"));
  }

  /** The bridge's list changes after Clouddriver's poller has read the old accounts. */
  @Test
  void slowLoadDoesNotOverwriteNewerLoad() throws Exception {
    List<CredentialsDefinition> definitions =
        new CopyOnWriteArrayList<>(List.of(new AccountSourceTest.FakeAccount("a", "kubectl")));
    CountDownLatch reading = new CountDownLatch(1);
    CountDownLatch changed = new CountDownLatch(1);
    Thread second = Thread.currentThread();
    Map<Credentials, String> executables = new ConcurrentHashMap<>();
    SerialLoader<Credentials> loader = new SerialLoader<>(new BasicCredentialsLoader<>(() -> List.copyOf(definitions), d -> {
      String executable = ((AccountSourceTest.FakeAccount) d).kubectlExecutable;
      if (executable.equals("kubectl")) {
        reading.countDown();
        try {
          // Wait until the second load has finished, or is blocked by this one.
          while (second.getState() != Thread.State.BLOCKED && changed.getCount() > 0) {
            changed.await(5, TimeUnit.MILLISECONDS);
          }
        } catch (InterruptedException e) {
          throw new IllegalStateException(e);
        }
      }
      Credentials created = credentials("a");
      executables.put(created, executable);
      return created;
    }, repository), accounts);
    Thread poller = new Thread(loader::load);
    poller.start();
    reading.await();
    definitions.set(0, new AccountSourceTest.FakeAccount("a", "agent://a"));
    loader.load();
    changed.countDown();
    poller.join();
    assertEquals("agent://a", executables.get(repository.getOne("a")));
  }

  @Test
  void failingAccountDoesNotBlockOthers() throws InterruptedException {
    failing.addAll(Set.of("a", "aa"));
    rejected.add("b");
    bridge.accountLists.add(FakeBridge.list(true, "a", "aa", "b", "c", "d"));
    reloader.afterSingletonsInstantiated();
    eventually(() -> loadedNames().equals("c d"));
    failing.clear();
    bridge.accountLists.add(FakeBridge.list(true, "a", "b", "c", "d", "e"));
    eventually(() -> loadedNames().equals("a c d e"));
    assertEquals("a c d e", loadedNames());
  }

  @Test
  void firstLoadSkipsOnlyInvalidAgentAccounts() {
    bridge.accountLists.add(FakeBridge.list(true, "a", "b"));
    BasicCredentialsLoader<CredentialsDefinition, Credentials> loader = new BasicCredentialsLoader<>(source, d -> {
      if (d.getName().equals("a")) {
        throw new IllegalArgumentException("unknown naming strategy");
      }
      return credentials(d.getName());
    }, repository);
    ParserGuard.install(loader, name -> false);
    assertThrows(IllegalArgumentException.class, loader::load);
    ParserGuard.install(loader, accounts::contains);
    loader.load();
    assertEquals("b", loadedNames());
  }

  JsonNode report(long now) {
    return BridgeClient.JSON.valueToTree(reloader.unloaded.toMessage(now));
  }

  @Test
  void reportsUnloadedAccountsUntilTheyAreFixed() throws InterruptedException {
    failing.add("aa");
    rejected.add("b");
    bridge.accountLists.add(FakeBridge.list(true, "aa", "b", "c", "d").replace("\"agent://c\"", "{}"));
    reloader.afterSingletonsInstantiated();
    eventually(() -> report(0).findValuesAsText("name").equals(List.of("aa", "b", "c")));
    assertLinesMatch(List.of(".*no aa", "bad kind", "its definition is invalid.*kubectlExecutable.*"),
        report(0).findValuesAsText("cause"));
    failing.clear();
    rejected.clear();
    bridge.accountLists.add(FakeBridge.list(true, "aa", "b", "c", "d").replace("agent://b", "agent://fixed"));
    eventually(() -> loadedNames().equals("aa b c d") && report(0).path("unloadedAccountCount").asInt() == 0);
  }

  @Test
  void reportsAccountsThatWaitForABlockedLoader() throws InterruptedException {
    bridge.accountLists.add(FakeBridge.list(true, "a"));
    reloader.afterSingletonsInstantiated();
    eventually(() -> loadedNames().equals("a"));
    synchronized (source) {
      bridge.accountLists.add(FakeBridge.list(true, "a", "b"));
      eventually(() -> accounts.contains("b"));
      assertEquals(List.of(), report(0).findValuesAsText("name"));
      assertEquals(List.of("b"), report(UnloadedAccounts.LOAD_TIMEOUT.toNanos()).findValuesAsText("name"));
    }
  }

  @Test
  void reportsDisabledProvider() throws InterruptedException {
    reloader = new AccountReloader(accounts, source, () -> null, () -> null, this::loadNamespaces, p -> {}, a -> "",
        () -> {}, () -> {});
    reloader.afterSingletonsInstantiated();
    eventually(() -> report(0).path("accountListError").asText().contains("kubernetes.enabled"));
  }
}
