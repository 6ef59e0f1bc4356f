package io.fairlead.clouddriver.core;

import com.netflix.spinnaker.clouddriver.jobs.JobExecutor;
import io.fairlead.clouddriver.core.accounts.AccountHooks;
import io.fairlead.clouddriver.core.accounts.AccountWatcher;
import io.fairlead.clouddriver.core.base.Clouddriver;
import io.fairlead.clouddriver.core.base.HealthIndicators;
import io.fairlead.clouddriver.core.base.HealthReport;
import io.fairlead.clouddriver.core.base.SelfCheck;
import io.fairlead.clouddriver.core.base.Settings;
import io.fairlead.clouddriver.core.cache.CacheHooks;
import io.fairlead.clouddriver.core.client.BridgeClient;
import io.fairlead.clouddriver.core.client.BridgeRetry;
import io.fairlead.clouddriver.core.client.StatusRequest;
import io.fairlead.clouddriver.core.commands.AgentJobExecutor;
import io.fairlead.clouddriver.core.commands.AgentWait;
import io.fairlead.clouddriver.core.queries.QueryListener;
import java.util.function.BooleanSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.beans.factory.support.DefaultListableBeanFactory;
import org.springframework.core.env.Environment;

/**
 * Wires the core: commands, the account list, cache protection and the client. {@link #extend} and {@link #wrap} are
 * the complete list of the beans that the core changes. The public members are for the optional parts.
 */
public final class Core {
  private static final Logger log = LoggerFactory.getLogger(Core.class);

  public final DefaultListableBeanFactory beans;
  public final Environment environment;
  public final Clouddriver clouddriver;
  public final SelfCheck selfCheck;
  public final BridgeClient bridge;
  public final AccountHooks accountHooks;
  public final AgentWait agentWait;

  private final Settings settings;
  private final CacheHooks cacheHooks;
  /** All optional parts, as one that never throws. */
  private final Part parts;
  private volatile AgentJobExecutor executor;
  private volatile BooleanSupplier allowsGroupWrites = () -> false;
  private volatile BooleanSupplier hasLostHealthResults = () -> false;

  /** The self-check must already know where Clouddriver keeps its cache. */
  public Core(DefaultListableBeanFactory beans, Clouddriver clouddriver, SelfCheck selfCheck, Part parts) {
    this.beans = beans;
    this.environment = beans.getBean(Environment.class);
    this.clouddriver = clouddriver;
    this.selfCheck = selfCheck;
    this.parts = parts;
    this.settings = Settings.read(environment, selfCheck::addSettingError);
    this.bridge = new BridgeClient(settings);
    this.agentWait =
        new AgentWait(Settings.readMaxTaskThreads(environment, selfCheck::addSettingError) / 2, AgentWait.INTERVAL);
    this.accountHooks = new AccountHooks(beans, clouddriver, bridge, selfCheck, parts::extend);
    this.cacheHooks = new CacheHooks(beans, bridge, selfCheck, name -> accounts().snapshot().accounts.get(name));
  }

  public void registerBeans(String version) {
    log.info("Fairlead {}: bridge {}, credentials {}, state directory {}", version, settings.bridge,
        settings.certificateFile == null ? settings.secretFile : settings.certificateFile, settings.stateDir);
    accountHooks.registerBeans(settings, this::buildStatusRequest, parts::onStatus);
    cacheHooks.registerBeans();
    HealthIndicators.register(beans, this::reportHealth);
  }

  /** Modifies the fields of a bean that is not initialized yet. */
  public void extend(Object bean) {
    if (bean.getClass().getName().equals(Clouddriver.SQL_CONTEXT)) {
      QueryListener.install(bean);
    } else {
      accountHooks.guardLoader(bean);
    }
  }

  /** Returns the replacement for an initialized bean, or the bean itself. */
  public Object wrap(Object bean, String name) {
    if (bean instanceof JobExecutor) {
      log.info("Fairlead: intercepting commands for agent accounts from {} ({})", name,
          bean.getClass().getSimpleName());
      executor = new AgentJobExecutor((JobExecutor) bean, bridge, settings.commandTimeout, BridgeClient.IDLE_TIMEOUT,
          BridgeRetry.DEFAULT, agentWait, this::findWriteRejection, parts::addToCommand);
      return executor;
    }
    return accountHooks.wrap(cacheHooks.wrap(bean));
  }

  /** Reports the hooks that found no bean. Call it after Clouddriver has created all beans. */
  public void reportMissingHooks() {
    cacheHooks.reportMissingHooks();
  }

  /** Returns the holder of the bridge's account list. The first call creates that bean, so no constructor calls it. */
  public AccountWatcher accounts() {
    return accountHooks.watcher();
  }

  /** Reports whether the bridge serves an account or a group with this name. */
  public boolean isAgentAccount(String name) {
    return accounts().contains(name);
  }

  public boolean isGroup(String name) {
    return accounts().isGroup(name);
  }

  /** Returns the executor of commands, or null if Clouddriver has not created its own yet. */
  public AgentJobExecutor executor() {
    return executor;
  }

  /**
   * Lets commands change groups while a condition holds. The core alone rejects them, because it can neither plan a
   * rollout nor stop one whose pipeline was canceled.
   */
  public void allowGroupWrites(BooleanSupplier condition) {
    allowsGroupWrites = condition;
  }

  /**
   * Rejects the changes of single accounts while a condition holds, because their stages could succeed without the
   * bridge's health results. A group does not depend on those results, because the bridge checks its waves.
   */
  public void rejectAccountWrites(BooleanSupplier condition) {
    hasLostHealthResults = condition;
  }

  private String findWriteRejection(String name) {
    if (!allowsGroupWrites.getAsBoolean() && isGroup(name)) {
      return "group \"" + name + "\" cannot be changed, because the plugin's part for rollouts is missing or has "
          + "failed (see \"fairlead doctor\"); run the stage on each member's account";
    }
    if (hasLostHealthResults.getAsBoolean() && !isGroup(name)) {
      return "account \"" + name + "\" cannot be changed, because the plugin's part for health checks has failed "
          + "(see \"fairlead doctor\"); deploy to a group, or use \"fairlead kubectl\"";
    }
    return null;
  }

  private StatusRequest buildStatusRequest() {
    StatusRequest request = new StatusRequest();
    parts.addToStatus(request);
    request.selfCheck.putAll(selfCheck.toMessage());
    return request;
  }

  private HealthReport reportHealth() {
    AccountWatcher accounts = accounts();
    return HealthReport.of(accounts.problem(), accounts.listAccounts().size(), accounts.status(), selfCheck);
  }
}
