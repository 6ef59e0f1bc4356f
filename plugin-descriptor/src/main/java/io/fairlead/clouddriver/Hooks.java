package io.fairlead.clouddriver;

import com.netflix.spinnaker.clouddriver.jobs.JobExecutor;
import com.netflix.spinnaker.credentials.definition.AbstractCredentialsLoader;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Predicate;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.beans.factory.support.DefaultListableBeanFactory;
import org.springframework.beans.factory.support.RootBeanDefinition;
import org.springframework.core.ResolvableType;
import org.springframework.core.env.Environment;

/** Registers the plugin's beans, and wraps or modifies Clouddriver's beans while they are created. */
final class Hooks implements BeanPostProcessor {
  private static final Logger log = LoggerFactory.getLogger(Hooks.class);

  /** Where Kubernetes mounts a pod's service account. */
  private static final Path SERVICE_ACCOUNT_DIR = Path.of("/var/run/secrets/kubernetes.io/serviceaccount");

  private final DefaultListableBeanFactory beans;
  private final Clouddriver clouddriver;
  private final Settings settings;
  private final BridgeClient bridge;
  private final HoldLimiter limiter;
  private final TaskLeases leases;
  private final StageReporter stages;
  private final AccountKinds kinds; // Null if this Clouddriver does not support it.
  private final OperationInputs inputs = new OperationInputs(account -> accounts().isGroup(account));
  private final SelfCheck selfCheck = new SelfCheck();
  private final Probes probes;
  private final ReadInterceptor reads = new ReadInterceptor(Clouddriver.CACHE_UTILS, Clouddriver.VIEW_PROVIDERS,
      System::currentTimeMillis, selfCheck::setReadPath);
  private final boolean usesFastReads;
  private final Predicate<String> isAgentAccount = account -> accounts().contains(account);
  private final UserAccess userAccess = new UserAccess(account -> accounts().isGroup(account));
  private final Set<String> missingControllers = ConcurrentHashMap.newKeySet();
  private volatile AgentJobExecutor executor;
  private volatile OperationInterceptor operations;
  private volatile boolean protectsPolls;

  Hooks(DefaultListableBeanFactory beans, Clouddriver clouddriver) {
    this.beans = beans;
    this.clouddriver = clouddriver;
    Environment environment = beans.getBean(Environment.class);
    this.settings = Settings.read(environment, selfCheck::addSettingError);
    this.selfCheck.setCache(Preconditions.findCache(environment));
    this.usesFastReads = Settings.readBoolean(environment, Settings.PREFIX + "fastReads", selfCheck::addSettingError)
        && selfCheck.usesSqlCache();
    this.bridge = new BridgeClient(settings);
    this.probes = new Probes(environment, address -> clouddriver.httpClient("clouddriver", address));
    this.kinds = createAccountKinds();
    this.leases = new TaskLeases(bridge, SplitService.runsOperations(environment));
    this.stages =
        new StageReporter(bridge, this::createOrcaClient, selfCheck::setOrcaError, StageReporter.LIST_INTERVAL);
    this.limiter = new HoldLimiter(
        HoldSettings.read(environment, Clouddriver.orcaReadTimeout(environment), selfCheck::addSettingError),
        System::nanoTime);
  }

  void install(String version) {
    log.info("Fairlead {}: bridge {}, credentials {}, state directory {}", version, settings.bridge,
        settings.certificateFile == null ? settings.secretFile : settings.certificateFile, settings.stateDir);
    HeaderReport headerReport = new HeaderReport(clouddriver::accountNames);
    registerBean("fairleadHeaderReport", HeaderReport.class, () -> headerReport);
    registerBean("fairleadAccounts", AccountWatcher.class,
        () -> new AccountWatcher(bridge, settings, kinds != null, headerReport::headers,
            () -> probes.addResults(selfCheck.toMessage(userAccess.isFiatEnabled())), probes::onStatus));
    registerBean("fairleadAccountSource", clouddriver.accountSourceType(),
        () -> new AccountSource(accounts(), clouddriver.managedAccount, clouddriver::configuredAccounts));
    registerBean("fairleadReloader", AccountReloader.class, this::createReloader);
    registerBean("fairleadTaskLeases", TaskLeases.class, () -> leases);
    registerBean("fairleadBuiltInReporter", BuiltInReporter.class,
        () -> new BuiltInReporter(bridge, accounts(), clouddriver::ownerOf, clouddriver::otherAccounts,
            () -> Clouddriver.otherProviderAccounts(beans)));
    // The other services of a split Clouddriver can have other service accounts, and deploy nothing.
    if (SplitService.runsOperations(beans.getBean(Environment.class))) {
      registerBean("fairleadInspections", Inspections.class, this::createInspections);
    }
    registerBean("fairleadStorage", AccountStorageProxy.class,
        () -> new AccountStorageProxy(bridge, accounts(), clouddriver.managedAccount, clouddriver::serves,
            clouddriver::otherAccounts,
            new CredentialResolver(clouddriver::localPath, SERVICE_ACCOUNT_DIR, System::getenv)));
    registerBean("fairleadAnchors", CleanupGuard.class, () -> new CleanupGuard(bridge));
    registerBean("fairleadStageReporter", StageReporter.class, () -> stages);
    registerBean("fairleadFiatMonitor", FiatMonitor.class, this::createFiatMonitor);
    HealthIndicators.register(beans, () -> HealthReport.of(accounts(), selfCheck));

    missingControllers.addAll(
        List.of(Clouddriver.OPERATIONS_CONTROLLER, Clouddriver.MANIFEST_CONTROLLER, Clouddriver.JOB_CONTROLLER));
    registerBean("fairleadControllerCheck", SmartInitializingSingleton.class, () -> this::reportMissingHooks);
    registerBean("fairleadProbes", Probes.class, () -> probes);
    // Probes start after Clouddriver has created all beans, so that they cannot interfere with its startup.
    registerBean("fairleadProbeStarter", SmartInitializingSingleton.class, () -> this::enableProbes);
    if (usesFastReads) {
      registerBean("fairleadReads", ReadInterceptor.class, () -> reads);
      registerBean("fairleadReadsStarter", SmartInitializingSingleton.class,
          () -> () -> reads.start(clouddriver::cacheDatabase, () -> accounts().snapshot()::isAgentAccount,
              isAgentAccount.or(clouddriver::serves), ReadInterceptor.CHECK_INTERVAL));
    } else if (selfCheck.usesSqlCache()) {
      selfCheck.setReadPath(ReadInterceptor.ReadPath.DISABLED, "");
    }
    // Add the post-processor directly, not as a bean, so that it sees every bean.
    beans.addBeanPostProcessor(this);
  }

  private AccountWatcher accounts() {
    return beans.getBean(AccountWatcher.class);
  }

  private void enableProbes() {
    Environment environment = beans.getBean(Environment.class);
    probes.cache.enable(clouddriver.hasCache() ? clouddriver : null,
        environment.getProperty("sql.table-namespace", ""));
    if (operations != null && operations.repository() != null) {
      probes.tasks.enable(new TaskRepositoryCheck(operations.repository(),
          () -> SplitService.needsTasks(environment, operations.hasReceivedOperation()), selfCheck::addWarning));
    }
  }

  private AccountKinds createAccountKinds() {
    try {
      return new AccountKinds(clouddriver.managedAccount.getClassLoader(), name -> accounts().customKinds(name));
    } catch (ReflectiveOperationException | LinkageError e) {
      selfCheck.addWarning("the plugin cannot extend " + Clouddriver.CREDENTIALS + " (" + e
          + "), so Clouddriver's heap grows with the CRDs of each account");
      return null;
    }
  }

  private OrcaClient createOrcaClient() throws IOException {
    return new OrcaClient(beans.getBean(Environment.class).getProperty(OrcaClient.ADDRESS_SETTING, ""),
        address -> clouddriver.httpClient("orca", address));
  }

  private FiatMonitor createFiatMonitor() {
    Environment environment = beans.getBean(Environment.class);
    FiatMonitor monitor = new FiatMonitor(bridge, userAccess::isFiatEnabled,
        () -> new FiatClient(environment.getProperty("services.fiat.base-url", ""),
            address -> clouddriver.httpClient("fiat", address)), FiatMonitor.INTERVAL);
    selfCheck.addSection(monitor::toMessage);
    selfCheck.addSection(() -> Map.of("fiatFallback", userAccess.isFallbackEnabled()));
    return monitor;
  }

  private Inspections createInspections() {
    AccountWatcher accounts = accounts();
    return new Inspections(bridge, () -> accounts.problem() == null, accounts.builtIn::findDefinition,
        clouddriver::kubectlPrefix, new InClusterConfig(SERVICE_ACCOUNT_DIR, System::getenv),
        beans.getBean(Environment.class).getProperty("kubernetes.v2.apply-app-labels", Boolean.class, true));
  }

  private AccountReloader createReloader() {
    AccountSource source = (AccountSource) beans.getBean("fairleadAccountSource");
    AccountReloader reloader = new AccountReloader(accounts(), source, clouddriver::loader, clouddriver::parser,
        Clouddriver::loadNamespaces, parser -> {
          if (!selfCheck.checkCommands(() -> parser.parse(source.parse(SelfCheck.ACCOUNT_DEFINITION)),
              Clouddriver::loadNamespaces)) {
            source.withholdAgentAccounts();
          }
        }, clouddriver::explainRejection);
    selfCheck.addSection(() -> selfCheck.error() == null ? reloader.unloaded.toMessage(System.nanoTime()) : Map.of());
    return reloader;
  }

  @Override
  public Object postProcessBeforeInitialization(Object bean, String name) {
    String type = bean.getClass().getName();
    missingControllers.remove(type);
    return guard(bean, () -> {
      userAccess.observeBean(bean);
      if (type.equals(Clouddriver.OPERATIONS_CONTROLLER)) {
        operations = new OperationInterceptor(bridge, isAgentAccount, account -> accounts().isGroup(account),
            () -> executor, new TaskHolds(limiter, isAgentAccount, TaskHolds.RECHECK_INTERVAL, stages), leases, inputs);
        operations.install(bean);
      } else if (type.equals(Clouddriver.OPERATIONS_SERVICE) && !inputs.install(bean)) {
        selfCheck.addWarning("the plugin cannot extend " + type + ", so rollouts fail when Clouddriver restarts");
      } else if (type.equals(Clouddriver.MANIFEST_CONTROLLER)) {
        propagateUser(bean, "requestQueue");
        new StatusInterceptor(limiter, isAgentAccount).installForManifests(bean,
            new DeckStatus((kind, id) -> reads.isTableMissing(kind) ? null : clouddriver.cachedApplication(kind, id)));
        if (!new DeckViews(bridge, userAccess).install(bean)) {
          selfCheck.addWarning("the plugin cannot extend " + type + ", so Deck shows no rollouts or banners");
        }
      } else if (type.equals(Clouddriver.MANIFEST_PROVIDER)) {
        propagateUser(bean, "executorService");
      } else if (type.equals(Clouddriver.SEARCH_CONTROLLER)
          && !new GroupSearch(new DeckViews(bridge, userAccess), userAccess).install(bean)) {
        selfCheck.addWarning("the plugin cannot extend " + type + ", so Deck's resource pickers are empty for groups");
      } else if (type.equals(Clouddriver.JOB_CONTROLLER)) {
        new StatusInterceptor(limiter, isAgentAccount).installForJobs(bean);
      } else if (usesFastReads && type.equals(Clouddriver.HANDLER_ADAPTER)) {
        guardEmptyResponses(bean);
      } else if (Clouddriver.isLoader(bean)) {
        ParserGuard.install(bean, isAgentAccount);
      } else if (type.equals(Clouddriver.SQL_CONTEXT)) {
        TaskOrder.install(bean);
        QueryListener.install(bean);
        selfCheck.addSqlContext(SqlSyntax.isMysqlOnly(bean));
      }
      return bean;
    });
  }

  @Override
  public Object postProcessAfterInitialization(Object bean, String name) {
    return guard(bean, () -> {
      if (bean instanceof JobExecutor) {
        log.info("Fairlead: intercepting commands for agent accounts from {} ({})", name,
            bean.getClass().getSimpleName());
        executor = new AgentJobExecutor((JobExecutor) bean, bridge, settings.commandTimeout, BridgeClient.IDLE_TIMEOUT,
            BridgeRetry.DEFAULT, userAccess);
        return executor;
      }
      if (bean.getClass().getName().equals(Clouddriver.UNKNOWN_AGENT_CLEANUP)) {
        return beans.getBean(CleanupGuard.class).wrap(bean);
      }
      if (bean.getClass().getName().equals(Clouddriver.CACHING_AGENT_DISPATCHER)) {
        return wrapDispatcher(bean);
      }
      if (kinds != null && kinds.isFactory(bean)) {
        return kinds.wrapFactory(bean, new AccountListing()::optimize);
      }
      if (Clouddriver.isLoader(bean)) {
        return new SerialLoader<>((AbstractCredentialsLoader<?>) bean, accounts());
      }
      if (Clouddriver.isRepository(bean)) {
        return beans.getBean(AccountStorageProxy.class).wrap(bean);
      }
      if (usesFastReads && bean.getClass().getName().equals(Clouddriver.FIAT_EVALUATOR)) {
        return indexGrants(bean);
      }
      return usesFastReads ? reads.wrap(bean) : bean;
    });
  }

  private void guardEmptyResponses(Object adapter) {
    try {
      EmptyResponseGuard.install(adapter);
    } catch (ReflectiveOperationException e) {
      selfCheck.addWarning("the plugin cannot extend " + Clouddriver.HANDLER_ADAPTER + " (" + e
          + "), so a failed search returns an empty result");
    }
  }

  private Object indexGrants(Object evaluator) {
    try {
      return AccountGrants.wrap(evaluator);
    } catch (ReflectiveOperationException | RuntimeException e) {
      selfCheck.addWarning("the plugin cannot extend " + Clouddriver.FIAT_EVALUATOR + " (" + e
          + "), so views with thousands of accounts are slower");
      return evaluator;
    }
  }

  private void propagateUser(Object bean, String executorField) {
    if (!userAccess.propagateThrough(bean, executorField)) {
      selfCheck.addWarning(bean.getClass().getName() + " has no " + executorField
          + ", so reads of groups with restricted members may be denied");
    }
  }

  private Object wrapDispatcher(Object dispatcher) {
    try {
      Object proxy = new Polls(name -> accounts().snapshot().accounts.get(name)).wrapDispatcher(dispatcher);
      protectsPolls = Arrays.stream(dispatcher.getClass().getMethods())
          .anyMatch(method -> method.getName().equals(Clouddriver.BUILD_CACHING_AGENTS));
      return proxy;
    } catch (RuntimeException e) {
      log.warn("Fairlead: cannot extend {}", Clouddriver.CACHING_AGENT_DISPATCHER, e);
      return dispatcher;
    }
  }

  /** Reports the hooks that found no bean. It runs after Clouddriver has created all beans. */
  private void reportMissingHooks() {
    missingControllers.forEach(controller -> selfCheck.addWarning("this Clouddriver has no " + controller
        + ", so the holds, health results and validation of its endpoints are disabled"));
    if (!userAccess.hasFiatClient()) {
      selfCheck.addWarning("this Clouddriver has no Fiat client, so the plugin cannot look up roles, and all users "
          + "are denied access to groups with restricted members");
    }
    if (!protectsPolls && !selfCheck.usesSqlCache()) {
      selfCheck.addWarning("the plugin cannot extend " + Clouddriver.CACHING_AGENT_DISPATCHER
          + ", so a disconnected agent can empty the views of its accounts");
    }
  }

  /** Runs a hook. If the hook needs a class or method that this Clouddriver lacks, the bean stays as it is. */
  private Object guard(Object bean, Supplier<Object> hook) {
    try {
      return hook.get();
    } catch (LinkageError e) {
      selfCheck.addWarning("the plugin cannot extend " + bean.getClass().getName() + " (" + e + ")");
      return bean;
    }
  }

  private <T> void registerBean(String name, Class<T> type, Supplier<T> factory) {
    registerBean(name, ResolvableType.forClass(type), factory);
  }

  private void registerBean(String name, ResolvableType type, Supplier<?> factory) {
    RootBeanDefinition definition = new RootBeanDefinition();
    definition.setTargetType(type);
    definition.setInstanceSupplier(factory);
    beans.registerBeanDefinition(name, definition);
  }
}
