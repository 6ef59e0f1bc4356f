package io.fairlead.clouddriver.optional.health;

import com.netflix.spinnaker.clouddriver.model.JobProvider;
import io.fairlead.clouddriver.core.base.BoundedMap;
import io.fairlead.clouddriver.core.base.Clouddriver;
import io.fairlead.clouddriver.core.base.DisplayText;
import io.fairlead.clouddriver.core.base.HookGuard;
import io.fairlead.clouddriver.core.base.Proxies;
import io.fairlead.clouddriver.core.base.RequestContext;
import io.fairlead.clouddriver.optional.shared.HoldLimiter;
import java.lang.reflect.Field;
import java.lang.reflect.InvocationTargetException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.Callable;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.function.Supplier;
import org.springframework.util.ReflectionUtils;

/**
 * Adds the bridge's health result to the manifests and Jobs that Clouddriver reads from agent accounts and groups, and
 * holds Orca's reads of those that are pending.
 *
 * <p>Each read first runs as usual. Only a pending result is read again with a hold, on the request's own thread. A
 * finished resource therefore takes no slot, and a hold takes no thread of Clouddriver's request queue.
 */
public final class StatusInterceptor {
  /**
   * A read gets a final hold if the resource fails within this window. Orca sleeps for 5 s between reads of a manifest
   * and for 10 s between reads of a Job, so a later failure is read at most about a second late.
   */
  private static final Duration MANIFEST_WINDOW = Duration.ofSeconds(4), JOB_WINDOW = Duration.ofSeconds(9);

  /** The end of each warning about a failed hook. */
  static final String FAILURE_IMPACT = ", so stages cannot check health, and cannot change single agent accounts";

  /** Runs a read in the way that Clouddriver would, which may be on another thread. */
  private interface Dispatcher {
    Object dispatch(Callable<?> read) throws Exception;
  }

  /** Applies a health result to Clouddriver's result, and reports whether the resource is pending. */
  private interface Updater {
    boolean apply(Object result, HealthResult health) throws ReflectiveOperationException;
  }

  private final HoldLimiter limiter;
  private final Predicate<String> isAgentAccount;
  private final Consumer<String> onWarning;
  /** The hash code of the last reason that became a warning, by execution ID and resource. */
  private final Map<List<String>, Integer> lastReasons = Collections.synchronizedMap(new BoundedMap<>());

  /** {@code onWarning} receives each class of Clouddriver that cannot be extended, possibly on every read. */
  public StatusInterceptor(HoldLimiter limiter, Predicate<String> isAgentAccount, Consumer<String> onWarning) {
    this.limiter = limiter;
    this.isAgentAccount = isAgentAccount;
    this.onWarning = onWarning;
  }

  /** Replaces the request queue of ManifestController, which passes the account and the read to that queue. */
  public void installForManifests(Object controller, DeckStatus deckStatus) {
    Field field = ReflectionUtils.findField(controller.getClass(), "requestQueue");
    if (field == null || !field.getType().isInterface()) {
      warnUnsupported(controller.getClass(), "it has no request queue");
      return;
    }
    ReflectionUtils.makeAccessible(field);
    Object queue = ReflectionUtils.getField(field, controller);
    Object fallback = createFallback(field.getType(), queue, "execute");
    Proxies.Handler handler = HookGuard.protect(fallback, (method, arguments) -> {
      if (arguments == null || arguments.length < 2 || !(arguments[1] instanceof Callable)
          || !isChecked(arguments[0])) {
        return method.invoke(queue, arguments);
      }
      Callable<?> read = (Callable<?>) arguments[1];
      return readStatus((String) arguments[0], read, checkedRead -> {
        arguments[1] = checkedRead;
        return method.invoke(queue, arguments);
      }, RequestContext.isFromDeck() ? deckStatus::apply : ManifestStatus::apply, MANIFEST_WINDOW, true);
    });
    ReflectionUtils.setField(field, controller, Proxies.wrap(field.getType(), handler));
  }

  /** Replaces the Kubernetes provider in the list of JobController. */
  public void installForJobs(Object controller) {
    Field field = ReflectionUtils.findField(controller.getClass(), "jobProviders", List.class);
    if (field == null) {
      warnUnsupported(controller.getClass(), "it has no list of job providers");
      return;
    }
    ReflectionUtils.makeAccessible(field);
    List<?> originals = (List<?>) ReflectionUtils.getField(field, controller);
    if (originals == null) {
      return; // No enabled cloud provider runs jobs.
    }
    List<Object> providers = new ArrayList<>(originals);
    providers.replaceAll(provider -> provider instanceof JobProvider
        && Clouddriver.PROVIDER_NAME.equals(((JobProvider<?>) provider).getPlatform()) ? wrap(provider) : provider);
    ReflectionUtils.setField(field, controller, providers);
  }

  private Object wrap(Object jobProvider) {
    Object fallback = createFallback(JobProvider.class, jobProvider, "collectJob");
    return Proxies.wrap(JobProvider.class, HookGuard.protect(fallback, (method, arguments) ->
        method.getName().equals("collectJob") && isChecked(arguments[0])
            ? readStatus((String) arguments[0], () -> method.invoke(jobProvider, arguments), Callable::call,
                RunJobStatus::apply, JOB_WINDOW, false)
            : method.invoke(jobProvider, arguments)));
  }

  /** Returns what serves the calls after this part has broken. It is Clouddriver's object, except for checked reads. */
  private Object createFallback(Class<?> type, Object target, String readMethod) {
    return Proxies.wrap(type, (method, arguments) -> {
      if (method.getName().equals(readMethod) && isChecked(arguments[0])) {
        rejectUncheckedStatus();
      }
      return method.invoke(target, arguments);
    });
  }

  /** Fails a read unless its result is only displayed. A stage could otherwise succeed on Clouddriver's own status. */
  private static void rejectUncheckedStatus() {
    if (!RequestContext.isFromDeck()) {
      throw new IllegalStateException("Fairlead: the resource's health is unknown, because the plugin's part for "
          + "health checks has failed (see \"fairlead doctor\")");
    }
  }

  /**
   * Reports whether a read of the account gets a health check. Reads for planning a stage get none: a blue/green deploy
   * deletes an old ReplicaSet that is unstable, but it would disable a failed one and then fail on that status.
   */
  private boolean isChecked(Object account) {
    return account instanceof String && isAgentAccount.test((String) account) && !RequestContext.isStagePlanning();
  }

  private Object readStatus(String account, Callable<?> read, Dispatcher dispatcher, Updater updater,
      Duration finalWindow, boolean hasWarnings) throws InvocationTargetException {
    String executionId = RequestContext.executionId();
    StageRead stageRead = StageRead.ofThread();
    try {
      HealthCheck firstCheck = new HealthCheck(account, () -> 0, stageRead);
      HealthCheck check = firstCheck;
      Object result = dispatcher.dispatch(() -> firstCheck.run(read));
      boolean pending = apply(updater, result, check, executionId);
      List<Supplier<HoldLimiter.Hold>> holds = List.of(
          () -> limiter.tryAcquire(executionId, firstCheck.resourceKey()),
          () -> limiter.tryAcquireFinal(executionId, firstCheck.resourceKey(), finalWindow));
      for (Supplier<HoldLimiter.Hold> acquire : holds) {
        try (HoldLimiter.Hold hold = pending ? acquire.get() : null) {
          if (hold != null) {
            check = new HealthCheck(account, hold::remainingMillis, stageRead);
            result = check.run(read);
            pending = apply(updater, result, check, executionId);
          }
        }
      }
      if (pending && hasWarnings && executionId != null) {
        addChangedReason(result, check, executionId);
      }
      return result;
    } catch (InvocationTargetException e) {
      throw e;
    } catch (Exception e) {
      throw new InvocationTargetException(e); // Proxies rethrows the cause.
    }
  }

  /** Applies a check's result, and reports whether the resource is pending. */
  private boolean apply(Updater updater, Object result, HealthCheck check, String executionId) {
    HealthResult health = new HealthResult(check.health());
    if (check.hasCommand()) {
      limiter.recordFailureTime(executionId, check.resourceKey(), health.failsIn);
    }
    if (result == null || !check.hasCommand()) {
      return false; // The resource does not exist, or the read is a list.
    }
    try {
      return updater.apply(result, health);
    } catch (ReflectiveOperationException | RuntimeException e) {
      warnUnsupported(result.getClass(), e.getClass().getName());
      rejectUncheckedStatus();
      return false;
    }
  }

  /** Adds the reason as a warning if it has changed. Orca appends all warnings to the stage's context on every poll. */
  private void addChangedReason(Object manifest, HealthCheck check, String executionId) {
    String reason = new HealthResult(check.health()).reason;
    if (reason.isEmpty()
        || Objects.equals(lastReasons.put(List.of(executionId, check.resourceKey()), reason.hashCode()),
            reason.hashCode())) {
      return;
    }
    try {
      ManifestStatus.addWarning(manifest, DisplayText.format(check.resourceName() + ": " + reason));
    } catch (ReflectiveOperationException | RuntimeException e) {
      warnUnsupported(manifest.getClass(), e.getClass().getName());
    }
  }

  /** The problem must not be an exception's message, which can quote a resource. */
  private void warnUnsupported(Class<?> type, String problem) {
    onWarning.accept("the plugin cannot extend " + type.getName() + " (" + problem + ")" + FAILURE_IMPACT);
  }
}
