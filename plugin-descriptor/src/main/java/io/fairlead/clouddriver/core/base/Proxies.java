package io.fairlead.clouddriver.core.base;

import java.lang.invoke.MethodHandle;
import java.lang.invoke.MethodHandles;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.Set;
import org.springframework.util.ClassUtils;

/**
 * Creates dynamic proxies for Clouddriver interfaces whose methods differ between releases. A release can add a default
 * method to any interface, so a proxy either wraps a target that runs the methods that its handler does not know, or
 * comes from {@link #implement}.
 */
public final class Proxies {
  /** Handles one call. An exception from a method that the handler invokes reaches the caller unwrapped. */
  public interface Handler {
    Object handle(Method method, Object[] arguments) throws ReflectiveOperationException;
  }

  private Proxies() {}

  /** Returns a proxy whose handler receives all calls. The handler must pass unknown methods to its target. */
  public static <T> T wrap(Class<T> type, Handler handler) {
    return type.cast(create(type.getClassLoader(), new Class<?>[] {type}, handler));
  }

  /** Returns a proxy with all interfaces of the target. It is equal only to itself. */
  public static Object wrapAll(Object target, Handler handler) {
    Object[] self = new Object[1];
    self[0] = create(target.getClass().getClassLoader(), ClassUtils.getAllInterfaces(target), (method, arguments) ->
        method.getName().equals("equals") ? self[0] == arguments[0] : handler.handle(method, arguments));
    return self[0];
  }

  /**
   * Returns an object without a target, as a class that implements only the abstract methods would be. The handler
   * receives only those methods. The object is equal only to itself.
   */
  public static <T> T implement(Class<T> type, Handler handler) {
    Map<Method, MethodHandle> defaults = findDefaultMethods(type);
    return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, (proxy, method, arguments) -> {
      if (method.getDeclaringClass() == Object.class) {
        return callObjectMethod(type, proxy, method, arguments);
      }
      if (method.isDefault()) {
        return defaults.get(method).bindTo(proxy).invokeWithArguments(arguments);
      }
      return call(handler, method, arguments);
    }));
  }

  /** Returns the bodies of an interface's default methods. InvocationHandler.invokeDefault would need Java 16. */
  private static Map<Method, MethodHandle> findDefaultMethods(Class<?> type) {
    Map<Method, MethodHandle> defaults = new HashMap<>();
    for (Method method : type.getMethods()) {
      if (!method.isDefault()) {
        continue;
      }
      Class<?> owner = method.getDeclaringClass();
      try {
        defaults.put(method, MethodHandles.privateLookupIn(owner, MethodHandles.lookup()).unreflectSpecial(method, owner));
      } catch (IllegalAccessException e) {
        throw new IllegalStateException("cannot call " + method, e);
      }
    }
    return defaults;
  }

  private static Object callObjectMethod(Class<?> type, Object proxy, Method method, Object[] arguments) {
    switch (method.getName()) {
      case "equals":
        return proxy == arguments[0];
      case "hashCode":
        return System.identityHashCode(proxy);
      default:
        return "Fairlead " + type.getSimpleName();
    }
  }

  private static Object create(ClassLoader loader, Class<?>[] interfaces, Handler handler) {
    return Proxy.newProxyInstance(loader, interfaces, (proxy, method, arguments) -> call(handler, method, arguments));
  }

  private static Object call(Handler handler, Method method, Object[] arguments) throws Throwable {
    try {
      return toReturnType(method, handler.handle(method, arguments));
    } catch (InvocationTargetException e) {
      throw e.getCause();
    }
  }

  /** Converts a handler's collection for a release in which the method returns a Set or a List. */
  private static Object toReturnType(Method method, Object result) {
    Class<?> type = method.getReturnType();
    if (!(result instanceof Collection) || type.isInstance(result)) {
      return result;
    }
    Collection<?> items = (Collection<?>) result;
    return type == Set.class ? new LinkedHashSet<>(items) : new ArrayList<>(items);
  }
}
