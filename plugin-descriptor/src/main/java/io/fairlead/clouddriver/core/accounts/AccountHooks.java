package io.fairlead.clouddriver.core.accounts;

import com.fasterxml.jackson.databind.JsonNode;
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
import io.fairlead.clouddriver.optional.inspections.Inspections;
import io.fairlead.clouddriver.optional.listing.AccountListing;
import io.fairlead.clouddriver.optional.scans.CredentialResolver;
import io.fairlead.clouddriver.optional.shared.InClusterConfig;
import io.fairlead.clouddriver.optional.shared.SplitService;
import java.nio.file.Path;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.springframework.beans.factory.support.DefaultListableBeanFactory;
import org.springframework.core.env.Environment;

/** Connects this package to Clouddriver's account source, loader, storage and credentials factory. */
public final class AccountHooks {
  /** Where Kubernetes mounts a pod's service account. */
  private static final Path SERVICE_ACCOUNT_DIR = Path.of("/var/run/secrets/kubernetes.io/serviceaccount");
  private static final String SOURCE_BEAN = "fairleadAccountSource";

  private final DefaultListableBeanFactory beans;
  private final Clouddriver clouddriver;
  private final ClouddriverAccounts clouddriverAccounts;
  private final BridgeClient bridge;
  private final SelfCheck selfCheck;
  private final AccountKinds kinds; // Null if this Clouddriver does not support it.

  public AccountHooks(DefaultListableBeanFactory beans, Clouddriver clouddriver, BridgeClient bridge,
      SelfCheck selfCheck) {
    this.beans = beans;
    this.clouddriver = clouddriver;
    this.clouddriverAccounts = new ClouddriverAccounts(beans, clouddriver);
    this.bridge = bridge;
    this.selfCheck = selfCheck;
    this.kinds = createAccountKinds();
  }

  /**
   * Registers the beans. statusHeaders and statusRequest return the headers and the message of each status request to
   * the bridge. statusListener gets each response, and must not block.
   */
  public void registerBeans(Settings settings, Supplier<Map<String, String>> statusHeaders,
      Supplier<Map<String, ?>> statusRequest, Consumer<JsonNode> statusListener) {
    Beans.register(beans, "fairleadAccounts", AccountWatcher.class,
        () -> new AccountWatcher(bridge, settings, kinds != null, statusHeaders, statusRequest, statusListener));
    Beans.register(beans, SOURCE_BEAN, clouddriverAccounts.accountSourceType(),
        () -> new AccountSource(watcher(), clouddriver.managedAccount, clouddriverAccounts::configuredAccounts));
    Beans.register(beans, "fairleadReloader", AccountReloader.class, this::createReloader);
    Beans.register(beans, "fairleadBuiltInReporter", BuiltInReporter.class,
        () -> new BuiltInReporter(bridge, watcher(), clouddriverAccounts::ownerOf, clouddriverAccounts::otherAccounts,
            clouddriver::otherProviderAccounts));
    // The other services of a split Clouddriver can have other service accounts, and deploy nothing.
    if (SplitService.runsOperations(beans.getBean(Environment.class))) {
      Beans.register(beans, "fairleadInspections", Inspections.class, this::createInspections);
    }
    Beans.register(beans, "fairleadStorage", AccountStorageProxy.class, this::createStorageProxy);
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
      return kinds.wrapFactory(bean, new AccountListing()::optimize);
    }
    if (ClouddriverAccounts.isLoader(bean)) {
      return new SerialLoader<>((AbstractCredentialsLoader<?>) bean, watcher());
    }
    if (ClouddriverAccounts.isRepository(bean)) {
      return beans.getBean(AccountStorageProxy.class).wrap(bean);
    }
    return bean;
  }

  /** Reports whether Clouddriver has loaded a Kubernetes account with this name, built-in or not. */
  public boolean isLoaded(String name) {
    return clouddriverAccounts.serves(name);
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

  private AccountStorageProxy createStorageProxy() {
    return new AccountStorageProxy(bridge, watcher(), clouddriver.managedAccount, clouddriverAccounts::serves,
        clouddriverAccounts::otherAccounts,
        new CredentialResolver(clouddriverAccounts::localPath, SERVICE_ACCOUNT_DIR, System::getenv));
  }

  private Inspections createInspections() {
    AccountWatcher accounts = watcher();
    return new Inspections(bridge, () -> accounts.problem() == null, accounts.builtIn::findDefinition,
        clouddriverAccounts::kubectlPrefix, new InClusterConfig(SERVICE_ACCOUNT_DIR, System::getenv),
        beans.getBean(Environment.class).getProperty("kubernetes.v2.apply-app-labels", Boolean.class, true));
  }

  private AccountReloader createReloader() {
    AccountSource source = (AccountSource) beans.getBean(SOURCE_BEAN);
    MovedAccounts moved = new MovedAccounts(watcher(), new MovedAccountStore(this::findCache, this::findSqlContext));
    AccountReloader reloader = new AccountReloader(watcher(), source, clouddriverAccounts::loader,
        clouddriverAccounts::parser, Clouddriver::loadNamespaces, parser -> checkCommands(source, parser),
        clouddriverAccounts::explainRejection, moved::sync);
    selfCheck.addSection(() -> selfCheck.error() == null ? reloader.unloaded.toMessage(System.nanoTime()) : Map.of());
    return reloader;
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
