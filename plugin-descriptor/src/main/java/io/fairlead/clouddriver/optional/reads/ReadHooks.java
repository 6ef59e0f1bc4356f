package io.fairlead.clouddriver.optional.reads;

import io.fairlead.clouddriver.core.base.Beans;
import io.fairlead.clouddriver.core.base.Clouddriver;
import io.fairlead.clouddriver.core.base.Reflection;
import io.fairlead.clouddriver.core.base.SelfCheck;
import io.fairlead.clouddriver.core.base.Settings;
import java.lang.reflect.Method;
import java.util.List;
import java.util.function.Predicate;
import java.util.function.Supplier;
import org.jooq.DSLContext;
import org.jooq.SQLDialect;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.beans.factory.support.DefaultListableBeanFactory;
import org.springframework.core.env.Environment;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

/** Connects this package to Clouddriver's view providers, Fiat's client and Spring's response handling. */
public final class ReadHooks {
  private final DefaultListableBeanFactory beans;
  private final Clouddriver clouddriver;
  private final SelfCheck selfCheck;
  private final ReadInterceptor reads;
  private final boolean isEnabled;

  /** The self-check must already know where Clouddriver keeps its cache. */
  public ReadHooks(DefaultListableBeanFactory beans, Clouddriver clouddriver, SelfCheck selfCheck) {
    this.beans = beans;
    this.clouddriver = clouddriver;
    this.selfCheck = selfCheck;
    this.reads = new ReadInterceptor(Clouddriver.CACHE_UTILS, Clouddriver.VIEW_PROVIDERS, System::currentTimeMillis,
        this::reportPath);
    boolean isRequested = Settings.readBoolean(beans.getBean(Environment.class), Settings.PREFIX + "fastReads",
        selfCheck::addSettingError);
    this.isEnabled = isRequested && selfCheck.usesSqlCache();
  }

  /** Registers the beans. {@code agentAccounts} returns a snapshot of the accounts that agents serve. */
  public void registerBeans(Supplier<Predicate<String>> agentAccounts, Predicate<String> isKubernetesAccount) {
    if (isEnabled) {
      SmartInitializingSingleton starter = () -> reads.start(() -> findDatabase(clouddriver), agentAccounts,
          isKubernetesAccount, ReadInterceptor.CHECK_INTERVAL);
      Beans.register(beans, "fairleadReads", ReadInterceptor.class, () -> reads);
      Beans.register(beans, "fairleadReadsStarter", SmartInitializingSingleton.class, () -> starter);
    } else if (selfCheck.usesSqlCache()) {
      reportPath(ReadInterceptor.ReadPath.DISABLED, "");
    }
  }

  /** Adds the {@link EmptyResponseGuard} to Spring's RequestMappingHandlerAdapter, before that bean is initialized. */
  public void extendHandlerAdapter(Object adapter) {
    if (!isEnabled) {
      return;
    }
    try {
      EmptyResponseGuard.install(adapter);
    } catch (ReflectiveOperationException e) {
      selfCheck.addWarning("the plugin cannot extend " + Clouddriver.HANDLER_ADAPTER + " (" + e
          + "), so a failed search or list returns an empty result");
    }
  }

  /** Returns a proxy for a view provider or Fiat's evaluator, and any other bean unchanged. */
  public Object wrap(Object bean) {
    if (!isEnabled) {
      return bean;
    }
    if (bean.getClass().getName().equals(Clouddriver.FIAT_EVALUATOR)) {
      return indexGrants(bean);
    }
    return reads.wrap(bean);
  }

  /** Reports whether a type is known to have no table. */
  public boolean isTableMissing(String type) {
    return reads.isTableMissing(type);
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
    selfCheck.setReadPath(path.name(), reason);
  }
}
