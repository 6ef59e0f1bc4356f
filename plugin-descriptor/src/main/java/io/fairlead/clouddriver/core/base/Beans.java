package io.fairlead.clouddriver.core.base;

import java.util.function.Supplier;
import org.springframework.beans.factory.support.BeanDefinitionRegistry;
import org.springframework.beans.factory.support.RootBeanDefinition;
import org.springframework.core.ResolvableType;

/** Registers the plugin's beans. Their names are a released interface. */
public final class Beans {
  private Beans() {}

  public static <T> void register(BeanDefinitionRegistry beans, String name, Class<T> type, Supplier<T> factory) {
    register(beans, name, ResolvableType.forClass(type), factory);
  }

  public static void register(BeanDefinitionRegistry beans, String name, ResolvableType type, Supplier<?> factory) {
    RootBeanDefinition definition = new RootBeanDefinition();
    definition.setTargetType(type);
    definition.setInstanceSupplier(factory);
    beans.registerBeanDefinition(name, definition);
  }
}
