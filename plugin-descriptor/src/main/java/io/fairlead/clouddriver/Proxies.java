package io.fairlead.clouddriver;

import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;

/** Creates dynamic proxies for Clouddriver interfaces whose methods differ between releases. */
final class Proxies {
  /** Handles one call. An exception from a method that the handler invokes reaches the caller unwrapped. */
  interface Handler {
    Object handle(Method method, Object[] arguments) throws ReflectiveOperationException;
  }

  private Proxies() {}

  static <T> T wrap(Class<T> type, Handler handler) {
    return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, (proxy, method, arguments) -> {
      try {
        return handler.handle(method, arguments);
      } catch (InvocationTargetException e) {
        throw e.getCause();
      }
    }));
  }
}
