package io.fairlead.clouddriver.core;

import io.fairlead.clouddriver.core.base.Beans;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Supplier;
import org.springframework.beans.factory.DisposableBean;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.context.ApplicationEvent;
import org.springframework.context.ApplicationListener;

/**
 * Gives a {@link Part} access to the core and to earlier parts. What a part adds or provides takes effect only after
 * its constructor has returned.
 */
public final class PartContext {
  public final Core core;
  private final Parts.Slot slot;
  private final Map<Class<?>, Object> providedByAll;
  private final List<Runnable> registrations = new ArrayList<>();

  PartContext(Core core, Parts.Slot slot, Map<Class<?>, Object> providedByAll) {
    this.core = core;
    this.slot = slot;
    this.providedByAll = providedByAll;
  }

  /** Reports whether the part was created, and has never thrown. */
  public boolean isWorking() {
    return slot.isWorking();
  }

  /** Marks the part as failed without an exception, and adds a self-check warning. */
  public void reportFailure(String warning) {
    slot.markFailed();
    core.selfCheck.addWarning(warning);
  }

  /** Makes an object available to later parts. */
  public <T> void provide(Class<T> type, T object) {
    registrations.add(() -> providedByAll.put(type, object));
  }

  /** Returns what an earlier part provides, or nothing if that part was skipped. */
  public <T> Optional<T> find(Class<T> type) {
    return Optional.ofNullable(type.cast(providedByAll.get(type)));
  }

  /**
   * Adds a service, which is created after all of Clouddriver's beans. A SmartInitializingSingleton is then started. A
   * DisposableBean or an AutoCloseable is stopped at shutdown.
   */
  public void addService(String beanName, Supplier<?> factory) {
    registrations.add(() -> Beans.register(core.beans, beanName, Service.class, () -> new Service(beanName, factory)));
  }

  /** Adds a listener for Spring's events. */
  public void addListener(String beanName, ApplicationListener<ApplicationEvent> listener) {
    registrations.add(() -> Beans.register(core.beans, beanName, Listener.class, () -> new Listener(listener)));
  }

  void commit() {
    registrations.forEach(Runnable::run);
  }

  /** Stands in for a part's bean, because an exception from a bean would stop Clouddriver's startup. */
  private final class Service implements SmartInitializingSingleton, DisposableBean {
    private final String name;
    private final Supplier<?> factory;
    private volatile Object service;

    Service(String name, Supplier<?> factory) {
      this.name = name;
      this.factory = factory;
    }

    @Override
    public void afterSingletonsInstantiated() {
      slot.guard(() -> "start " + name, () -> {
        service = factory.get();
        if (service instanceof SmartInitializingSingleton) {
          ((SmartInitializingSingleton) service).afterSingletonsInstantiated();
        }
      });
    }

    @Override
    public void destroy() {
      slot.guard(() -> "stop " + name, () -> {
        if (service instanceof DisposableBean) {
          ((DisposableBean) service).destroy();
        } else if (service instanceof AutoCloseable) {
          ((AutoCloseable) service).close();
        }
      });
    }
  }

  private final class Listener implements ApplicationListener<ApplicationEvent> {
    private final ApplicationListener<ApplicationEvent> delegate;

    Listener(ApplicationListener<ApplicationEvent> delegate) {
      this.delegate = delegate;
    }

    @Override
    public void onApplicationEvent(ApplicationEvent event) {
      slot.guard(() -> "handle " + event.getClass().getName(), () -> delegate.onApplicationEvent(event));
    }
  }
}
