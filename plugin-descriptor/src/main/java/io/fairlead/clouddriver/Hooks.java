package io.fairlead.clouddriver;

import com.netflix.spinnaker.clouddriver.data.task.TaskRepository;
import com.netflix.spinnaker.clouddriver.jobs.JobExecutor;
import io.fairlead.clouddriver.core.accounts.AccountHooks;
import io.fairlead.clouddriver.core.accounts.AccountWatcher;
import io.fairlead.clouddriver.core.base.Beans;
import io.fairlead.clouddriver.core.base.Clouddriver;
import io.fairlead.clouddriver.core.base.HealthIndicators;
import io.fairlead.clouddriver.core.base.HealthReport;
import io.fairlead.clouddriver.core.base.SelfCheck;
import io.fairlead.clouddriver.core.base.Settings;
import io.fairlead.clouddriver.core.cache.CleanupGuard;
import io.fairlead.clouddriver.core.cache.Polls;
import io.fairlead.clouddriver.core.client.BridgeClient;
import io.fairlead.clouddriver.core.client.BridgeRetry;
import io.fairlead.clouddriver.core.commands.AgentJobExecutor;
import io.fairlead.clouddriver.core.queries.QueryListener;
import io.fairlead.clouddriver.optional.deck.DeckViews;
import io.fairlead.clouddriver.optional.deck.GroupSearch;
import io.fairlead.clouddriver.optional.fiat.FiatClient;
import io.fairlead.clouddriver.optional.fiat.FiatMonitor;
import io.fairlead.clouddriver.optional.health.DeckStatus;
import io.fairlead.clouddriver.optional.health.StatusInterceptor;
import io.fairlead.clouddriver.optional.probes.HeaderReport;
import io.fairlead.clouddriver.optional.probes.Probes;
import io.fairlead.clouddriver.optional.reads.ReadHooks;
import io.fairlead.clouddriver.optional.rollout.RolloutHooks;
import io.fairlead.clouddriver.optional.shared.HoldLimiter;
import io.fairlead.clouddriver.optional.shared.HoldSettings;
import io.fairlead.clouddriver.optional.shared.UserAccess;
import io.fairlead.clouddriver.optional.sql.SqlSyntax;
import io.fairlead.clouddriver.optional.sql.TaskOrder;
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
import org.springframework.core.env.Environment;

/**
 * Wires the plugin's packages together, and passes Clouddriver's beans to them while those beans are created. The two
 * post-processing methods are the complete list of the beans that the plugin modifies or wraps.
 */
final class Hooks implements BeanPostProcessor {
  private static final Logger log = LoggerFactory.getLogger(Hooks.class);

  private final DefaultListableBeanFactory beans;
  private final Clouddriver clouddriver;
  private final Settings settings;
  private final BridgeClient bridge;
  private final AccountHooks accountHooks;
  private final RolloutHooks rolloutHooks;
  private final ReadHooks readHooks;
  private final HoldLimiter limiter;
  private final Probes probes;
  private final SelfCheck selfCheck = new SelfCheck();
  private final Predicate<String> isAgentAccount = account -> accounts().contains(account);
  private final Predicate<String> isGroup = account -> accounts().isGroup(account);
  private final UserAccess userAccess = new UserAccess(isGroup);
  private final Set<String> missingControllers = ConcurrentHashMap.newKeySet();
  private volatile AgentJobExecutor executor;
  private volatile boolean protectsPolls, guardsCleanup;

  Hooks(DefaultListableBeanFactory beans, Clouddriver clouddriver) {
    this.beans = beans;
    this.clouddriver = clouddriver;
    Environment environment = beans.getBean(Environment.class);
    this.settings = Settings.read(environment, selfCheck::addSettingError);
    this.selfCheck.setCache(Preconditions.findCache(environment));
    this.bridge = new BridgeClient(settings);

    this.readHooks = new ReadHooks(beans, clouddriver, selfCheck);
    this.probes = new Probes(environment, address -> clouddriver.httpClient("clouddriver", address));
    this.accountHooks = new AccountHooks(beans, clouddriver, bridge, selfCheck);
    this.rolloutHooks = new RolloutHooks(beans, clouddriver, bridge, selfCheck, isAgentAccount, isGroup,
        name -> accounts().find(name));
    this.limiter = new HoldLimiter(
        HoldSettings.read(environment, HoldSettings.orcaReadTimeout(environment), selfCheck::addSettingError),
        System::nanoTime);
  }

  void install(String version) {
    log.info("Fairlead {}: bridge {}, credentials {}, state directory {}", version, settings.bridge,
        settings.certificateFile == null ? settings.secretFile : settings.certificateFile, settings.stateDir);
    HeaderReport headerReport = new HeaderReport(clouddriver::accountNames);
    Beans.register(beans, "fairleadHeaderReport", HeaderReport.class, () -> headerReport);
    accountHooks.registerBeans(settings, headerReport::headers,
        () -> probes.addResults(selfCheck.toMessage(userAccess.isFiatEnabled())), probes::onStatus);
    Beans.register(beans, "fairleadAnchors", CleanupGuard.class, () -> new CleanupGuard(bridge));
    rolloutHooks.registerBeans();
    Beans.register(beans, "fairleadFiatMonitor", FiatMonitor.class, this::createFiatMonitor);
    HealthIndicators.register(beans, this::reportHealth);

    missingControllers.addAll(
        List.of(Clouddriver.OPERATIONS_CONTROLLER, Clouddriver.MANIFEST_CONTROLLER, Clouddriver.JOB_CONTROLLER));
    Beans.register(beans, "fairleadControllerCheck", SmartInitializingSingleton.class, () -> this::reportMissingHooks);
    Beans.register(beans, "fairleadProbes", Probes.class, () -> probes);
    // Probes start after Clouddriver has created all beans, so that they cannot interfere with its startup.
    Beans.register(beans, "fairleadCacheProbe", SmartInitializingSingleton.class, () -> this::enableProbes);
    readHooks.registerBeans(() -> accounts().snapshot()::isAgentAccount, isAgentAccount.or(accountHooks::isLoaded));

    // Add the post-processor directly, not as a bean, so that it sees every bean.
    beans.addBeanPostProcessor(this);
  }

  @Override
  public Object postProcessBeforeInitialization(Object bean, String name) {
    missingControllers.remove(bean.getClass().getName());
    return guard(bean, () -> {
      userAccess.observeBean(bean);
      extend(bean);
      return bean;
    });
  }

  @Override
  public Object postProcessAfterInitialization(Object bean, String name) {
    return guard(bean, () -> wrap(bean, name));
  }

  /** Modifies the fields of a bean that is not initialized yet. */
  private void extend(Object bean) {
    switch (bean.getClass().getName()) {
      case Clouddriver.OPERATIONS_CONTROLLER:
        rolloutHooks.extendController(bean, () -> executor, limiter);
        break;
      case Clouddriver.OPERATIONS_SERVICE:
        rolloutHooks.extendService(bean);
        break;
      case Clouddriver.MANIFEST_CONTROLLER:
        extendManifestController(bean);
        break;
      case Clouddriver.MANIFEST_PROVIDER:
        propagateUser(bean, "executorService");
        break;
      case Clouddriver.SEARCH_CONTROLLER:
        extendSearchController(bean);
        break;
      case Clouddriver.JOB_CONTROLLER:
        new StatusInterceptor(limiter, isAgentAccount, selfCheck::addWarning).installForJobs(bean);
        break;
      case Clouddriver.HANDLER_ADAPTER:
        readHooks.extendHandlerAdapter(bean);
        break;
      case Clouddriver.SQL_CONTEXT:
        TaskOrder.install(bean);
        QueryListener.install(bean);
        selfCheck.addSqlContext(SqlSyntax.isMysqlOnly(bean));
        break;
      default:
        accountHooks.guardLoader(bean);
    }
  }

  /** Returns the replacement for an initialized bean, or the bean itself. */
  private Object wrap(Object bean, String name) {
    if (bean instanceof JobExecutor) {
      log.info("Fairlead: intercepting commands for agent accounts from {} ({})", name,
          bean.getClass().getSimpleName());
      executor = new AgentJobExecutor((JobExecutor) bean, bridge, settings.commandTimeout, BridgeClient.IDLE_TIMEOUT,
          BridgeRetry.DEFAULT, userAccess);
      return executor;
    }
    if (bean.getClass().getName().equals(Clouddriver.UNKNOWN_AGENT_CLEANUP)) {
      return wrapCleanup(bean);
    }
    if (bean.getClass().getName().equals(Clouddriver.CACHING_AGENT_DISPATCHER)) {
      return wrapDispatcher(bean);
    }
    Object wrapped = accountHooks.wrap(bean);
    return wrapped == bean ? readHooks.wrap(bean) : wrapped;
  }

  private void extendManifestController(Object controller) {
    propagateUser(controller, "requestQueue");
    new StatusInterceptor(limiter, isAgentAccount, selfCheck::addWarning)
        .installForManifests(controller, new DeckStatus(this::findCachedApplication));
    if (!new DeckViews(bridge, userAccess).install(controller)) {
      selfCheck.addWarning("the plugin cannot extend " + Clouddriver.MANIFEST_CONTROLLER
          + ", so Deck shows no rollouts or banners");
    }
  }

  private String findCachedApplication(String type, String id) {
    return readHooks.isTableMissing(type) ? null : DeckStatus.readApplication(clouddriver.providerCache(), type, id);
  }

  private void extendSearchController(Object controller) {
    if (!new GroupSearch(new DeckViews(bridge, userAccess), userAccess).install(controller)) {
      selfCheck.addWarning("the plugin cannot extend " + Clouddriver.SEARCH_CONTROLLER
          + ", so Deck's resource pickers are empty for groups");
    }
  }

  private void propagateUser(Object bean, String executorField) {
    if (!userAccess.propagateThrough(bean, executorField)) {
      selfCheck.addWarning(bean.getClass().getName() + " has no " + executorField
          + ", so reads of groups with restricted members may be denied");
    }
  }

  private Object wrapCleanup(Object cleanup) {
    Object proxy = beans.getBean(CleanupGuard.class).wrap(cleanup);
    guardsCleanup = true;
    return proxy;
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

  private AccountWatcher accounts() {
    return accountHooks.watcher();
  }

  private HealthReport reportHealth() {
    AccountWatcher accounts = accounts();
    return HealthReport.of(accounts.problem(), accounts.listAccounts().size(), accounts.status(), selfCheck);
  }

  private void enableProbes() {
    probes.enableCacheProbe(beans, clouddriver, types -> ReadHooks.checkTables(clouddriver, types));
    TaskRepository tasks = rolloutHooks.taskRepository();
    if (tasks != null) {
      probes.enableTaskProbe(tasks, rolloutHooks::hasReceivedOperation, selfCheck::addWarning);
    }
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
    boolean runsCleanup = selfCheck.usesSqlCache() && CleanupGuard.isCleanupEnabled(beans.getBean(Environment.class));
    if (runsCleanup && !guardsCleanup) {
      selfCheck.addWarning("the plugin cannot extend " + Clouddriver.UNKNOWN_AGENT_CLEANUP + ", so that job deletes "
          + "the cached resources of agent accounts; set " + CleanupGuard.CLEANUP_SETTING + " to false");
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
}
