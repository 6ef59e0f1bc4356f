package io.fairlead.clouddriver.core.base;

import java.util.Set;
import java.util.function.BiFunction;
import java.util.function.Predicate;
import org.aopalliance.intercept.MethodInterceptor;
import org.springframework.aop.framework.ProxyFactory;

/** Creates proxies that keep the class of their target. Unlike {@link Proxies}, it needs the optional Spring AOP. */
public final class Subclasses {
  private Subclasses() {}

  /** Returns a proxy in which a function of the arguments and the result replaces the results of some methods. */
  public static Object afterCall(Object target, Set<String> methods, BiFunction<Object[], Object, Object> replace) {
    return create(target, call -> methods.contains(call.getMethod().getName())
        ? replace.apply(call.getArguments(), call.proceed()) : call.proceed());
  }

  /** Returns a proxy in which an interceptor handles the calls of one method. */
  public static Object around(Object target, String method, Interceptor interceptor) {
    return aroundAll(target, method::equals, interceptor);
  }

  /** Returns a proxy in which an interceptor handles the calls of the methods whose names match. */
  public static Object aroundAll(Object target, Predicate<String> names, Interceptor interceptor) {
    return create(target, call -> names.test(call.getMethod().getName())
        ? interceptor.intercept(call.getArguments(), call::proceed) : call.proceed());
  }

  /** Returns a proxy in which a handler replaces the methods whose names match. */
  public static Object replaceMethods(Object target, Predicate<String> names, Proxies.Handler handler) {
    return create(target, call -> names.test(call.getMethod().getName())
        ? handler.handle(call.getMethod(), call.getArguments()) : call.proceed());
  }

  private static Object create(Object target, MethodInterceptor interceptor) {
    ProxyFactory factory = new ProxyFactory(target);
    factory.setProxyTargetClass(true);
    factory.addAdvice(interceptor);
    return factory.getProxy(target.getClass().getClassLoader());
  }

  public interface Original {
    Object proceed() throws Throwable;
  }

  public interface Interceptor {
    Object intercept(Object[] arguments, Original original) throws Throwable;
  }
}
