package io.fairlead.clouddriver.core.accounts;

import com.fasterxml.jackson.databind.JsonNode;
import com.netflix.spinnaker.cats.agent.AgentScheduler;
import com.netflix.spinnaker.cats.agent.ExecutionInstrumentation;
import com.netflix.spinnaker.cats.provider.ProviderCache;
import com.netflix.spinnaker.credentials.Credentials;
import com.netflix.spinnaker.credentials.definition.AbstractCredentialsLoader;
import com.netflix.spinnaker.credentials.definition.CredentialsDefinition;
import com.netflix.spinnaker.credentials.definition.CredentialsParser;
import io.fairlead.clouddriver.core.base.Beans;
import io.fairlead.clouddriver.core.base.Clouddriver;
import io.fairlead.clouddriver.core.base.SelfCheck;
import io.fairlead.clouddriver.core.base.Settings;
import io.fairlead.clouddriver.core.client.BridgeClient;
import io.fairlead.clouddriver.core.client.StatusRequest;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.springframework.beans.factory.support.DefaultListableBeanFactory;

/** Connects this package to Clouddriver's account source, loader, storage and credentials factory. */
public final class AccountHooks {
  private static final String SOURCE_BEAN = "fairleadAccountSource";

  public final ClouddriverAccounts clouddriverAccounts;

  private final DefaultListableBeanFactory beans;
  private final Clouddriver clouddriver;
  private final BridgeClient bridge;
  private final SelfCheck selfCheck;
  private final AccountKinds kinds; // Null if this Clouddriver does not support it.
  private final Consumer<Object> credentialsListener;
  private final PollTracker polls;
  private final LostPolls lostPolls;
  private volatile StoredAccounts storedAccounts; // Null if Clouddriver has no account storage.

  /** {@code credentialsListener} gets the credentials of each agent account, before Clouddriver uses them. */
  public AccountHooks(DefaultListableBeanFactory beans, Clouddriver clouddriver, BridgeClient bridge,
      SelfCheck selfCheck, Consumer<Object> credentialsListener) {
    this.credentialsListener = credentialsListener;
    this.beans = beans;
    this.clouddriver = clouddriver;
    this.clouddriverAccounts = new ClouddriverAccounts(beans, clouddriver);
    this.bridge = bridge;
    this.selfCheck = selfCheck;
    this.kinds = createAccountKinds();
    this.polls = new PollTracker(clouddriver::scheduledAgents);
    this.lostPolls = new LostPolls(polls::isRunning, this::isLoaded);
  }

  /**
   * Registers the beans. statusRequest returns each status request to the bridge. statusListener gets each response,
   * and must not block.
   */
  public void registerBeans(Settings settings, Supplier<StatusRequest> statusRequest,
      Consumer<JsonNode> statusListener) {
    Beans.register(beans, "fairleadAccounts", AccountWatcher.class,
        () -> new AccountWatcher(bridge, settings, kinds != null, statusRequest, statusListener));
    Beans.register(beans, SOURCE_BEAN, clouddriverAccounts.accountSourceType(),
        () -> new AccountSource(watcher(), clouddriver.managedAccount, clouddriverAccounts::configuredAccounts));
    Beans.register(beans, "fairleadReloader", AccountReloader.class, this::createReloader);
    Beans.register(beans, "fairleadBuiltInReporter", BuiltInReporter.class,
        () -> new BuiltInReporter(bridge, watcher(), clouddriverAccounts::ownerOf, clouddriverAccounts::otherAccounts,
            clouddriver::otherProviderAccounts, clouddriver::cacheSettings, polls));
    Beans.register(beans, "fairleadPollListener", ExecutionInstrumentation.class, polls::createListener);
  }

  /** Returns the holder of the bridge's account list. The first call creates that bean. */
  public AccountWatcher watcher() {
    return beans.getBean(AccountWatcher.class);
  }

  /** Guards the parser if the bean is the account loader. Call it before the bean is initialized. */
  public void guardLoader(Object bean) {
    if (ClouddriverAccounts.isLoader(bean)) {
      ParserGuard.install(bean, account -> watcher().contains(account));
    }
  }

  /** Returns a proxy for the credentials factory, the account loader or the storage, and any other bean unchanged. */
  public Object wrap(Object bean) {
    if (kinds != null && kinds.isFactory(bean)) {
      return kinds.wrapFactory(bean, credentialsListener);
    }
    if (ClouddriverAccounts.isLoader(bean)) {
      return new SerialLoader<>((AbstractCredentialsLoader<?>) bean, watcher());
    }
    if (ClouddriverAccounts.isRepository(bean)) {
      storedAccounts = new StoredAccounts(watcher(), bean);
      return storedAccounts.createProxy();
    }
    return bean;
  }

  /** Reports whether Clouddriver has loaded a Kubernetes account with this name, built-in or not. */
  public boolean isLoaded(String name) {
    return clouddriverAccounts.serves(name);
  }

  /** Returns a stored account with its secret references resolved. Clouddriver must have account storage. */
  public Object findStored(String name) {
    return storedAccounts.find(name);
  }

  private AccountKinds createAccountKinds() {
    try {
      return new AccountKinds(clouddriver.managedAccount.getClassLoader(), name -> watcher().customKinds(name),
          beans::getBean);
    } catch (ReflectiveOperationException | LinkageError e) {
      selfCheck.addWarning("the plugin cannot extend " + Clouddriver.CREDENTIALS + " (" + e
          + "), so Clouddriver's heap grows with the CRDs of each account");
      return null;
    }
  }

  private AccountReloader createReloader() {
    AccountSource source = (AccountSource) beans.getBean(SOURCE_BEAN);
    MovedAccounts moved = new MovedAccounts(watcher(), new MovedAccountStore(this::findCache, this::findSqlContext));
    AccountReloader reloader = new AccountReloader(watcher(), source, clouddriverAccounts::loader,
        clouddriverAccounts::parser, Clouddriver::loadNamespaces, parser -> checkCommands(source, parser),
        clouddriverAccounts::explainRejection, moved::sync, this::clearLostPolls);
    selfCheck.addSection(() -> selfCheck.error() == null ? reloader.unloaded.toMessage(System.nanoTime()) : Map.of());
    return reloader;
  }

  private void clearLostPolls() {
    Object scheduler = beans.getBeanProvider(AgentScheduler.class).getIfUnique();
    if (scheduler != null && Clouddriver.LOCKING_SCHEDULERS.contains(scheduler.getClass().getName())) {
      lostPolls.clear(scheduler, System.nanoTime());
    }
  }

  private Optional<ProviderCache> findCache() {
    return clouddriver.hasCache() ? Optional.ofNullable(clouddriver.providerCache()) : Optional.empty();
  }

  private Optional<Object> findSqlContext() {
    return selfCheck.usesSqlCache() ? findCache().map(Clouddriver::sqlContext) : Optional.empty();
  }

  /** Withholds all agent accounts if their commands would bypass the plugin. */
  private void checkCommands(AccountSource source, CredentialsParser<CredentialsDefinition, Credentials> parser) {
    Supplier<Credentials> createAccount = () -> parser.parse(source.parse(SelfCheck.ACCOUNT_DEFINITION));
    if (!selfCheck.checkCommands(createAccount, Clouddriver::loadNamespaces)) {
      source.withholdAgentAccounts();
    }
  }
}
