package io.fairlead.clouddriver.core.accounts;

import com.fasterxml.jackson.databind.JsonNode;
import io.fairlead.clouddriver.core.base.BoundedMap;
import io.fairlead.clouddriver.core.base.Clouddriver;
import io.fairlead.clouddriver.core.base.Proxies;
import io.fairlead.clouddriver.core.base.Reflection;
import io.fairlead.clouddriver.core.base.Subclasses;
import io.fairlead.clouddriver.core.client.BridgeClient;
import java.lang.reflect.Field;
import java.lang.reflect.Method;
import java.util.Arrays;
import java.util.Collections;
import java.util.Comparator;
import java.util.Iterator;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.springframework.util.ReflectionUtils;

/**
 * Lets Clouddriver look up the custom kinds that agents discovered, without storing them in each account.
 *
 * <p>Clouddriver learns custom kinds by polling, which it does not do for agent accounts. It would delete a resource of
 * an unknown kind as "none/NAME". An entry in an account's customResources avoids that, but costs a handler with its
 * own ObjectMapper. Here, a handler is created on first use and shared by all accounts. Lookups read the latest account
 * list, so they make no request, and a new CRD does not rebuild the account.
 */
final class AccountKinds {
  /** The priority of Clouddriver's unregistered custom resources, which it deploys last. */
  private static final String DEPLOY_PRIORITY = "1000";
  private static final int MAX_HANDLERS = 1000;

  /** Returns, for an account name, whether each discovered kind is namespaced. */
  private final Function<String, JsonNode> findKinds;
  private final Function<Class<?>, Object> findBean;
  /** Clouddriver's KubernetesResourceProperties, by kind. */
  private final Map<String, Object> handlers = Collections.synchronizedMap(new BoundedMap<>(MAX_HANDLERS));

  private final Class<?> factory;
  private final Class<?> customResource;
  private final Field accountName;
  private final Field kubectlExecutable;
  private final Field propertyRegistry;
  private final Field kindRegistry;
  private final Field kindMap;
  private final Method getProperties;
  private final Method getHandler;
  private final Method getHandlerKind;
  private final Method parseKind;
  private final Method createProperties;
  private final Method createKindProperties;

  /** Throws if this Clouddriver lacks a member. The bridge must then put the kinds into the account definitions. */
  AccountKinds(ClassLoader loader, Function<String, JsonNode> findKinds, Function<Class<?>, Object> findBean)
      throws ReflectiveOperationException {
    this.findKinds = findKinds;
    this.findBean = findBean;
    Class.forName("org.springframework.aop.framework.ProxyFactory", false, loader);
    Class<?> credentials = Class.forName(Clouddriver.CREDENTIALS, false, loader);
    Class<?> kind = Class.forName(Clouddriver.KIND, false, loader);
    factory = Class.forName(Clouddriver.CREDENTIALS + "$Factory", false, loader);
    if (ReflectionUtils.findMethod(factory, "build", (Class<?>[]) null) == null) {
      throw new NoSuchMethodException(factory.getName() + ".build");
    }
    customResource = Class.forName(Clouddriver.CUSTOM_RESOURCE, false, loader);
    accountName = Reflection.openField(credentials, "accountName");
    kubectlExecutable = Reflection.openField(credentials, "kubectlExecutable");
    propertyRegistry = Reflection.openField(credentials, "resourcePropertyRegistry");
    kindRegistry = Reflection.openField(credentials, "kindRegistry");
    kindMap = Reflection.openField(kindRegistry.getType(), "kindMap");
    if (!propertyRegistry.getType().isInterface() || kindMap.getType() != Map.class) {
      throw new NoSuchFieldException("unexpected type of " + propertyRegistry + " or " + kindMap);
    }
    getProperties = propertyRegistry.getType().getMethod("get", kind);
    getHandler = getProperties.getReturnType().getMethod("getHandler");
    getHandlerKind = getHandler.getReturnType().getMethod("kind");
    parseKind = kind.getMethod("fromString", String.class);
    createProperties = findPropertiesFactory(getProperties.getReturnType());
    createKindProperties =
        credentials.getMethod("getKindProperties", kind).getReturnType().getMethod("create", kind, boolean.class);
  }

  /** Returns the method that creates a handler. From 2026.4 on, the custom resource is followed by a bean. */
  private Method findPropertiesFactory(Class<?> properties) throws NoSuchMethodException {
    return Arrays.stream(properties.getMethods())
        .filter(method -> method.getName().equals("fromCustomResource"))
        .filter(method -> method.getParameterCount() > 0 && method.getParameterTypes()[0] == customResource)
        .max(Comparator.comparingInt(Method::getParameterCount))
        .orElseThrow(() -> new NoSuchMethodException(properties.getName() + ".fromCustomResource"));
  }

  /** Reports whether a bean creates the credentials of Kubernetes accounts. */
  boolean isFactory(Object bean) {
    return factory.isInstance(bean);
  }

  /**
   * Returns a proxy that extends the credentials of each agent account, and passes them to a listener, before
   * Clouddriver can use them.
   */
  Object wrapFactory(Object bean, Consumer<Object> listener) {
    return Subclasses.around(bean, "build", (arguments, original) -> {
      Object credentials = original.proceed();
      if (String.valueOf(kubectlExecutable.get(credentials)).startsWith(Clouddriver.AGENT_SCHEME)) {
        String account = (String) accountName.get(credentials);
        addHandlers(credentials, () -> findKinds.apply(account));
        addScopes(kindRegistry.get(credentials), () -> findKinds.apply(account));
        listener.accept(credentials);
      }
      return credentials;
    });
  }

  /** Replaces the default handler, whose kind is "none", for discovered kinds. */
  private void addHandlers(Object credentials, Supplier<JsonNode> kinds) throws IllegalAccessException {
    Object registry = propertyRegistry.get(credentials);
    propertyRegistry.set(credentials, Proxies.wrap(propertyRegistry.getType(), (method, arguments) -> {
      Object result = method.invoke(registry, arguments);
      if (!method.equals(getProperties) || getHandlerKind.invoke(getHandler.invoke(result)).equals(arguments[0])) {
        return result;
      }
      String name = findName(kinds.get(), arguments[0]);
      return name == null ? result : handlers.computeIfAbsent(name, this::createHandler);
    }));
  }

  private Object createHandler(String kind) {
    Map<String, String> settings = Map.of("kubernetesKind", kind, "deployPriority", DEPLOY_PRIORITY);
    Object resource = BridgeClient.JSON.convertValue(settings, customResource);
    Stream<Object> beans = Arrays.stream(createProperties.getParameterTypes()).skip(1).map(findBean);
    return ReflectionUtils.invokeMethod(createProperties, null, Stream.concat(Stream.of(resource), beans).toArray());
  }

  /** Gives discovered kinds precedence over the registry's entries, which outlive a change of a CRD's scope. */
  private void addScopes(Object registry, Supplier<JsonNode> kinds) throws IllegalAccessException {
    kindMap.set(registry, new ConcurrentHashMap<Object, Object>((Map<?, ?>) kindMap.get(registry)) {
      @Override
      public Object get(Object kind) {
        JsonNode namespaced = kinds.get();
        String name = findName(namespaced, kind);
        return name == null ? super.get(kind)
            : ReflectionUtils.invokeMethod(createKindProperties, null, kind, namespaced.get(name).asBoolean());
      }
    });
  }

  /** Returns the cluster's spelling of a kind, or null. Clouddriver ignores case, and omits built-in API groups. */
  private String findName(JsonNode kinds, Object kind) {
    String wanted = String.valueOf(kind);
    if (kinds.has(wanted)) {
      return wanted;
    }
    for (Iterator<String> names = kinds.fieldNames(); names.hasNext();) {
      String name = names.next();
      if (name.regionMatches(true, 0, wanted, 0, wanted.length())
          && ReflectionUtils.invokeMethod(parseKind, null, name).equals(kind)) {
        return name;
      }
    }
    return null;
  }
}
