package io.fairlead.clouddriver;

import com.netflix.spinnaker.kork.plugins.api.spring.PrivilegedSpringPlugin;
import io.fairlead.clouddriver.core.base.Clouddriver;
import io.fairlead.clouddriver.core.base.HealthIndicators;
import io.fairlead.clouddriver.core.base.HealthReport;
import io.fairlead.clouddriver.core.base.SelfCheck;
import java.util.List;
import org.pf4j.PluginWrapper;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.beans.factory.support.BeanDefinitionRegistry;
import org.springframework.beans.factory.support.DefaultListableBeanFactory;
import org.springframework.core.env.Environment;

/**
 * The plugin's entry point. It runs before any Clouddriver bean is created, and either installs the hooks or disables
 * the plugin. It must load in any Clouddriver, so it uses only the plugin framework and Spring's bean factory.
 */
public class FairleadPlugin extends PrivilegedSpringPlugin {
  private static final Logger log = LoggerFactory.getLogger(FairleadPlugin.class);

  private final PluginWrapper pluginWrapper;

  public FairleadPlugin(PluginWrapper wrapper) {
    super(wrapper);
    this.pluginWrapper = wrapper;
  }

  @Override
  public void registerBeanDefinitions(BeanDefinitionRegistry registry) {
    DefaultListableBeanFactory beans = (DefaultListableBeanFactory) registry;
    List<String> problems = installHooks(beans);
    if (!problems.isEmpty()) {
      // Clouddriver starts without agent accounts and keeps serving its own.
      problems.forEach(problem -> log.error("Fairlead is disabled: {}", problem));
      HealthIndicators.register(beans, () -> HealthReport.disabled(problems));
    }
  }

  /** Installs the hooks, or returns the reasons why the plugin must stay disabled. */
  private List<String> installHooks(DefaultListableBeanFactory beans) {
    List<String> missing = RequiredClasses.findMissing(RequiredClasses.NAMES);
    if (!missing.isEmpty()) {
      return List.of("this Clouddriver has no " + String.join(", ", missing) + "; " + SelfCheck.UNSUPPORTED_RELEASE_FIX);
    }
    Clouddriver clouddriver;
    try {
      clouddriver = new Clouddriver(beans);
    } catch (ClassNotFoundException e) {
      return List.of("this Clouddriver has no Kubernetes provider: " + e.getMessage());
    }
    List<String> problems = Preconditions.findProblems(beans.getBean(Environment.class));
    if (problems.isEmpty()) {
      new Hooks(beans, clouddriver).install(pluginWrapper.getDescriptor().getVersion());
    }
    return problems;
  }
}
