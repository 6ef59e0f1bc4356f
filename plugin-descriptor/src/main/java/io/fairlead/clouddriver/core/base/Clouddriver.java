package io.fairlead.clouddriver.core.base;

import com.netflix.spinnaker.cats.agent.Agent;
import com.netflix.spinnaker.cats.provider.Provider;
import com.netflix.spinnaker.cats.provider.ProviderCache;
import com.netflix.spinnaker.cats.provider.ProviderRegistry;
import com.netflix.spinnaker.credentials.Credentials;
import com.netflix.spinnaker.kork.plugins.api.spring.PrivilegedSpringPlugin;
import java.lang.reflect.InvocationTargetException;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.core.env.Environment;
import org.springframework.util.ClassUtils;

/**
 * Has the names of the Clouddriver classes that the plugin does not compile against. hooks.txt lists each class and
 * member that the plugin reaches by name, and {@code RequiredClasses} checks at startup for the types that it uses
 * directly.
 *
 * <p>This class also has the accessors that several packages share. Any other accessor is in the package that uses it.
 */
public final class Clouddriver {
  private static final String KUBERNETES = "com.netflix.spinnaker.clouddriver.kubernetes.";
  /** Spinnaker 1.26 keeps its accounts in the general Kubernetes settings class. */
  private static final List<String> MANAGED_ACCOUNTS =
      List.of(KUBERNETES + "config.KubernetesAccountProperties$ManagedAccount",
          KUBERNETES + "config.KubernetesConfigurationProperties$ManagedAccount");
  private static final String SETTINGS = KUBERNETES + "config.KubernetesConfigurationProperties";
  static final String ACCOUNT_CREDENTIALS = KUBERNETES + "security.KubernetesNamedAccountCredentials";
  public static final String CREDENTIALS = KUBERNETES + "security.KubernetesCredentials";
  public static final String KIND = KUBERNETES + "description.manifest.KubernetesKind";
  private static final String COORDINATES = KUBERNETES + "description.KubernetesCoordinates";
  public static final String CUSTOM_RESOURCE = KUBERNETES + "config.CustomKubernetesResource";
  private static final String SECURITY = "com.netflix.spinnaker.clouddriver.security.";
  public static final String REPOSITORY = SECURITY + "AccountDefinitionRepository";
  public static final String REPOSITORY_SOURCE = SECURITY + "AccountDefinitionSource";
  public static final String CONFIG_FILE_SERVICE = "com.netflix.spinnaker.kork.configserver.ConfigFileService";
  private static final String HTTP_CLIENT_PROVIDER = "com.netflix.spinnaker.config.okhttp3.OkHttpClientProvider";
  private static final String SERVICE_ENDPOINT = "com.netflix.spinnaker.config.DefaultServiceEndpoint";
  public static final String HTTP_SETTINGS = "com.netflix.spinnaker.okhttp.OkHttpClientConfigurationProperties";
  public static final String HOSTNAME = "com.netflix.spinnaker.clouddriver.core.ClouddriverHostname";
  /** The prefix of the routes with which Orca forces the retry of a task. */
  public static final String TASK_RETRY_ROUTES = "/{cloudProvider}/task/{id}";
  public static final String POOL_SELECTOR = "com.netflix.spinnaker.kork.sql.routing.NamedDatabaseContextHolder";
  public static final String UNKNOWN_AGENT_CLEANUP = "com.netflix.spinnaker.cats.sql.cache.SqlUnknownAgentCleanupAgent";
  /** The schedulers that can lose the poll of a removed caching agent. */
  public static final Set<String> LOCKING_SCHEDULERS =
      Set.of("com.netflix.spinnaker.cats.sql.cluster.SqlClusteredAgentScheduler",
          "com.netflix.spinnaker.cats.redis.cluster.ClusteredAgentScheduler");
  public static final String CACHING_AGENT_DISPATCHER = KUBERNETES + "caching.agent.KubernetesCachingAgentDispatcher";
  public static final String BUILD_CACHING_AGENTS = "buildAllCachingAgents";
  public static final String OPERATIONS_CONTROLLER =
      "com.netflix.spinnaker.clouddriver.controllers.OperationsController";
  public static final String OPERATIONS_SERVICE = "com.netflix.spinnaker.clouddriver.orchestration.OperationsService";
  public static final String MANIFEST_CONTROLLER = KUBERNETES + "controllers.ManifestController";
  public static final String MANIFEST_PROVIDER = KUBERNETES + "caching.view.provider.KubernetesManifestProvider";
  public static final String MANIFEST_CONTAINER = KUBERNETES + "caching.view.model.KubernetesManifestContainer";
  private static final String VIEWS = KUBERNETES + "caching.view.provider.Kubernetes";
  public static final String CACHE_UTILS = VIEWS + "CacheUtils";
  public static final Set<String> VIEW_PROVIDERS = Set.of(VIEWS + "ApplicationProvider", VIEWS + "ClusterProvider",
      VIEWS + "LoadBalancerProvider", VIEWS + "SecurityGroupProvider", VIEWS + "ServerGroupManagerProvider");
  /** Users can disable this provider. */
  public static final String SEARCH_PROVIDER = VIEWS + "SearchProvider";
  public static final String VIEW_POST_PROCESSOR =
      "com.netflix.spinnaker.clouddriver.model.view.ModelObjectViewModelPostProcessor";
  public static final String FIAT_STATUS = "com.netflix.spinnaker.fiat.shared.FiatStatus";
  public static final String FIAT_EVALUATOR = "com.netflix.spinnaker.fiat.shared.FiatPermissionEvaluator";
  public static final String HEADERS = "com.netflix.spinnaker.kork.common.Header";
  public static final String POD_CONTROLLER = KUBERNETES + "controllers.PodController";
  public static final String JOB_CONTROLLER = "com.netflix.spinnaker.clouddriver.controllers.JobController";
  public static final String SEARCH_CONTROLLER = "com.netflix.spinnaker.clouddriver.controllers.SearchController";
  public static final String SEARCH_RESULT_SET = "com.netflix.spinnaker.clouddriver.search.SearchResultSet";
  private static final String WEB_METHODS = "org.springframework.web.servlet.mvc.method.annotation.";
  public static final String HANDLER_ADAPTER = WEB_METHODS + "RequestMappingHandlerAdapter";
  public static final String RESPONSE_ADVICE = WEB_METHODS + "ResponseBodyAdvice";
  public static final String SQL_CONTEXT = "org.jooq.impl.DefaultDSLContext";
  public static final String DEPLOY_DESCRIPTION =
      KUBERNETES + "description.manifest.KubernetesDeployManifestDescription";
  public static final String RUN_JOB_DESCRIPTION = KUBERNETES + "description.job.KubernetesRunJobOperationDescription";
  /** The name of the built-in Kubernetes provider. The bridge writes rows in the name of its caching agents. */
  public static final String PROVIDER_NAME = "kubernetes";
  /** The prefix of the kubectlExecutable of agent accounts and groups. The account's name follows it. */
  public static final String AGENT_SCHEME = "agent://";

  /** The type of the definition of a Kubernetes account. */
  public final Class<?> managedAccount;
  /** The type of a loaded Kubernetes account. */
  public final Class<?> accountCredentials;
  private final BeanFactory beans;

  public Clouddriver(BeanFactory beans) throws ClassNotFoundException {
    this.beans = beans;
    // The plugin's class loader usually sees the application's classes, but only the application's loader is guaranteed
    // to.
    ClassLoader application = PrivilegedSpringPlugin.class.getClassLoader();
    this.managedAccount = loadFirstClass(MANAGED_ACCOUNTS, application);
    this.accountCredentials = Class.forName(ACCOUNT_CREDENTIALS, false, application);
  }

  private static Class<?> loadFirstClass(List<String> names, ClassLoader loader) throws ClassNotFoundException {
    for (String name : names) {
      try {
        return Class.forName(name, false, loader);
      } catch (ClassNotFoundException e) {
        // Try the name that another release uses.
      }
    }
    throw new ClassNotFoundException(names.get(0));
  }

  /** Reports whether a class belongs to the Kubernetes provider. */
  public static boolean isKubernetesClass(Class<?> type) {
    return type.getName().startsWith(KUBERNETES);
  }

  /** Returns the OkHttpClient with which Clouddriver would call another Spinnaker service. */
  public Object httpClient(String service, String address) {
    try {
      ClassLoader loader = managedAccount.getClassLoader();
      Object endpoint = Class.forName(SERVICE_ENDPOINT, true, loader).getConstructor(String.class, String.class)
          .newInstance(service, address);
      Object provider = beans.getBean(Class.forName(HTTP_CLIENT_PROVIDER, false, loader));
      return Reflection.call(provider, "getClient", endpoint);
    } catch (InvocationTargetException e) {
      throw new IllegalStateException(e.getCause().getMessage(), e.getCause());
    } catch (ReflectiveOperationException e) {
      throw new IllegalStateException("this Clouddriver has no " + HTTP_CLIENT_PROVIDER, e);
    }
  }

  /** Returns the namespace that Clouddriver gives to operations without one, unless it leaves that to kubectl. */
  public static Optional<String> findDefaultNamespace() {
    try {
      Class<?> coordinates = Class.forName(COORDINATES, false, PrivilegedSpringPlugin.class.getClassLoader());
      return Optional.of((String) coordinates.getField("DEFAULT_NAMESPACE").get(null));
    } catch (ReflectiveOperationException e) {
      return Optional.empty();
    }
  }

  /** Returns the settings kubernetes.cache, which are empty before Spinnaker 1.28, or null if they are unknown. */
  public Object cacheSettings() {
    Class<?> type = ClassUtils.resolveClassName(SETTINGS, managedAccount.getClassLoader());
    if (!ClassUtils.hasMethod(type, "getCache")) {
      return Map.of();
    }
    Object settings = beans.getBeanProvider(type).getIfUnique();
    return settings == null ? null : Reflection.callGetter(settings, "getCache");
  }

  /** Returns the names of the accounts of all providers, as /credentials lists them. */
  public Collection<String> accountNames() {
    return allAccounts().map(Credentials::getName).collect(Collectors.toSet());
  }

  /** Returns the accounts of all providers except Kubernetes. */
  public List<Credentials> otherProviderAccounts() {
    return allAccounts().filter(account -> !PROVIDER_NAME.equals(account.getType())).collect(Collectors.toList());
  }

  private Stream<Credentials> allAccounts() {
    return ((Collection<?>) Reflection.callGetter(accountProvider(), "getAll")).stream().map(Credentials.class::cast);
  }

  /** Returns the KubernetesCredentials of a Kubernetes account, or null if Clouddriver has not loaded the account. */
  public Object findCredentials(String name) throws ReflectiveOperationException {
    Object account = Reflection.call(accountProvider(), "getCredentials", name);
    return accountCredentials.isInstance(account) ? Reflection.callGetter(account, "getCredentials") : null;
  }

  private Object accountProvider() {
    return beans.getBean(ClassUtils.resolveClassName(SECURITY + "AccountCredentialsProvider",
        PrivilegedSpringPlugin.class.getClassLoader()));
  }

  /**
   * Returns an account's namespaces, and fills the cache from which /credentials reads them. Clouddriver refreshes that
   * cache when it is read. The result is empty if the last refresh failed.
   */
  public static Collection<?> loadNamespaces(Credentials account) {
    Object kubernetes = Reflection.callGetter(account, "getCredentials");
    return (Collection<?>) Reflection.callGetter(kubernetes, "getDeclaredNamespaces");
  }

  /** Reports whether the commands of an account go to an agent. */
  public static boolean usesAgent(Credentials account) {
    Object kubernetes = Reflection.callGetter(account, "getCredentials");
    return Objects.toString(Reflection.callGetter(kubernetes, "getKubectlExecutable"), "").startsWith(AGENT_SCHEME);
  }

  /** Returns the cache of the Kubernetes provider. */
  public ProviderCache providerCache() {
    return beans.getBean(ProviderRegistry.class).getProviderCache(PROVIDER_NAME);
  }

  /** Returns the caching agents of the Kubernetes provider, or none if this replica only reads the cache. */
  public Collection<Agent> scheduledAgents() {
    boolean writesCache = beans.getBean(Environment.class).getProperty("caching.write-enabled", Boolean.class, true);
    if (!writesCache || !hasCache()) {
      return List.of();
    }
    Object registry = beans.getBean(ProviderRegistry.class);
    Collection<?> providers = (Collection<?>) Reflection.callGetter(registry, "getProviders");
    return providers.stream().filter(provider -> PROVIDER_NAME.equals(((Provider) provider).getProviderName()))
        .flatMap(provider -> ((Collection<?>) Reflection.callGetter(provider, "getAgents")).stream())
        .map(Agent.class::cast).collect(Collectors.toList());
  }

  /** Returns the SqlCache behind a provider's cache. */
  public static Object sqlCache(ProviderCache cache) {
    return Reflection.readField(cache, "backingStore");
  }

  /** Returns the jOOQ DSLContext of a provider's SQL cache. */
  public static Object sqlContext(ProviderCache cache) {
    return Reflection.readField(sqlCache(cache), "jooq");
  }

  public boolean hasCache() {
    return beans.getBeanProvider(ProviderRegistry.class).getIfUnique() != null;
  }
}
