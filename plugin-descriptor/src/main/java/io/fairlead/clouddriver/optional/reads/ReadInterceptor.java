package io.fairlead.clouddriver.optional.reads;

import com.netflix.spinnaker.cats.cache.Cache;
import io.fairlead.clouddriver.core.base.Clouddriver;
import io.fairlead.clouddriver.core.base.HookGuard;
import io.fairlead.clouddriver.core.base.Proxies;
import io.fairlead.clouddriver.core.base.Subclasses;
import io.fairlead.clouddriver.core.queries.QueryScope;
import io.fairlead.clouddriver.optional.shared.CollectionCalls;
import java.lang.reflect.Field;
import java.lang.reflect.Method;
import java.sql.SQLTransientConnectionException;
import java.time.Duration;
import java.util.Arrays;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentSkipListSet;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BiConsumer;
import java.util.function.LongSupplier;
import java.util.function.Predicate;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

/** Routes Clouddriver's Kubernetes views to {@link FastReads}, and back to Clouddriver's code if those fail. */
final class ReadInterceptor implements AutoCloseable {
  private static final Logger log = LoggerFactory.getLogger(ReadInterceptor.class);
  static final Duration CHECK_INTERVAL = Duration.ofSeconds(5);
  /** How often a read that keeps failing is repeated. At most one failure is logged in that time. */
  private static final Duration REPEAT_INTERVAL = Duration.ofSeconds(30);
  private static final int MAX_CONNECTION_ATTEMPTS = 5;

  /** The values of the protocol's {@code ReadPath}. */
  enum ReadPath { FAST, DISABLED, UNSUPPORTED, UNAVAILABLE, FAILING }

  private final String cacheUtilsClass;
  private final Set<String> providerClasses;
  private final LongSupplier clockMillis;
  private final BiConsumer<ReadPath, String> reporter;
  private final Set<String> missingBeans = new ConcurrentSkipListSet<>();
  private final ScheduledExecutorService checker = Executors.newSingleThreadScheduledExecutor(task -> {
    Thread thread = new Thread(task, "fairlead-fast-reads");
    thread.setDaemon(true);
    return thread;
  });
  private volatile Object cacheUtils;
  /** This is null until Clouddriver has started, and in an unsupported release. */
  private volatile FastReads reads;
  private volatile boolean isAvailable;
  private volatile boolean hasPostProcessors;
  private ReadPath reportedPath;
  private final AtomicReference<FailedRead> lastFailure = new AtomicReference<>();
  private volatile long nextRepeatAtMillis, nextLogAtMillis;

  /** A read that has not succeeded since it failed. */
  private static final class FailedRead {
    final String description;
    final Supplier<Object> repeat;

    FailedRead(String description, Supplier<Object> repeat) {
      this.description = description;
      this.repeat = repeat;
    }
  }

  ReadInterceptor(String cacheUtilsClass, Set<String> providerClasses, LongSupplier clockMillis,
      BiConsumer<ReadPath, String> reporter) {
    this.cacheUtilsClass = cacheUtilsClass;
    this.providerClasses = providerClasses;
    this.clockMillis = clockMillis;
    this.reporter = reporter;
    missingBeans.add(cacheUtilsClass);
    missingBeans.addAll(providerClasses);
  }

  /** Returns a proxy for a view provider, and any other bean unchanged. */
  Object wrap(Object bean) {
    String type = bean.getClass().getName();
    Object result = bean;
    if (type.equals(cacheUtilsClass)) {
      cacheUtils = bean;
    } else if (isViewPostProcessor(bean)) {
      hasPostProcessors = true;
    } else if (providerClasses.contains(type) || type.equals(Clouddriver.SEARCH_PROVIDER)) {
      try {
        result = Subclasses.replaceMethods(bean, FastReads::serves,
            HookGuard.protect(bean, (method, arguments) -> serve(bean, method, arguments)));
      } catch (RuntimeException | LinkageError e) {
        log.warn("Fairlead: cannot extend {}", type, e);
        return bean;
      }
    }
    missingBeans.remove(type);
    return result;
  }

  /** Reports whether a bean is an extension that modifies clusters or server groups before they are returned. */
  private static boolean isViewPostProcessor(Object bean) {
    ClassLoader loader = bean.getClass().getClassLoader();
    return ClassUtils.isPresent(Clouddriver.VIEW_POST_PROCESSOR, loader)
        && ClassUtils.resolveClassName(Clouddriver.VIEW_POST_PROCESSOR, loader).isInstance(bean);
  }

  /** Enables fast reads. Call it after Clouddriver has created all beans. */
  void start(Supplier<CacheDatabase> database, Supplier<Predicate<String>> agentAccounts,
      Predicate<String> isKubernetesAccount, Duration checkInterval) {
    if (!missingBeans.isEmpty()) {
      report(ReadPath.UNSUPPORTED, "the plugin cannot extend " + missingBeans.iterator().next());
      return;
    }
    try {
      Field field = cacheUtils.getClass().getDeclaredField("cache");
      field.setAccessible(true);
      Cache cache = CheckedCache.wrap(field.get(cacheUtils), isKubernetesAccount);
      reads = new FastReads(database.get(), agentAccounts, clockMillis,
          (type, glob) -> CollectionCalls.filterIdentifiers(cache, type, glob));
      if (hasPostProcessors) {
        reads.stopSharingServerGroups();
      }
      field.set(cacheUtils, Proxies.wrap(Cache.class, HookGuard.protect(cache, (method, arguments) ->
          reads.callCache(method.getName(), arguments, () -> ReflectionUtils.invokeMethod(method, cache, arguments)))));
    } catch (ReflectiveOperationException | RuntimeException | LinkageError e) {
      report(ReadPath.UNSUPPORTED, "the plugin cannot extend the SQL cache of this Clouddriver (" + e + ")");
      return;
    }
    check();
    checker.scheduleWithFixedDelay(this::check, checkInterval.toMillis(), checkInterval.toMillis(),
        TimeUnit.MILLISECONDS);
  }

  /** Reports whether a type is known to have no table. */
  boolean isTableMissing(String type) {
    return reads != null && reads.isTableMissing(type);
  }

  private Object serve(Object provider, Method method, Object[] arguments) {
    Supplier<Object> original = () -> ReflectionUtils.invokeMethod(method, provider, arguments);
    return EmptyResponseGuard.readProvider(method.getReturnType(),
        () -> callProvider(method.getName(), arguments, original));
  }

  private Object callProvider(String method, Object[] arguments, Supplier<Object> original) {
    if (!isAvailable) {
      return original.get();
    }
    Supplier<Object> repeat = () -> callProvider(method, arguments, original);
    for (int attempt = 1;; attempt++) {
      try {
        return reads.callProvider(method, Arrays.asList(arguments), original);
      } catch (QueryScope.FailedReadException e) {
        throw e; // Clouddriver has already retried its own search, and a user's invalid pattern can be the cause.
      } catch (RuntimeException | LinkageError e) {
        if (!isPoolTimeout(e) || attempt == MAX_CONNECTION_ATTEMPTS) {
          return fallBack(method, repeat, e, original);
        }
        recordFailure(method, repeat, e, "because Clouddriver's connection pool timed out");
      }
    }
  }

  private Object fallBack(String method, Supplier<Object> repeat, Throwable cause, Supplier<Object> original) {
    try {
      Object result = original.get(); // After any other exception, neither fast reads nor the database are the cause.
      recordFailure(method, repeat, cause, "so Clouddriver's own code served the request");
      return result;
    } catch (QueryScope.FailedReadException e) {
      recordFailure(method, repeat, cause, "and Clouddriver's own query failed too");
      throw e;
    }
  }

  /** Reports whether no connection was available. Clouddriver's own reads would then add to the overload. */
  private static boolean isPoolTimeout(Throwable e) {
    return e != null && (e instanceof SQLTransientConnectionException || isPoolTimeout(e.getCause()));
  }

  private void recordFailure(String method, Supplier<Object> repeat, Throwable cause, String explanation) {
    String text = "a fast read failed in " + method + " (" + cause.getClass().getSimpleName() + "), " + explanation;
    lastFailure.set(new FailedRead(text, repeat));
    if (clockMillis.getAsLong() >= nextLogAtMillis) {
      nextLogAtMillis = clockMillis.getAsLong() + REPEAT_INTERVAL.toMillis();
      log.warn("Fairlead: {}", text, cause);
    }
  }

  /** Repeats the last failed read, because no user may. Returns the failure that remains, or an empty string. */
  private String recheckFailure() {
    FailedRead failed = lastFailure.get();
    if (failed == null) {
      return "";
    }
    if (clockMillis.getAsLong() < nextRepeatAtMillis) {
      return failed.description;
    }

    try {
      QueryScope.withDeadline(failed.repeat::get);
    } catch (RuntimeException | Error e) { // An error would cancel all later checks.
      log.debug("Fairlead: a repeated read failed", e);
    }
    if (lastFailure.compareAndSet(failed, null)) { // Another failure would have replaced this one.
      return "";
    }
    nextRepeatAtMillis = clockMillis.getAsLong() + REPEAT_INTERVAL.toMillis();
    return lastFailure.get().description;
  }

  /** Checks the database, and reports the active path. */
  void check() {
    Optional<String> problem;
    try {
      problem = reads.checkDatabase();
    } catch (RuntimeException | LinkageError e) {
      // A busy pool must not disable fast reads, because Clouddriver's own reads would keep it busy.
      problem = isAvailable ? Optional.empty() : Optional.of(e.toString());
    }
    isAvailable = problem.isEmpty();
    if (problem.isPresent()) {
      report(ReadPath.UNAVAILABLE, "cannot read cache revisions: " + problem.get());
      return;
    }
    String failure = recheckFailure();
    report(failure.isEmpty() ? ReadPath.FAST : ReadPath.FAILING, failure);
  }

  private synchronized void report(ReadPath path, String error) {
    if (path != reportedPath && path == ReadPath.FAST) {
      log.info("Fairlead: fast reads are active");
    } else if (path != reportedPath && path != ReadPath.FAILING) {
      log.warn("Fairlead: fast reads are inactive: {}", error);
    }
    reportedPath = path;
    reporter.accept(path, error);
  }

  @Override
  public void close() {
    checker.shutdownNow();
  }
}
