package io.fairlead.clouddriver.core.accounts;

import com.netflix.spinnaker.credentials.Credentials;
import com.netflix.spinnaker.credentials.definition.AbstractCredentialsLoader;
import com.netflix.spinnaker.credentials.definition.CredentialsDefinition;
import com.netflix.spinnaker.credentials.definition.CredentialsDefinitionSource;
import com.netflix.spinnaker.credentials.definition.CredentialsParser;
import io.fairlead.clouddriver.core.base.Clouddriver;
import io.fairlead.clouddriver.core.base.Reflection;
import java.lang.reflect.Constructor;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.springframework.beans.BeanUtils;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.core.ResolvableType;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

/** Reads Clouddriver's Kubernetes accounts, and finds the beans that parse and load them. */
final class ClouddriverAccounts {
  private final BeanFactory beans;
  private final Class<?> managedAccount;
  private final Class<?> credentials;
  /** A lookup by generic type inspects every bean, and {@link #serves} runs for each new account. */
  private volatile AbstractCredentialsLoader<Credentials> cachedLoader;

  ClouddriverAccounts(BeanFactory beans, Clouddriver clouddriver) {
    this.beans = beans;
    this.managedAccount = clouddriver.managedAccount;
    this.credentials = clouddriver.accountCredentials;
  }

  /** Returns the type by which Clouddriver looks up its Kubernetes account source. */
  ResolvableType accountSourceType() {
    return ResolvableType.forClassWithGenerics(CredentialsDefinitionSource.class, managedAccount);
  }

  /** Returns the accounts in Clouddriver's configuration, whose default source {@link AccountSource} replaces. */
  List<?> configuredAccounts() {
    try {
      Object properties = beans.getBean(managedAccount.getEnclosingClass());
      List<?> accounts = (List<?>) managedAccount.getEnclosingClass().getMethod("getAccounts").invoke(properties);
      return accounts == null ? List.of() : accounts;
    } catch (ReflectiveOperationException e) {
      throw new IllegalStateException("Fairlead: this Clouddriver has no "
          + managedAccount.getEnclosingClass().getName() + ".getAccounts()", e);
    }
  }

  /** Returns the accounts of Clouddriver's configuration and of all sources except account storage and the plugin. */
  List<CredentialsDefinition> otherAccounts() {
    List<CredentialsDefinition> all = new ArrayList<>();
    configuredAccounts().forEach(a -> all.add((CredentialsDefinition) a));
    beans.<CredentialsDefinitionSource<CredentialsDefinition>>getBeanProvider(accountSourceType()).stream()
        .filter(s -> !(s instanceof AccountSource) && !s.getClass().getName().equals(Clouddriver.REPOSITORY_SOURCE))
        .forEach(s -> all.addAll(s.getCredentialsDefinitions()));
    return all;
  }

  /** Reports whether a bean is the loader of Kubernetes accounts. */
  static boolean isLoader(Object bean) {
    return bean instanceof AbstractCredentialsLoader
        && Clouddriver.PROVIDER_NAME.equals(((AbstractCredentialsLoader<?>) bean).getCredentialsRepository().getType());
  }

  /** Reports whether a bean is the repository of stored accounts. */
  static boolean isRepository(Object bean) {
    return ClassUtils.getAllInterfacesAsSet(bean).stream().anyMatch(i -> i.getName().equals(Clouddriver.REPOSITORY));
  }

  /** Returns a stored account with its secret references resolved. */
  static Object storedAccount(Object repository, String name) {
    try {
      Method getByName = repository.getClass().getMethod("getByName", String.class);
      getByName.setAccessible(true); // The repository class may not be public.
      Object account = getByName.invoke(repository, name);
      if (account == null) {
        throw new IllegalStateException("the account is no longer stored");
      }
      return account;
    } catch (InvocationTargetException e) {
      throw new IllegalStateException(e.getCause().getMessage(), e.getCause());
    } catch (ReflectiveOperationException e) {
      throw new IllegalStateException("this Clouddriver's account repository has no getByName method", e);
    }
  }

  /** Returns the local path of a file in an account definition. Clouddriver downloads config server files. */
  String localPath(String file) {
    try {
      Class<?> type = Class.forName(Clouddriver.CONFIG_FILE_SERVICE, false, managedAccount.getClassLoader());
      return (String) type.getMethod("getLocalPath", String.class).invoke(beans.getBean(type), file);
    } catch (InvocationTargetException e) {
      throw new IllegalStateException(e.getCause().getMessage(), e.getCause());
    } catch (ReflectiveOperationException e) {
      throw new IllegalStateException("this Clouddriver has no " + Clouddriver.CONFIG_FILE_SERVICE, e);
    }
  }

  /** Returns the fields of a Kubernetes account definition that restrict who can use the account. */
  static Map<String, Object> accessOf(Object definition) {
    Object permissions = Reflection.callGetter(definition, "getPermissions");
    Object groups = Reflection.callGetter(definition, "getRequiredGroupMembership");
    return Map.of("permissions", Objects.requireNonNullElse(permissions, Map.of()),
        "requiredGroupMembership", Objects.requireNonNullElse(groups, List.of()));
  }

  /** Reports whether Clouddriver has loaded Kubernetes credentials with this name. */
  boolean serves(String name) {
    AbstractCredentialsLoader<Credentials> loader = loader();
    return loader != null && loader.getCredentialsRepository().has(name);
  }

  /** Returns who serves a name now. */
  BuiltInReporter.Owner ownerOf(String name) {
    Credentials account = findLoaded(name);
    if (account == null) {
      return BuiltInReporter.Owner.OWNER_UNSPECIFIED;
    }
    return Clouddriver.usesAgent(account) ? BuiltInReporter.Owner.OWNER_AGENT : BuiltInReporter.Owner.OWNER_BUILT_IN;
  }

  private Credentials findLoaded(String name) {
    return serves(name) ? loader().getCredentialsRepository().getOne(name) : null;
  }

  /** Returns the executable and the flags with which Clouddriver starts each command of a built-in account. */
  @SuppressWarnings("unchecked")
  List<String> kubectlPrefix(CredentialsDefinition definition) {
    Credentials account = findLoaded(definition.getName());
    if (account == null || Clouddriver.usesAgent(account)) {
      account = createParser().parse(copyForThread(definition));
    }
    Object kubernetes = Reflection.callGetter(account, "getCredentials");
    Object executor = Reflection.readField(kubernetes, "jobExecutor");
    Method prefix = ReflectionUtils.findMethod(executor.getClass(), "kubectlAuthPrefix", (Class<?>[]) null);
    if (prefix == null) {
      throw new Reflection.MissingMethodException(executor.getClass().getName() + ".kubectlAuthPrefix");
    }
    ReflectionUtils.makeAccessible(prefix);
    return (List<String>) ReflectionUtils.invokeMethod(prefix, executor, kubernetes);
  }

  /**
   * Returns a copy that is safe to parse. Parsing modifies rawResourcesEndpointConfig, and rewrites a kubeconfig file
   * that is named after the account, which another command could be reading.
   */
  private CredentialsDefinition copyForThread(CredentialsDefinition definition) {
    Object copy = BeanUtils.instantiateClass(managedAccount);
    BeanUtils.copyProperties(definition, copy, "rawResourcesEndpointConfig");
    String name = "fairlead-inspection-" + ProcessHandle.current().pid() + "-" + Thread.currentThread().getId();
    ReflectionUtils.invokeMethod(ClassUtils.getMethod(managedAccount, "setName", String.class), copy, name);
    return (CredentialsDefinition) copy;
  }

  /**
   * Returns the loader that copies accounts from the source to the repository, or null if the Kubernetes provider is
   * disabled.
   */
  AbstractCredentialsLoader<Credentials> loader() {
    if (cachedLoader == null) {
      cachedLoader = findBean(ResolvableType.forClassWithGenerics(AbstractCredentialsLoader.class, credentials));
    }
    return cachedLoader;
  }

  /**
   * Returns a parser that creates credentials from an account, or null if the Kubernetes provider is disabled. Up to
   * Spinnaker 1.27, the parser is private to the loader, so this method builds its own.
   */
  CredentialsParser<CredentialsDefinition, Credentials> parser() {
    CredentialsParser<CredentialsDefinition, Credentials> parserBean =
        findBean(ResolvableType.forClassWithGenerics(CredentialsParser.class, managedAccount, credentials));
    return parserBean != null ? parserBean : createParser();
  }

  /** Returns why Clouddriver's parser has rejected an account. That parser only logs the reason. */
  String explainRejection(CredentialsDefinition account) {
    try {
      createParser().parse(account);
      return "its definition was rejected";
    } catch (RuntimeException e) {
      return Objects.toString(e.getMessage(), e.toString());
    }
  }

  private CredentialsParser<CredentialsDefinition, Credentials> createParser() {
    Constructor<?> constructor = Arrays.stream(credentials.getConstructors())
        .filter(c -> c.getParameterCount() == 2 && c.getParameterTypes()[0] == managedAccount).findFirst()
        .orElseThrow(() -> new IllegalStateException("Fairlead: this Clouddriver has no supported constructor for "
            + credentials.getName()));
    Object factory = beans.getBeanProvider(constructor.getParameterTypes()[1]).getIfAvailable();
    return factory == null ? null : account -> {
      try {
        return (Credentials) constructor.newInstance(account, factory);
      } catch (InvocationTargetException e) {
        throw new IllegalStateException(e.getCause().getMessage(), e.getCause());
      } catch (ReflectiveOperationException e) {
        throw new IllegalStateException(e);
      }
    };
  }

  @SuppressWarnings("unchecked")
  private <T> T findBean(ResolvableType type) {
    return (T) beans.getBeanProvider(type).getIfAvailable();
  }
}
