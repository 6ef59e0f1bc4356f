package io.fairlead.clouddriver.core.accounts;

import com.fasterxml.jackson.annotation.JsonInclude;
import com.netflix.spinnaker.credentials.MapBackedCredentialsRepository;
import com.netflix.spinnaker.credentials.definition.AbstractCredentialsLoader;
import com.netflix.spinnaker.credentials.definition.CredentialsDefinition;
import io.fairlead.clouddriver.core.base.Settings;
import io.fairlead.clouddriver.core.client.BridgeClient;
import io.fairlead.clouddriver.core.client.FakeBridge;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.function.BooleanSupplier;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.io.TempDir;

/** Wraps a fake repository of stored accounts as the core does, with a fake bridge. */
public abstract class StoredAccountsFixture {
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

  public static final class FakeRepository implements Repository {
    final TreeMap<String, CredentialsDefinition> rows = new TreeMap<>();
    public Runnable beforeCreate = () -> {};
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

  protected static final String CAPTURE = "{\"stored\":[\"take-*\"],\"except\":[\"take-not\"]}";

  @TempDir protected Path dir;
  protected FakeBridge bridge;
  protected BridgeClient client;
  protected AccountWatcher accounts;
  protected final FakeRepository delegate = new FakeRepository();
  protected Repository repository;
  private StoredAccounts stored;

  @BeforeEach
  protected void start() throws IOException {
    bridge = new FakeBridge(dir);
    open();
  }

  protected void open() {
    Settings settings = bridge.settings();
    client = new BridgeClient(settings);
    accounts = new AccountWatcher(client, settings);
    stored = new StoredAccounts(accounts, delegate);
    repository = (Repository) stored.createProxy();
  }

  protected Object findStored(String name) {
    return stored.find(name);
  }

  @AfterEach
  protected void stop() {
    accounts.destroy();
    bridge.close();
  }

  protected void sendListAndAwait(String list, BooleanSupplier condition) throws InterruptedException {
    bridge.accountLists.add(list);
    AccountSourceTest.eventually(condition);
  }

  protected String listedNames() {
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
}
