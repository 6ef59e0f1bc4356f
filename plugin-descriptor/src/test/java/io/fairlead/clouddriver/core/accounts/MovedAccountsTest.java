package io.fairlead.clouddriver.core.accounts;

import static io.fairlead.clouddriver.core.accounts.AccountSourceTest.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;

import com.netflix.spinnaker.cats.mem.InMemoryCache;
import com.netflix.spinnaker.cats.provider.DefaultProviderCache;
import com.netflix.spinnaker.cats.provider.ProviderCache;
import com.netflix.spinnaker.credentials.Credentials;
import com.netflix.spinnaker.credentials.CredentialsRepository;
import com.netflix.spinnaker.credentials.MapBackedCredentialsRepository;
import com.netflix.spinnaker.credentials.NoopCredentialsLifecycleHandler;
import com.netflix.spinnaker.credentials.definition.BasicCredentialsLoader;
import com.netflix.spinnaker.credentials.definition.CredentialsDefinition;
import com.netflix.spinnaker.credentials.definition.CredentialsParser;
import io.fairlead.clouddriver.core.accounts.AccountSourceTest.FakeAccount;
import io.fairlead.clouddriver.core.client.BridgeClient;
import io.fairlead.clouddriver.core.client.FakeBridge;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Collectors;
import org.jooq.DSLContext;
import org.jooq.SQLDialect;
import org.jooq.impl.DSL;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Starts replicas that share a cache and a database. Each has its own fake bridge and an empty state directory. */
class MovedAccountsTest {
  @TempDir Path dir;
  final List<Replica> replicas = new ArrayList<>();
  final ProviderCache cache = new DefaultProviderCache(new InMemoryCache());
  final AtomicBoolean isCacheDown = new AtomicBoolean();
  Connection connection;
  DSLContext database;
  final MovedAccountStore store = new MovedAccountStore(this::findCache, () -> Optional.of(database));

  class Replica {
    final FakeBridge bridge = new FakeBridge(Files.createTempDirectory(dir, "replica"));
    final AccountWatcher accounts = new AccountWatcher(new BridgeClient(bridge.settings()), bridge.settings());
    final MovedAccounts moved = new MovedAccounts(accounts, store);
    final CredentialsRepository<Credentials> repository =
        new MapBackedCredentialsRepository<>("kubernetes", new NoopCredentialsLifecycleHandler<>());
    /** The built-in accounts that Clouddriver has loaded at any time, and so may have polled. */
    final Set<String> everBuiltIn = ConcurrentHashMap.newKeySet();
    final AccountSource source;
    final AccountReloader reloader;

    /** Returns when Clouddriver would open its port. */
    Replica(String... builtInNames) throws IOException {
      replicas.add(this);
      List<FakeAccount> configured =
          List.of(builtInNames).stream().map(name -> new FakeAccount(name, "kubectl")).collect(Collectors.toList());
      source = new AccountSource(accounts, FakeAccount.class, () -> configured);
      CredentialsParser<CredentialsDefinition, Credentials> parser = this::parse;
      SerialLoader<Credentials> loader =
          new SerialLoader<>(new BasicCredentialsLoader<>(source, parser, repository), accounts);
      reloader = new AccountReloader(accounts, source, () -> loader, () -> parser, account -> {}, p -> {},
          account -> "", moved::sync, () -> {});

      loader.load();
      reloader.afterSingletonsInstantiated();
    }

    private Credentials parse(CredentialsDefinition definition) {
      if (((FakeAccount) definition).kubectlExecutable.equals("kubectl")) {
        everBuiltIn.add(definition.getName());
      }
      return AccountReloaderTest.credentials(definition.getName());
    }

    Set<String> loaded() {
      return repository.getAll().stream().map(Credentials::getName).collect(Collectors.toSet());
    }
  }

  Optional<ProviderCache> findCache() {
    if (isCacheDown.get()) {
      throw new IllegalStateException("the cache is down");
    }
    return Optional.of(cache);
  }

  @BeforeEach
  void start() throws SQLException {
    connection = DriverManager.getConnection("jdbc:h2:mem:");
    database = DSL.using(connection, SQLDialect.H2);
  }

  @AfterEach
  void stop() throws SQLException {
    for (Replica replica : replicas) {
      replica.reloader.destroy();
      replica.accounts.destroy();
      replica.bridge.close();
    }
    connection.close();
  }

  void awaitRecord(String... names) throws InterruptedException {
    eventually(() -> store.readRecord().equals(Optional.of(Set.of(names))));
  }

  @Test
  void newReplicaWithoutBridgeServesOnlyAccountsThatNeverMoved() throws Exception {
    new Replica("moved", "stock").bridge.accountLists.add(FakeBridge.list(true, "moved", "agent"));
    awaitRecord("moved");
    connection.close(); // The bridges' tables are not needed.

    Replica replica = new Replica("moved", "stock");
    assertEquals(Set.of("stock"), replica.loaded());

    replica.bridge.accountLists.add(FakeBridge.list(true, "moved"));
    eventually(() -> replica.loaded().equals(Set.of("moved", "stock")));
    assertEquals(Set.of("stock"), replica.everBuiltIn);
  }

  @Test
  void returnedAccountLeavesTheRecord() throws Exception {
    Replica replica = new Replica("moved");
    replica.bridge.accountLists.add(FakeBridge.list(true, "moved"));
    awaitRecord("moved");

    replica.bridge.accountLists.add(FakeBridge.list(true));
    awaitRecord();
    assertEquals(Set.of("moved"), new Replica("moved").loaded());
  }

  @Test
  void bridgeOverridesOutdatedRecord() throws Exception {
    store.writeRecord(Set.of("returned"));
    Replica replica = new Replica("returned");
    assertEquals(Set.of(), replica.loaded());

    replica.bridge.accountLists.add(FakeBridge.tentativeList("returned"));
    eventually(() -> replica.everBuiltIn.contains("returned"));
    awaitRecord();
  }

  @Test
  void keepsMovedAccountsOfOtherReplicas() throws Exception {
    store.writeRecord(Set.of("other"));
    new Replica("own").bridge.accountLists.add(FakeBridge.list(true, "other", "own"));
    awaitRecord("other", "own");
  }

  @Test
  void runningReplicaDropsAccountThatMovesWhileItsBridgeIsDown() throws Exception {
    Replica replica = new Replica("moved", "stock");
    replica.bridge.accountLists.add(FakeBridge.list(true));
    awaitRecord();
    replica.bridge.stop();
    eventually(() -> replica.accounts.problem() != null);

    store.writeRecord(Set.of("moved"));
    replica.moved.sync();
    eventually(() -> replica.loaded().equals(Set.of("stock")));
  }

  @Test
  void readsOwnedNamesWithoutRecord() throws IOException {
    database.execute("CREATE TABLE fairlead_claim (name varchar, is_group boolean)");
    database.execute("CREATE TABLE fairlead_account (name varchar, removing boolean)");
    database.execute("INSERT INTO fairlead_claim VALUES ('moved', FALSE), ('group', TRUE), ('approved', FALSE),"
        + " ('released', FALSE)");
    database.execute("INSERT INTO fairlead_account VALUES ('moved', FALSE), ('released', TRUE), ('tentative', FALSE)");

    Replica replica = new Replica("moved", "group", "approved", "released", "tentative");
    assertEquals(Set.of("approved", "released", "tentative"), replica.loaded());
  }

  @Test
  void servesAllAccountsBeforeFirstBridgeHasCreatedItsTables() throws IOException {
    assertEquals(Set.of("stock"), new Replica("stock").loaded());
  }

  @Test
  void servesNoBuiltInAccountWhileOwnersAreUnknown() throws Exception {
    connection.close();
    assertEquals(Set.of(), new Replica("stock").loaded());
  }

  @Test
  void servesNoBuiltInAccountUntilRecordIsReadable() throws Exception {
    isCacheDown.set(true);
    Replica replica = new Replica("stock");
    assertNull(replica.repository.getOne("stock"));

    isCacheDown.set(false);
    replica.moved.sync();
    eventually(() -> replica.loaded().equals(Set.of("stock")));
  }

  @Test
  void withheldAgentAccountDoesNotFallBack() throws Exception {
    Replica replica = new Replica("moved", "stock");
    replica.bridge.accountLists.add(FakeBridge.list(true, "moved"));
    awaitRecord("moved");

    replica.source.withholdAgentAccounts();
    assertEquals("stock", AccountSourceTest.names(replica.source));
  }
}
