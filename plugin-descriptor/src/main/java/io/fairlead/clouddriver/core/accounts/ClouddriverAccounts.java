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
import org.springframework.beans.factory.BeanFactory;
import org.springframework.core.ResolvableType;
import org.springframework.util.ClassUtils;

/** Reads Clouddriver's Kubernetes accounts, and finds the beans that parse and load them. */
public final class ClouddriverAccounts {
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
  public List<CredentialsDefinition> otherAccounts() {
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
  public static boolean isRepository(Object bean) {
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

  /** Returns the loaded Kubernetes credentials with a name, or null. */
  public Credentials findLoaded(String name) {
    return serves(name) ? loader().getCredentialsRepository().getOne(name) : null;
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

  /** Returns a parser that throws for an invalid account, or null if the Kubernetes provider is disabled. */
  public CredentialsParser<CredentialsDefinition, Credentials> createParser() {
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
