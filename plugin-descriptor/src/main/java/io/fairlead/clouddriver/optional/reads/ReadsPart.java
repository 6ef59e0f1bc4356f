package io.fairlead.clouddriver.optional.reads;

import io.fairlead.clouddriver.core.Core;
import io.fairlead.clouddriver.core.Part;
import io.fairlead.clouddriver.core.PartContext;
import io.fairlead.clouddriver.core.base.Clouddriver;
import io.fairlead.clouddriver.core.base.Reflection;
import io.fairlead.clouddriver.core.base.SelfCheck;
import io.fairlead.clouddriver.core.base.Settings;
import io.fairlead.clouddriver.core.client.StatusRequest;
import io.fairlead.clouddriver.optional.shared.CacheTables;
import java.lang.reflect.Method;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;
import org.jooq.DSLContext;
import org.jooq.SQLDialect;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

/** Connects this package to Clouddriver's view providers, Fiat's client and Spring's response handling. */
public final class ReadsPart implements Part, CacheTables {
  private final Core core;
  private final Clouddriver clouddriver;
  private final SelfCheck selfCheck;
  private final ReadInterceptor reads;
  private final boolean isEnabled;
  /** The fields of the protocol's {@code SelfCheck} that show which code reads the cache. */
  private volatile Map<String, String> readPath = Map.of();

  public ReadsPart(PartContext context) {
    this.core = context.core;
    this.clouddriver = core.clouddriver;
    this.selfCheck = core.selfCheck;
    this.reads = new ReadInterceptor(Clouddriver.CACHE_UTILS, Clouddriver.VIEW_PROVIDERS, System::currentTimeMillis,
        this::reportPath);
    boolean isRequested =
        Settings.readBoolean(core.environment, Settings.PREFIX + "fastReads", selfCheck::addSettingError);
    this.isEnabled = isRequested && selfCheck.usesSqlCache();

    context.provide(CacheTables.class, this);
    if (isEnabled) {
      SmartInitializingSingleton starter = this::start;
      context.addService("fairleadReads", () -> reads);
      context.addService("fairleadReadsStarter", () -> starter);
    } else if (selfCheck.usesSqlCache()) {
      reportPath(ReadInterceptor.ReadPath.DISABLED, "");
    }
  }

  private void start() {
    Predicate<String> isKubernetesAccount = name -> core.isAgentAccount(name) || core.accountHooks.isLoaded(name);
    reads.start(() -> findDatabase(clouddriver), () -> core.accounts().snapshot()::isAgentAccount, isKubernetesAccount,
        ReadInterceptor.CHECK_INTERVAL);
  }

  /** Adds the {@link EmptyResponseGuard} to Spring's RequestMappingHandlerAdapter, before that bean is initialized. */
  @Override
  public void extend(Object bean) {
    boolean isHandlerAdapter = bean.getClass().getName().equals(Clouddriver.HANDLER_ADAPTER);
    if (!isEnabled || !isHandlerAdapter) {
      return;
    }
    try {
      EmptyResponseGuard.install(bean);
    } catch (ReflectiveOperationException e) {
      selfCheck.addWarning("the plugin cannot extend " + Clouddriver.HANDLER_ADAPTER + " (" + e
          + "), so a failed search or list returns an empty result");
    }
  }

  /** Returns a proxy for a view provider or Fiat's evaluator, and any other bean unchanged. */
  @Override
  public Object wrap(Object bean) {
    if (!isEnabled) {
      return bean;
    }
    if (bean.getClass().getName().equals(Clouddriver.FIAT_EVALUATOR)) {
      return indexGrants(bean);
    }
    return reads.wrap(bean);
  }

  @Override
  public void addToStatus(StatusRequest request) {
    request.selfCheck.putAll(readPath);
  }

  @Override
  public boolean isTableMissing(String type) {
    return reads.isTableMissing(type);
  }

  @Override
  public void checkTables(List<String> types) {
    checkTables(clouddriver, types);
  }

  /** Throws unless Clouddriver can read the rows and the links of all types. It also works without fast reads. */
  public static void checkTables(Clouddriver clouddriver, List<String> types) {
    CacheDatabase database;
    try {
      database = findDatabase(clouddriver);
    } catch (RuntimeException | LinkageError e) {
      return; // In a release with another SQL cache, the cache probe's markers alone decide.
    }
    TableCheck.run(database, types);
  }

  /** Returns the database of the SQL cache. */
  private static CacheDatabase findDatabase(Clouddriver clouddriver) {
    Object names = Reflection.readField(Clouddriver.sqlCache(clouddriver.providerCache()), "sqlNames");
    Method rowTable = ClassUtils.getMethod(names.getClass(), "resourceTableName", String.class);
    Method linkTable = ClassUtils.getMethod(names.getClass(), "relTableName", String.class);
    DSLContext jooq = (DSLContext) Clouddriver.sqlContext(clouddriver.providerCache());
    return new CacheDatabase(jooq.configuration().connectionProvider(),
        jooq.configuration().dialect().family() == SQLDialect.POSTGRES,
        type -> (String) ReflectionUtils.invokeMethod(rowTable, names, type),
        type -> (String) ReflectionUtils.invokeMethod(linkTable, names, type));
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

  private void reportPath(ReadInterceptor.ReadPath path, String reason) {
    readPath = Map.of("readPath", "READ_PATH_" + path.name(), "readPathError", reason);
  }
}
