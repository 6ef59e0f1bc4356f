package io.fairlead.clouddriver.core.base;

import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.beans.factory.support.BeanDefinitionRegistry;
import org.springframework.beans.factory.support.RootBeanDefinition;

/** Extends and reads /health. It finds Spring Boot's types by name, because Spring Boot 4 moved them. */
public final class HealthIndicators {
  private static final Logger log = LoggerFactory.getLogger(HealthIndicators.class);
  private static final List<String> PACKAGES =
      List.of("org.springframework.boot.actuate.health", "org.springframework.boot.health.contributor");

  private HealthIndicators() {}

  public static void register(BeanDefinitionRegistry beans, Supplier<HealthReport> report) {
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

  /** Returns the class names of Clouddriver's indicators that are down. An indicator can block. */
  public static List<String> listFailing(BeanFactory beans) {
    List<String> failing = new ArrayList<>();
    for (String name : PACKAGES) {
      try {
        Class<?> type = Class.forName(name + ".HealthIndicator");
        for (Object indicator : beans.getBeanProvider(type)) {
          if (isDown(type.getMethod("health"), indicator)) {
            failing.add(indicator.getClass().getSimpleName());
          }
        }
      } catch (ReflectiveOperationException | RuntimeException | LinkageError e) {
        log.debug("Fairlead: cannot read the health indicators of {}", name, e);
      }
    }
    return failing;
  }

  private static boolean isDown(Method check, Object indicator) throws ReflectiveOperationException {
    try {
      Object health = check.invoke(indicator);
      return "DOWN".equals(health.getClass().getMethod("getStatus").invoke(health).toString());
    } catch (InvocationTargetException e) {
      return true;
    }
  }

  /** The indicator's only abstract method is health(). Spring Boot's default methods remove the details. */
  private static Object createIndicator(Class<?> indicator, Class<?> health, Supplier<HealthReport> report) {
    return Proxies.implement(indicator, (method, arguments) -> toHealth(health, report.get()));
  }

  private static Object toHealth(Class<?> health, HealthReport report) throws ReflectiveOperationException {
    Object builder = health.getMethod(report.up ? "up" : "unknown").invoke(null);
    Method withDetails = builder.getClass().getMethod("withDetails", Map.class);
    withDetails.invoke(builder, report.details);
    return builder.getClass().getMethod("build").invoke(builder);
  }
}
