package io.fairlead.clouddriver;

import io.fairlead.clouddriver.core.Core;
import io.fairlead.clouddriver.core.Parts;
import io.fairlead.clouddriver.core.base.Beans;
import io.fairlead.clouddriver.core.base.Clouddriver;
import io.fairlead.clouddriver.core.base.SelfCheck;
import java.util.function.Supplier;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.beans.factory.support.DefaultListableBeanFactory;
import org.springframework.core.env.Environment;

/** Creates the core and the optional parts, and passes each of Clouddriver's beans first to the core, then to them. */
final class Hooks implements BeanPostProcessor {
  private final SelfCheck selfCheck = new SelfCheck();
  private final Parts parts = new Parts(selfCheck);
  private final Core core;

  Hooks(DefaultListableBeanFactory beans, Clouddriver clouddriver) {
    selfCheck.setCache(Preconditions.findCache(beans.getBean(Environment.class)));
    core = new Core(beans, clouddriver, selfCheck, parts);
  }

  void install(String version) {
    core.registerBeans(version);
    for (OptionalParts.Entry part : OptionalParts.ALL) {
      parts.add(part.name, part.impact, core, part);
    }
    core.rejectAccountWrites(() -> parts.hasFailed("health"));
    Beans.register(core.beans, "fairleadControllerCheck", SmartInitializingSingleton.class,
        () -> this::reportMissingHooks);

    // Add the post-processor directly, not as a bean, so that it sees every bean.
    core.beans.addBeanPostProcessor(this);
  }

  @Override
  public Object postProcessBeforeInitialization(Object bean, String name) {
    runCoreHook(bean, () -> {
      core.extend(bean);
      return bean;
    });
    parts.extend(bean);
    return bean;
  }

  @Override
  public Object postProcessAfterInitialization(Object bean, String name) {
    return parts.wrap(runCoreHook(bean, () -> core.wrap(bean, name)));
  }

  private void reportMissingHooks() {
    core.reportMissingHooks();
    parts.reportMissingHooks();
  }

  /**
   * Runs a hook of the core. If the hook needs a class or method that this Clouddriver lacks, the bean stays as it is.
   * Any other failure stops Clouddriver's startup, because moved accounts and cached rows would be unprotected.
   */
  private Object runCoreHook(Object bean, Supplier<Object> hook) {
    try {
      return hook.get();
    } catch (LinkageError e) {
      selfCheck.addWarning("the plugin cannot extend " + bean.getClass().getName() + " (" + e + ")");
      return bean;
    }
  }
}
