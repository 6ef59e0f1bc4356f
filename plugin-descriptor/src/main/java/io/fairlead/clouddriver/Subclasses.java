package io.fairlead.clouddriver;

import java.util.function.BiFunction;
import org.aopalliance.intercept.MethodInterceptor;
import org.springframework.aop.framework.ProxyFactory;

/** Creates proxies that keep the class of their target. Unlike {@link Proxies}, it needs the optional Spring AOP. */
final class Subclasses {
  private Subclasses() {}

  /** Returns a proxy in which a function of the arguments and the result replaces the result of one method. */
  static Object afterCall(Object target, String method, BiFunction<Object[], Object, Object> replace) {
    ProxyFactory factory = new ProxyFactory(target);
    factory.setProxyTargetClass(true);
    factory.addAdvice((MethodInterceptor) call -> call.getMethod().getName().equals(method)
        ? replace.apply(call.getArguments(), call.proceed()) : call.proceed());
    return factory.getProxy(target.getClass().getClassLoader());
  }
}
