package io.fairlead.clouddriver;

import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.util.List;
import java.util.Map;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.beans.factory.support.BeanDefinitionRegistry;
import org.springframework.beans.factory.support.RootBeanDefinition;

/** Adds a {@link HealthReport} to /health. It finds Spring Boot's types by name, because Spring Boot 4 moved them. */
final class HealthIndicators {
  private static final Logger log = LoggerFactory.getLogger(HealthIndicators.class);
  private static final List<String> PACKAGES =
      List.of("org.springframework.boot.actuate.health", "org.springframework.boot.health.contributor");

  private HealthIndicators() {}

  static void register(BeanDefinitionRegistry beans, Supplier<HealthReport> report) {
    for (String name : PACKAGES) {
      try {
        Class<?> indicator = Class.forName(name + ".HealthIndicator"), health = Class.forName(name + ".Health");
        RootBeanDefinition definition = new RootBeanDefinition();
        definition.setTargetType(indicator);
        definition.setInstanceSupplier(() -> createIndicator(indicator, health, report));
        beans.registerBeanDefinition("fairleadHealthIndicator", definition);
        return;
      } catch (ClassNotFoundException | LinkageError e) {
        log.debug("Fairlead: this Clouddriver has no health types in {}", name, e);
      }
    }
    log.warn("Fairlead: /health does not show the plugin because this Clouddriver has no health types in {}", PACKAGES);
  }

  private static Object createIndicator(Class<?> indicator, Class<?> health, Supplier<HealthReport> report) {
    InvocationHandler handler = (proxy, method, arguments) -> {
      switch (method.getName()) {
        case "equals":
          return proxy == arguments[0];
        case "hashCode":
          return System.identityHashCode(proxy);
        case "toString":
          return "Fairlead health indicator";
        default: // The only parameter of the indicator's methods is includeDetails.
          return toHealth(health, report.get(), arguments == null || Boolean.TRUE.equals(arguments[0]));
      }
    };
    return Proxy.newProxyInstance(indicator.getClassLoader(), new Class<?>[] {indicator}, handler);
  }

  private static Object toHealth(Class<?> health, HealthReport report, boolean includeDetails)
      throws ReflectiveOperationException {
    Object builder = health.getMethod(report.up ? "up" : "unknown").invoke(null);
    Method withDetails = builder.getClass().getMethod("withDetails", Map.class);
    withDetails.invoke(builder, includeDetails ? report.details : Map.of());
    return builder.getClass().getMethod("build").invoke(builder);
  }
}
