package io.fairlead.clouddriver;

import static org.junit.jupiter.api.Assertions.assertEquals;

import com.netflix.spinnaker.kork.plugins.api.spring.PrivilegedSpringPlugin;
import java.net.URL;
import java.net.URLClassLoader;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.pf4j.DefaultPluginDescriptor;
import org.pf4j.DefaultPluginManager;
import org.pf4j.PluginWrapper;
import org.springframework.beans.factory.support.DefaultListableBeanFactory;
import org.springframework.core.env.StandardEnvironment;

class FairleadPluginTest {
  /**
   * Returns the beans that the plugin registers in a Clouddriver without a SQL cache and without the hidden package.
   */
  static List<String> registeredBeans(String hiddenPackage) throws Exception {
    ClassLoader application = new ClassLoader(FairleadPluginTest.class.getClassLoader()) {
      @Override
      protected Class<?> loadClass(String name, boolean resolve) throws ClassNotFoundException {
        if (name.startsWith(hiddenPackage) || name.startsWith("io.fairlead.")) {
          throw new ClassNotFoundException(name);
        }
        return super.loadClass(name, resolve);
      }
    };
    URL[] classes = {FairleadPlugin.class.getProtectionDomain().getCodeSource().getLocation()};
    try (URLClassLoader loader = new URLClassLoader(classes, application)) {
      PrivilegedSpringPlugin plugin = (PrivilegedSpringPlugin) loader.loadClass(FairleadPlugin.class.getName())
          .getConstructor(PluginWrapper.class)
              .newInstance(new PluginWrapper(new DefaultPluginManager(), new DefaultPluginDescriptor(), null, loader));
      DefaultListableBeanFactory beans = new DefaultListableBeanFactory();
      beans.registerSingleton("environment", new StandardEnvironment());
      plugin.registerBeanDefinitions(beans);
      return List.of(beans.getBeanDefinitionNames());
    }
  }

  @Test
  void registersHealthIndicator() throws Exception {
    assertEquals(List.of("fairleadHealthIndicator"), registeredBeans("none."));
  }

  @Test
  void omitsHealthIndicatorIfSpringBootHasMovedItsTypes() throws Exception {
    assertEquals(List.of(), registeredBeans("org.springframework.boot.actuate.health."));
  }
}
