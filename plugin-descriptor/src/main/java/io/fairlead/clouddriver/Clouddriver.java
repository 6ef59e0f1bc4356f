package io.fairlead.clouddriver;

import com.netflix.spinnaker.cats.cache.CacheData;
import com.netflix.spinnaker.cats.provider.ProviderCache;
import com.netflix.spinnaker.cats.provider.ProviderRegistry;
import com.netflix.spinnaker.clouddriver.data.task.Task;
import com.netflix.spinnaker.credentials.Credentials;
import com.netflix.spinnaker.credentials.definition.AbstractCredentialsLoader;
import com.netflix.spinnaker.credentials.definition.CredentialsDefinition;
import com.netflix.spinnaker.credentials.definition.CredentialsDefinitionSource;
import com.netflix.spinnaker.credentials.definition.CredentialsParser;
import com.netflix.spinnaker.kork.plugins.api.spring.PrivilegedSpringPlugin;
import io.fairlead.clouddriver.reads.CacheDatabase;
import io.fairlead.clouddriver.reads.TableCheck;
import java.lang.reflect.Constructor;
import java.lang.reflect.Field;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.net.InetAddress;
import java.net.URI;
import java.net.URISyntaxException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.EventObject;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.OptionalInt;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jooq.DSLContext;
import org.jooq.SQLDialect;
import org.springframework.beans.BeanUtils;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.core.ResolvableType;
import org.springframework.core.env.Environment;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

/**
 * Adapts and lists every Clouddriver type that the plugin uses. Compiled against clouddriver 5.90.0. Tested with
 * Spinnaker 1.26, 1.27, 1.38 (clouddriver 5.95.0, Spring Boot 2.7) and 2026.2.3 (Spring Boot 3.5), and checked against
 * the sources of 1.26 to 2026.2. {@link RequiredClasses} checks at startup for the types that it uses directly.
 *
 * <pre>
 * by type  kork         PrivilegedSpringPlugin, CredentialsDefinitionSource, CredentialsDefinition, CredentialsParser,
 *                       AbstractCredentialsLoader, CredentialsRepository, Credentials
 *          clouddriver  JobExecutor, JobRequest, JobResult, JobExecutionException, ReaderConsumer, AtomicOperation,
 *                       OperationEvent, Task, Status, TaskRepository, JobProvider, JobStatus, JobState, DefaultTask
 *          cats         Provider, ProviderRegistry, ProviderCache, Agent, CachingAgent, AgentDataType, AgentExecution,
 *                       CacheResult, CacheData, Cache
 *          Spring       bean factory, BeanPostProcessor, SmartInitializingSingleton, Environment, ProxyFactory,
 *                       RequestContextHolder, RequestAttributes, BeanUtils
 *          others       Jackson's ObjectMapper, slf4j with its MDC, jOOQ's DSLContext and execute listeners, OkHttp,
 *                       Caffeine
 * by name  clouddriver  KubernetesAccountProperties (getAccounts; 1.26: KubernetesConfigurationProperties), its
 *                       ManagedAccount (created by Jackson; getPermissions, getRequiredGroupMembership, setName, its
 *                       fields kubeconfigFile and context), KubernetesNamedAccountCredentials (created with
 *                       KubernetesCredentials.Factory up to 1.27), SqlUnknownAgentCleanupAgent (run),
 *                       AccountDefinitionRepository (create, save, update, delete, listByType, getByName),
 *                       AccountDefinitionSource, OperationsController (its fields orchestrationProcessor and
 *                       taskRepository), the Kubernetes operations (their field description, and its getCredentials),
 *                       AccountCredentialsProvider (getAll), KubernetesCredentials (getDeclaredNamespaces,
 *                       getKubectlExecutable, its field jobExecutor), KubectlJobExecutor (kubectlAuthPrefix),
 *                       KubernetesCachingAgentDispatcher (buildAllCachingAgents),
 *                       KubernetesCredentials.Factory, KubernetesKindRegistry, ResourcePropertyRegistry,
 *                       KubernetesKind, KubernetesKindProperties, KubernetesResourceProperties, KubernetesHandler and
 *                       CustomKubernetesResource (see the constructor of {@link AccountKinds}),
 *                       KubernetesSpinnakerKindMap and KubernetesCredentials.Memoizer (see {@link AccountListing}),
 *                       DefaultOrchestrationProcessor (its field taskRepository), KubernetesDeployManifestDescription
 *                       (getManifests, getManifest), KubernetesRunJobOperationDescription (getManifest),
 *                       ManifestController (its field requestQueue), RequestQueue (execute), JobController (its field
 *                       jobProviders), KubernetesManifestContainer (getStatus, getWarnings), Manifest.Status
 *                       (getStable, getFailed, unstable, failed), its Condition (isState, getMessage),
 *                       KubernetesJobStatus (getJob, getMessage, setMessage, setReason), KubernetesManifestProvider
 *                       (its field executorService), OrchestrationProcessor (process), OperationsService (its field
 *                       atomicOperationsRegistry), AtomicOperationsRegistry (getAtomicOperationConverter),
 *                       AtomicOperationConverter (convertOperation), ManifestController (its field manifestProvider,
 *                       and its getManifest), KubernetesManifestContainer (builder, getEvents, getMoniker), Moniker
 *                       (setApp), Manifest.Status (unavailable), SearchController (its field searchProviders),
 *                       SearchProvider (search), SearchResultSet (its accessors), KubernetesCacheUtils (its field
 *                       cache), the Kubernetes view providers (the methods that FastReads lists),
 *                       ModelObjectViewModelPostProcessor, Task (updateOwnerId), ClouddriverHostname (ID),
 *                       SqlTaskRepository (its fields jooq and poolName), RedisTaskRepository (its field
 *                       redisClientDelegate), DualTaskRepository (its field primary)
 *          cats         SqlProviderCache (its field backingStore), SqlCache (its fields jooq and sqlNames), SqlNames
 *                       (resourceTableName, relTableName), the methods in {@link CollectionCalls}
 *          Fiat         FiatStatus (isEnabled, isLegacyFallbackEnabled),
 *                       FiatPermissionEvaluator (getPermission, hasPermission, getUsername, its
 *                       fields permissionsCache and authorizationFailure), UserPermission.View (isAdmin,
 *                       isLegacyFallback, getRoles, getAccounts), Role.View (getName), Account.View (getName,
 *                       getAuthorizations)
 *          Kubernetes   V1Job (getStatus, setStatus), V1JobStatus (setSucceeded, addConditionsItem), V1JobCondition
 *                       (setType, setStatus)
 *          kork         ConfigFileService (getLocalPath), OkHttpClientProvider (getClient), DefaultServiceEndpoint,
 *                       OkHttpClientConfigurationProperties (getReadTimeoutMs), BasicCredentialsLoader (its parser),
 *                       NamedDatabaseContextHolder (set), RedisClientDelegate (withCommandsClient), Jedis (rpushx)
 *          Spring       WebServerInitializedEvent, and through it the address and header limit of Tomcat's connector;
 *                       ContextClosedEvent, HealthIndicator, Health, RequestMappingHandlerAdapter and
 *                       ResponseBodyAdvice
 * </pre>
 */
final class Clouddriver implements CacheProbe.Source {
  private static final String KUBERNETES = "com.netflix.spinnaker.clouddriver.kubernetes.";
  /** Spinnaker 1.26 keeps its accounts in the general Kubernetes settings class. */
  private static final List<String> MANAGED_ACCOUNTS =
      List.of(KUBERNETES + "config.KubernetesAccountProperties$ManagedAccount",
          KUBERNETES + "config.KubernetesConfigurationProperties$ManagedAccount");
  static final String ACCOUNT_CREDENTIALS = KUBERNETES + "security.KubernetesNamedAccountCredentials";
  static final String CREDENTIALS = KUBERNETES + "security.KubernetesCredentials";
  static final String KIND = KUBERNETES + "description.manifest.KubernetesKind";
  static final String CUSTOM_RESOURCE = KUBERNETES + "config.CustomKubernetesResource";
  private static final String SECURITY = "com.netflix.spinnaker.clouddriver.security.";
  private static final String REPOSITORY = SECURITY + "AccountDefinitionRepository";
  private static final String REPOSITORY_SOURCE = SECURITY + "AccountDefinitionSource";
  private static final String CONFIG_FILE_SERVICE = "com.netflix.spinnaker.kork.configserver.ConfigFileService";
  private static final String HTTP_CLIENT_PROVIDER = "com.netflix.spinnaker.config.okhttp3.OkHttpClientProvider";
  private static final String SERVICE_ENDPOINT = "com.netflix.spinnaker.config.DefaultServiceEndpoint";
  private static final String HTTP_SETTINGS = "com.netflix.spinnaker.okhttp.OkHttpClientConfigurationProperties";
  private static final String HOSTNAME = "com.netflix.spinnaker.clouddriver.core.ClouddriverHostname";
  /** The prefix of the routes with which Orca forces the retry of a task. */
  static final String TASK_RETRY_ROUTES = "/{cloudProvider}/task/{id}";
  /** This route needs no permission, account or database. /health can be down for one account, or on another port. */
  private static final String PROBE_ROUTE = "/features/stages";
  static final String POOL_SELECTOR = "com.netflix.spinnaker.kork.sql.routing.NamedDatabaseContextHolder";
  static final String UNKNOWN_AGENT_CLEANUP = "com.netflix.spinnaker.cats.sql.cache.SqlUnknownAgentCleanupAgent";
  static final String CACHING_AGENT_DISPATCHER = KUBERNETES + "caching.agent.KubernetesCachingAgentDispatcher";
  static final String BUILD_CACHING_AGENTS = "buildAllCachingAgents";
  static final String OPERATIONS_CONTROLLER = "com.netflix.spinnaker.clouddriver.controllers.OperationsController";
  static final String OPERATIONS_SERVICE = "com.netflix.spinnaker.clouddriver.orchestration.OperationsService";
  static final String MANIFEST_CONTROLLER = KUBERNETES + "controllers.ManifestController";
  static final String MANIFEST_PROVIDER = KUBERNETES + "caching.view.provider.KubernetesManifestProvider";
  static final String MANIFEST_CONTAINER = KUBERNETES + "caching.view.model.KubernetesManifestContainer";
  private static final String VIEWS = KUBERNETES + "caching.view.provider.Kubernetes";
  static final String CACHE_UTILS = VIEWS + "CacheUtils";
  static final Set<String> VIEW_PROVIDERS = Set.of(VIEWS + "ApplicationProvider", VIEWS + "ClusterProvider",
      VIEWS + "LoadBalancerProvider", VIEWS + "SecurityGroupProvider", VIEWS + "ServerGroupManagerProvider");
  /** Users can disable this provider. */
  static final String SEARCH_PROVIDER = VIEWS + "SearchProvider";
  private static final String VIEW_POST_PROCESSOR =
      "com.netflix.spinnaker.clouddriver.model.view.ModelObjectViewModelPostProcessor";
  static final String FIAT_STATUS = "com.netflix.spinnaker.fiat.shared.FiatStatus";
  static final String FIAT_EVALUATOR = "com.netflix.spinnaker.fiat.shared.FiatPermissionEvaluator";
  static final String JOB_CONTROLLER = "com.netflix.spinnaker.clouddriver.controllers.JobController";
  static final String SEARCH_CONTROLLER = "com.netflix.spinnaker.clouddriver.controllers.SearchController";
  private static final String SEARCH_RESULT_SET = "com.netflix.spinnaker.clouddriver.search.SearchResultSet";
  private static final String WEB_METHODS = "org.springframework.web.servlet.mvc.method.annotation.";
  static final String HANDLER_ADAPTER = WEB_METHODS + "RequestMappingHandlerAdapter";
  static final String RESPONSE_ADVICE = WEB_METHODS + "ResponseBodyAdvice";
  static final String SQL_CONTEXT = "org.jooq.impl.DefaultDSLContext";
  private static final String DEPLOY_DESCRIPTION =
      KUBERNETES + "description.manifest.KubernetesDeployManifestDescription";
  private static final String RUN_JOB_DESCRIPTION = KUBERNETES + "description.job.KubernetesRunJobOperationDescription";
  /** Matches the line with which most Kubernetes operations begin their task log. Older releases omit the account. */
  private static final Pattern OPERATION_START =
      Pattern.compile("(?:Beginning|Starting) [a-z ]{1,40} in account (.+?) ?\\.\\.\\.");
  /** The name of the built-in Kubernetes provider. The bridge writes rows in the name of its caching agents. */
  static final String PROVIDER_NAME = "kubernetes";

  private final BeanFactory beans;
  final Class<?> managedAccount;
  private final Class<?> credentials;
  /** A lookup by generic type inspects every bean, and {@link #serves} runs for each new account. */
  private volatile AbstractCredentialsLoader<Credentials> cachedLoader;

  Clouddriver(BeanFactory beans) throws ClassNotFoundException {
    this.beans = beans;
    // The plugin's class loader usually sees the application's classes, but only the application's loader is guaranteed
    // to.
    ClassLoader application = PrivilegedSpringPlugin.class.getClassLoader();
    this.managedAccount = loadFirstClass(MANAGED_ACCOUNTS, application);
    this.credentials = Class.forName(ACCOUNT_CREDENTIALS, false, application);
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
        .filter(s -> !(s instanceof AccountSource) && !s.getClass().getName().equals(REPOSITORY_SOURCE))
        .forEach(s -> all.addAll(s.getCredentialsDefinitions()));
    return all;
  }

  /** Reports whether a bean is the loader of Kubernetes accounts. */
  static boolean isLoader(Object bean) {
    return bean instanceof AbstractCredentialsLoader
        && PROVIDER_NAME.equals(((AbstractCredentialsLoader<?>) bean).getCredentialsRepository().getType());
  }

  /** Reports whether a bean is an extension that modifies clusters or server groups before they are returned. */
  static boolean isViewPostProcessor(Object bean) {
    ClassLoader loader = bean.getClass().getClassLoader();
    return ClassUtils.isPresent(VIEW_POST_PROCESSOR, loader)
        && ClassUtils.resolveClassName(VIEW_POST_PROCESSOR, loader).isInstance(bean);
  }

  /** Reports whether a bean is the repository of stored accounts. */
  static boolean isRepository(Object bean) {
    return ClassUtils.getAllInterfacesAsSet(bean).stream().anyMatch(i -> i.getName().equals(REPOSITORY));
  }

  /** Reports whether a class belongs to the Kubernetes provider. */
  static boolean isKubernetesClass(Class<?> type) {
    return type.getName().startsWith(KUBERNETES);
  }

  /** Reports whether an item of a response is a SearchResultSet without results. */
  static boolean isEmptySearchResult(Object item) {
    if (item == null || !item.getClass().getName().equals(SEARCH_RESULT_SET)) {
      return false;
    }
    Collection<?> results = (Collection<?>) callGetter(item, "getResults");
    return results == null || results.isEmpty();
  }

  /** Returns the account of a Kubernetes operation, or null for any other operation. */
  static String accountOf(Object operation) {
    Field field = isKubernetesClass(operation.getClass())
        ? ReflectionUtils.findField(operation.getClass(), "description") : null;
    Method getter = field == null ? null : ReflectionUtils.findMethod(field.getType(), "getCredentials");
    if (getter == null) {
      return null;
    }
    ReflectionUtils.makeAccessible(field);
    Object credentials = ReflectionUtils.invokeMethod(getter, ReflectionUtils.getField(field, operation));
    return credentials instanceof Credentials ? ((Credentials) credentials).getName() : null;
  }

  /**
   * Returns the manifests of a Kubernetes deploy or Run Job operation, or an empty list for any other operation. Orca
   * has already downloaded manifests from artifacts, and Clouddriver has expanded manifests of the kind List.
   */
  static List<Map<?, ?>> deployedManifests(Object operation) {
    Field field = ReflectionUtils.findField(operation.getClass(), "description");
    String type = field == null ? "" : field.getType().getName();
    if (!type.equals(DEPLOY_DESCRIPTION) && !type.equals(RUN_JOB_DESCRIPTION)) {
      return List.of();
    }
    ReflectionUtils.makeAccessible(field);
    Object description = ReflectionUtils.getField(field, operation);
    List<Object> manifests = new ArrayList<>();
    if (ClassUtils.hasMethod(field.getType(), "getManifests")) {
      manifests.addAll(Objects.requireNonNullElse((Collection<?>) callGetter(description, "getManifests"), List.of()));
    }
    if (manifests.isEmpty() && ClassUtils.hasMethod(field.getType(), "getManifest")) {
      manifests.add(callGetter(description, "getManifest"));
    }
    return manifests.stream().filter(Map.class::isInstance).<Map<?, ?>>map(manifest -> (Map<?, ?>) manifest)
        .collect(Collectors.toList());
  }

  /** Returns the "versioned" setting of a deploy operation, or null if it has none. */
  static Object versionedSetting(Object operation) {
    Field field = ReflectionUtils.findField(operation.getClass(), "description");
    if (field == null || !ClassUtils.hasMethod(field.getType(), "getVersioned")) {
      return null;
    }
    ReflectionUtils.makeAccessible(field);
    return callGetter(ReflectionUtils.getField(field, operation), "getVersioned");
  }

  /** Returns the accounts that the Kubernetes operations of a task have named in its log. */
  static Set<String> accountsInLog(Task task) {
    return task.getHistory().stream().map(entry -> OPERATION_START.matcher(Objects.toString(entry.getStatus(), "")))
        .filter(Matcher::matches).map(start -> start.group(1)).collect(Collectors.toSet());
  }

  /** Calls the public method with the given name and number of arguments. */
  static Object call(Object target, String name, Object... arguments) throws ReflectiveOperationException {
    return findMethod(target, name, arguments.length).invoke(target, arguments);
  }

  /** Returns a new instance of the type that a method with one parameter takes. */
  static Object newArgument(Object target, String name) throws ReflectiveOperationException {
    return findMethod(target, name, 1).getParameterTypes()[0].getConstructor().newInstance();
  }

  private static Method findMethod(Object target, String name, int parameterCount) throws NoSuchMethodException {
    for (Method method : target.getClass().getMethods()) {
      if (method.getName().equals(name) && method.getParameterCount() == parameterCount) {
        return method;
      }
    }
    throw new NoSuchMethodException(target.getClass().getName() + "." + name);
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
      Class<?> type = Class.forName(CONFIG_FILE_SERVICE, false, managedAccount.getClassLoader());
      return (String) type.getMethod("getLocalPath", String.class).invoke(beans.getBean(type), file);
    } catch (InvocationTargetException e) {
      throw new IllegalStateException(e.getCause().getMessage(), e.getCause());
    } catch (ReflectiveOperationException e) {
      throw new IllegalStateException("this Clouddriver has no " + CONFIG_FILE_SERVICE, e);
    }
  }

  /** Returns the OkHttpClient with which Clouddriver would call another Spinnaker service. */
  Object httpClient(String service, String address) {
    try {
      ClassLoader loader = managedAccount.getClassLoader();
      Object endpoint = Class.forName(SERVICE_ENDPOINT, true, loader).getConstructor(String.class, String.class)
          .newInstance(service, address);
      return call(beans.getBean(Class.forName(HTTP_CLIENT_PROVIDER, false, loader)), "getClient", endpoint);
    } catch (InvocationTargetException e) {
      throw new IllegalStateException(e.getCause().getMessage(), e.getCause());
    } catch (ReflectiveOperationException e) {
      throw new IllegalStateException("this Clouddriver has no " + HTTP_CLIENT_PROVIDER, e);
    }
  }

  /**
   * Returns the shortest read timeout that Orca is likely to have. Orca shares the release's default, which is 20
   * seconds up to Spinnaker 1.28, and may or may not share Clouddriver's setting.
   */
  static Duration orcaReadTimeout(Environment env) {
    try {
      long defaultMs = (Long) call(Class.forName(HTTP_SETTINGS).getConstructor().newInstance(), "getReadTimeoutMs");
      long configuredMs = env.getProperty("ok-http-client.read-timeout-ms", Long.class, 0L);
      return Duration.ofMillis(configuredMs > 0 ? Math.min(configuredMs, defaultMs) : defaultMs);
    } catch (ReflectiveOperationException | RuntimeException | LinkageError e) {
      return Duration.ofSeconds(20);
    }
  }

  /** Makes this process the owner of a task. It does nothing in releases whose Orca never checks the owner. */
  static void takeOwnership(Task task, String phase) {
    Method update = ClassUtils.getMethodIfAvailable(Task.class, "updateOwnerId", String.class, String.class);
    ClassLoader loader = Task.class.getClassLoader();
    Field id = ClassUtils.isPresent(HOSTNAME, loader)
        ? ReflectionUtils.findField(ClassUtils.resolveClassName(HOSTNAME, loader), "ID") : null;
    if (update != null && id != null) {
      ReflectionUtils.invokeMethod(update, task, ReflectionUtils.getField(id, null), phase);
    }
  }

  /** Returns the names of the accounts of all providers, as /credentials lists them. */
  Collection<String> accountNames() {
    return allAccounts(beans).map(Credentials::getName).collect(Collectors.toSet());
  }

  /** Returns the accounts of all providers except Kubernetes. */
  static List<Credentials> otherProviderAccounts(BeanFactory beans) {
    return allAccounts(beans).filter(account -> !PROVIDER_NAME.equals(account.getType())).collect(Collectors.toList());
  }

  private static Stream<Credentials> allAccounts(BeanFactory beans) {
    Object provider = beans.getBean(ClassUtils.resolveClassName(SECURITY + "AccountCredentialsProvider",
        PrivilegedSpringPlugin.class.getClassLoader()));
    return ((Collection<?>) callGetter(provider, "getAll")).stream().map(Credentials.class::cast);
  }

  /** Returns the fields of a Kubernetes account definition that restrict who can use the account. */
  static Map<String, Object> accessOf(Object definition) {
    return Map.of("permissions", Objects.requireNonNullElse(callGetter(definition, "getPermissions"), Map.of()),
        "requiredGroupMembership",
        Objects.requireNonNullElse(callGetter(definition, "getRequiredGroupMembership"), List.of()));
  }

  /**
   * Returns an account's namespaces, and fills the cache from which /credentials reads them. Clouddriver refreshes that
   * cache when it is read. The result is empty if the last refresh failed.
   */
  static Collection<?> loadNamespaces(Credentials account) {
    return (Collection<?>) callGetter(callGetter(account, "getCredentials"), "getDeclaredNamespaces");
  }

  /** Reports whether the commands of an account go to an agent. */
  static boolean usesAgent(Credentials account) {
    return Objects.toString(callGetter(callGetter(account, "getCredentials"), "getKubectlExecutable"), "")
        .startsWith(AgentJobExecutor.SCHEME);
  }

  /** Returns Tomcat's connector if the event announces the start of Clouddriver's main web server, or else null. */
  static Object startedConnector(Object event) {
    if (!event.getClass().getName().endsWith("WebServerInitializedEvent")
        || callGetter(callGetter(event, "getApplicationContext"), "getServerNamespace") != null) {
      return null;
    }
    return callGetter(callGetter(callGetter(event, "getWebServer"), "getTomcat"), "getConnector");
  }

  /** Reports whether the event announces that an application context is closing. */
  static boolean isShutdown(EventObject event, Object context) {
    return event.getClass().getSimpleName().equals("ContextClosedEvent") && event.getSource() == context;
  }

  /** Returns the URL of {@link #PROBE_ROUTE} on the address on which the connector listens. */
  static String ownUrl(Object connector, Environment env) throws URISyntaxException {
    InetAddress address = (InetAddress) callGetter(callGetter(connector, "getProtocolHandler"), "getAddress");
    if (address == null || address.isAnyLocalAddress()) {
      address = InetAddress.getLoopbackAddress();
    }
    // The connector's scheme can be that of a proxy in front of it.
    boolean usesTls = (Boolean) callGetter(callGetter(connector, "getProtocolHandler"), "isSSLEnabled");
    String path = env.getProperty("server.servlet.context-path", "") + env.getProperty("spring.mvc.servlet.path", "")
        + PROBE_ROUTE;
    return new URI(usesTls ? "https" : "http", null, address.getHostAddress(),
        (Integer) callGetter(connector, "getLocalPort"), path, null, null).normalize().toString();
  }

  /** Returns the request header limit in bytes if the event announces the start of Clouddriver's main web server. */
  static OptionalInt headerLimit(Object event) {
    Object connector = startedConnector(event);
    if (connector == null) {
      return OptionalInt.empty();
    }
    Object protocol = callGetter(connector, "getProtocolHandler");
    // Older versions of Tomcat have one limit for requests and responses.
    String getter = "getMaxHttpRequestHeaderSize";
    return OptionalInt.of((Integer) callGetter(protocol,
        ClassUtils.hasMethod(protocol.getClass(), getter) ? getter : "getMaxHttpHeaderSize"));
  }

  private static Object callGetter(Object target, String getter) {
    Method method = ClassUtils.getMethodIfAvailable(target.getClass(), getter, new Class<?>[0]);
    if (method == null) {
      throw new MissingMethodException(target.getClass().getName() + "." + getter);
    }
    return ReflectionUtils.invokeMethod(method, target);
  }

  /** Reports that this Clouddriver lacks a method that the plugin calls by name. */
  static final class MissingMethodException extends IllegalStateException {
    MissingMethodException(String method) {
      super("this Clouddriver has no method " + method);
    }
  }

  /**
   * Reports whether the Kubernetes provider's cache has a row. Unlike the cache's other reads, this one throws if the
   * query fails, and neither logs the failure nor reads a body.
   */
  @Override
  public boolean hasCacheRow(String type, String id) {
    return !CollectionCalls.existingIdentifiers(providerCache(), type, new ArrayList<>(List.of(id))).isEmpty();
  }

  private ProviderCache providerCache() {
    return beans.getBean(ProviderRegistry.class).getProviderCache(PROVIDER_NAME);
  }

  boolean hasCache() {
    return beans.getBeanProvider(ProviderRegistry.class).getIfUnique() != null;
  }

  @Override
  public Map<String, Object> readMarkers(String type, List<String> tableTypes) {
    checkTables(tableTypes);
    Map<String, Object> markers = new HashMap<>();
    for (CacheData row : CollectionCalls.getAll(providerCache(), type)) {
      Object sequence = row.getAttributes().get("sequence");
      if (row.getId() != null && sequence instanceof Number) { // The bridge would reject the whole report otherwise.
        markers.put(row.getId(), ((Number) sequence).longValue());
      }
    }
    return markers;
  }

  private void checkTables(List<String> types) {
    CacheDatabase database;
    try {
      database = cacheDatabase();
    } catch (RuntimeException | LinkageError e) {
      return; // In a release with another SQL cache, the markers alone decide.
    }
    TableCheck.run(database, types);
  }

  @Override
  public List<String> listFailingIndicators() {
    return HealthIndicators.listFailing(beans);
  }

  /** Returns the database of the SQL cache. */
  CacheDatabase cacheDatabase() {
    Object cache = readField(providerCache(), "backingStore");
    Object names = readField(cache, "sqlNames");
    Method rowTable = ClassUtils.getMethod(names.getClass(), "resourceTableName", String.class);
    Method linkTable = ClassUtils.getMethod(names.getClass(), "relTableName", String.class);
    DSLContext jooq = (DSLContext) readField(cache, "jooq");
    return new CacheDatabase(jooq.configuration().connectionProvider(),
        jooq.configuration().dialect().family() == SQLDialect.POSTGRES,
        type -> (String) ReflectionUtils.invokeMethod(rowTable, names, type),
        type -> (String) ReflectionUtils.invokeMethod(linkTable, names, type));
  }

  static Object readField(Object target, String name) {
    Field field = ReflectionUtils.findField(target.getClass(), name);
    if (field == null) {
      throw new IllegalStateException(target.getClass().getName() + " has no field " + name);
    }
    ReflectionUtils.makeAccessible(field);
    return ReflectionUtils.getField(field, target);
  }

  /** Returns the application of a cached Kubernetes resource, or null if the resource is not cached. */
  String cachedApplication(String type, String id) {
    CacheData row = QueryScope.withDeadline(() -> providerCache().get(type, id));
    Object moniker = row == null ? null : row.getAttributes().get("moniker");
    return moniker == null ? null : BridgeClient.JSON.valueToTree(moniker).path("app").textValue();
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
    return usesAgent(account) ? BuiltInReporter.Owner.OWNER_AGENT : BuiltInReporter.Owner.OWNER_BUILT_IN;
  }

  private Credentials findLoaded(String name) {
    return serves(name) ? loader().getCredentialsRepository().getOne(name) : null;
  }

  /** Returns the executable and the flags with which Clouddriver starts each command of a built-in account. */
  @SuppressWarnings("unchecked")
  List<String> kubectlPrefix(CredentialsDefinition definition) {
    Credentials account = findLoaded(definition.getName());
    if (account == null || usesAgent(account)) {
      account = createParser().parse(copyForThread(definition));
    }
    Object kubernetes = callGetter(account, "getCredentials");
    Object executor = readField(kubernetes, "jobExecutor");
    Method prefix = ReflectionUtils.findMethod(executor.getClass(), "kubectlAuthPrefix", (Class<?>[]) null);
    if (prefix == null) {
      throw new MissingMethodException(executor.getClass().getName() + ".kubectlAuthPrefix");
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
