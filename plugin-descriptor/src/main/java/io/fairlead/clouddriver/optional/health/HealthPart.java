package io.fairlead.clouddriver.optional.health;

import io.fairlead.clouddriver.core.Core;
import io.fairlead.clouddriver.core.Part;
import io.fairlead.clouddriver.core.PartContext;
import io.fairlead.clouddriver.core.base.Clouddriver;
import io.fairlead.clouddriver.core.base.HookGuard;
import io.fairlead.clouddriver.core.base.Subclasses;
import io.fairlead.clouddriver.optional.shared.CacheTables;
import io.fairlead.clouddriver.optional.shared.HoldLimiter;
import java.util.Set;
import java.util.concurrent.ConcurrentSkipListSet;
import org.springframework.util.ClassUtils;

/** Connects this package to Clouddriver's ManifestController, JobController and PodController. */
public final class HealthPart implements Part {
  private final PartContext context;
  private final Core core;
  private final HoldLimiter limiter;
  private final CacheTables tables;
  private final RepeatedReads repeatedReads = new RepeatedReads(System::nanoTime);
  private final Set<String> missingControllers =
      new ConcurrentSkipListSet<>(Set.of(Clouddriver.MANIFEST_CONTROLLER, Clouddriver.JOB_CONTROLLER));

  public HealthPart(PartContext context) {
    this.context = context;
    this.core = context.core;
    this.limiter = context.find(HoldLimiter.class).orElseGet(HoldLimiter::disabled);
    this.tables = context.find(CacheTables.class).orElse(CacheTables.UNKNOWN);
  }

  @Override
  public void extend(Object bean) {
    String type = bean.getClass().getName();
    missingControllers.remove(type);
    if (type.equals(Clouddriver.MANIFEST_CONTROLLER)) {
      createInterceptor().installForManifests(bean, new DeckStatus(this::findCachedApplication));
    } else if (type.equals(Clouddriver.JOB_CONTROLLER)) {
      createInterceptor().installForJobs(bean);
    }
  }

  @Override
  public Object wrap(Object bean) {
    try {
      return wrapController(bean);
    } catch (RuntimeException | LinkageError e) { // Health results still work, so the part has not failed.
      core.selfCheck.addWarning("the plugin cannot extend " + bean.getClass().getName() + " (" + e.getClass().getName()
          + "), so stages that only read do not wait for a disconnected agent");
      return bean;
    }
  }

  private Object wrapController(Object bean) {
    switch (ClassUtils.getUserClass(bean).getName()) { // Spring Security may already have wrapped a controller.
      case Clouddriver.MANIFEST_CONTROLLER:
      case Clouddriver.POD_CONTROLLER:
        return Subclasses.aroundAll(bean, name -> true,
            HookGuard.protect((arguments, original) -> StageRead.runRepeatable(repeatedReads, original)));
      case Clouddriver.JOB_CONTROLLER:
        return Subclasses.around(bean, "collectJob", HookGuard.protect(StageRead::collectJob));
      default:
        return bean;
    }
  }

  private StatusInterceptor createInterceptor() {
    return new StatusInterceptor(limiter, core::isAgentAccount, context::reportFailure);
  }

  private String findCachedApplication(String type, String id) {
    return tables.isTableMissing(type) ? null : DeckStatus.readApplication(core.clouddriver.providerCache(), type, id);
  }

  @Override
  public void reportMissingHooks() {
    missingControllers.forEach(controller -> context.reportFailure("this Clouddriver has no " + controller
        + StatusInterceptor.FAILURE_IMPACT));
  }
}
