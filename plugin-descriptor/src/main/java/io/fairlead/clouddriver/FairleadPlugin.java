package io.fairlead.clouddriver;

import com.netflix.spinnaker.clouddriver.jobs.JobExecutor;
import com.netflix.spinnaker.credentials.definition.AbstractCredentialsLoader;
import com.netflix.spinnaker.kork.plugins.api.spring.PrivilegedSpringPlugin;
import java.nio.file.Path;
import java.util.List;
import java.util.function.Supplier;
import org.pf4j.PluginWrapper;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.beans.factory.support.BeanDefinitionRegistry;
import org.springframework.beans.factory.support.DefaultListableBeanFactory;
import org.springframework.beans.factory.support.RootBeanDefinition;
import org.springframework.core.ResolvableType;
import org.springframework.core.env.Environment;
import org.springframework.util.ClassUtils;

/** Puts the seams into Clouddriver. It runs before any of Clouddriver's beans exists. */
public class FairleadPlugin extends PrivilegedSpringPlugin {
  private static final Logger log = LoggerFactory.getLogger(FairleadPlugin.class);

  /** Where Kubernetes mounts a pod's service account. */
  private static final Path POD = Path.of("/var/run/secrets/kubernetes.io/serviceaccount");

  private final PluginWrapper pluginWrapper;

  public FairleadPlugin(PluginWrapper wrapper) {
    super(wrapper);
    this.pluginWrapper = wrapper;
  }

  @Override
  public void registerBeanDefinitions(BeanDefinitionRegistry registry) {
    DefaultListableBeanFactory beans = (DefaultListableBeanFactory) registry;
    Clouddriver clouddriver;
    try {
      clouddriver = new Clouddriver(beans);
    } catch (ClassNotFoundException e) {
      log.error("Fairlead: the plugin is disabled because this Clouddriver has no Kubernetes provider ({})", e.getMessage());
      addHealthIndicator(beans, () -> Refused.class, () -> new Refused(List.of("this Clouddriver has no Kubernetes provider: " + e.getMessage())));
      return;
    }
    Environment environment = beans.getBean(Environment.class);
    List<String> obstacles = Preconditions.obstacles(environment);
    if (!obstacles.isEmpty()) {
      // Clouddriver goes on without agents: what it served before, it serves.
      obstacles.forEach(obstacle -> log.error("Fairlead is disabled: {}", obstacle));
      addHealthIndicator(beans, () -> Refused.class, () -> new Refused(obstacles));
      return;
    }
    Settings settings = Settings.read(environment);
    Bridge bridge = new Bridge(settings);
    log.info("Fairlead {}: bridge {}, credentials {}, state directory {}", pluginWrapper.getDescriptor().getVersion(),
        settings.bridge, settings.certificateFile == null ? settings.secretFile : settings.certificateFile,
        settings.stateDir);

    HeaderReport headerReport = new HeaderReport(clouddriver::accountNames);
    add(beans, "fairleadHeaderReport", HeaderReport.class, () -> headerReport);
    add(beans, "fairleadAccounts", Accounts.class, () -> new Accounts(bridge, settings, headerReport::headers));
    add(beans, "fairleadAccountSource", clouddriver.accountSourceType(),
        () -> new AccountSource(beans.getBean(Accounts.class), clouddriver.managedAccount, clouddriver::configuredAccounts));
    add(beans, "fairleadReloader", Reloader.class,
        () -> new Reloader(beans.getBean(Accounts.class), (AccountSource) beans.getBean("fairleadAccountSource"), clouddriver::loader, clouddriver::parser,
            Clouddriver::loadNamespaces));
    add(beans, "fairleadStorage", Storage.class,
        () -> new Storage(bridge, beans.getBean(Accounts.class), clouddriver.managedAccount, clouddriver::serves, clouddriver::otherAccounts,
            new References(clouddriver::localPath, POD, System::getenv)));
    add(beans, "fairleadAnchors", Anchors.class, () -> new Anchors(bridge));
    addHealthIndicator(beans, () -> FairleadHealth.class, () -> new FairleadHealth(beans.getBean(Accounts.class)));

    // At once, so that it sees every bean.
    beans.addBeanPostProcessor(new BeanPostProcessor() {
      private volatile AgentJobExecutor executor;

      @Override
      public Object postProcessBeforeInitialization(Object bean, String name) {
        if (bean.getClass().getName().equals(Clouddriver.OPERATIONS_CONTROLLER)) {
          new Rollouts(bridge, account -> beans.getBean(Accounts.class).isGroup(account), () -> executor).install(bean);
        }
        return bean;
      }

      @Override
      public Object postProcessAfterInitialization(Object bean, String name) {
        if (bean instanceof JobExecutor) {
          log.info("Fairlead: intercepting commands for agent accounts from {} ({})", name, bean.getClass().getSimpleName());
          executor = new AgentJobExecutor((JobExecutor) bean, bridge, settings.commandTimeout, Bridge.SILENCE);
          return executor;
        }
        if (bean.getClass().getName().equals(Clouddriver.UNKNOWN_AGENT_CLEANUP)) {
          return beans.getBean(Anchors.class).guard(bean);
        }
        if (Clouddriver.isLoader(bean)) {
          return new SerialLoader<>((AbstractCredentialsLoader<?>) bean, beans.getBean(Accounts.class));
        }
        if (Clouddriver.isRepository(bean)) {
          return beans.getBean(Storage.class).guard(bean);
        }
        return bean;
      }
    });
  }

  /** Spring Boot 4 moves the health types. Without them, the indicator's class cannot be loaded, and Clouddriver must still start. */
  private static void addHealthIndicator(DefaultListableBeanFactory beans, Supplier<Class<?>> type, Supplier<?> factory) {
    if (ClassUtils.isPresent(Clouddriver.HEALTH_INDICATOR, FairleadPlugin.class.getClassLoader())) {
      add(beans, "fairleadHealthIndicator", ResolvableType.forClass(type.get()), factory);
    } else {
      log.warn("Fairlead: /health does not show the plugin because this Clouddriver has no {}", Clouddriver.HEALTH_INDICATOR);
    }
  }

  private static <T> void add(DefaultListableBeanFactory beans, String name, Class<T> type, Supplier<T> maker) {
    add(beans, name, ResolvableType.forClass(type), maker);
  }

  private static void add(DefaultListableBeanFactory beans, String name, ResolvableType type, Supplier<?> maker) {
    RootBeanDefinition definition = new RootBeanDefinition();
    definition.setTargetType(type);
    definition.setInstanceSupplier(maker);
    beans.registerBeanDefinition(name, definition);
  }
}
