package io.fairlead.clouddriver.core.base;

import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashSet;
import java.util.Set;
import org.springframework.util.ClassUtils;

/** Creates dynamic proxies for Clouddriver interfaces whose methods differ between releases. */
public final class Proxies {
  /** Handles one call. An exception from a method that the handler invokes reaches the caller unwrapped. */
  public interface Handler {
    Object handle(Method method, Object[] arguments) throws ReflectiveOperationException;
  }

  private Proxies() {}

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

  private static Object create(ClassLoader loader, Class<?>[] interfaces, Handler handler) {
    return Proxy.newProxyInstance(loader, interfaces, (proxy, method, arguments) -> {
      try {
        return toReturnType(method, handler.handle(method, arguments));
      } catch (InvocationTargetException e) {
        throw e.getCause();
      }
    });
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
