package io.fairlead.clouddriver.optional.listing;

import com.github.benmanes.caffeine.cache.Caffeine;
import io.fairlead.clouddriver.core.base.Reflection;
import io.fairlead.clouddriver.core.base.Subclasses;
import java.lang.reflect.Field;
import java.lang.reflect.Method;
import java.time.Duration;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.util.ReflectionUtils;

/** Reduces what each agent account adds to the cost of GET /credentials, which Gate and Fiat poll. */
final class AccountListing {
  private static final Logger log = LoggerFactory.getLogger(AccountListing.class);
  /** This is Clouddriver's own interval. */
  private static final Duration NAMESPACE_REFRESH_INTERVAL = Duration.ofSeconds(30);
  private static final Duration THREAD_IDLE_TIMEOUT = Duration.ofMinutes(1);
  private static final int MAX_THREADS = 8;
  /** An account has at most one pending refresh. */
  private static final int MAX_PENDING_REFRESHES = 50_000;
  private static final String KIND_MAP_FIELD = "kubernetesSpinnakerKindMap";
  private static final String KIND_NAMES_METHOD = "kubernetesToSpinnakerKindStringMap";

  private final ThreadPoolExecutor refreshes = new ThreadPoolExecutor(MAX_THREADS, MAX_THREADS,
      THREAD_IDLE_TIMEOUT.toSeconds(), TimeUnit.SECONDS, new LinkedBlockingQueue<>(MAX_PENDING_REFRESHES), task -> {
        Thread thread = new Thread(task, "fairlead-namespaces");
        thread.setDaemon(true);
        return thread;
      });
  private volatile Object sharedKindMap;
  private volatile boolean isSupported = true;

  AccountListing() {
    refreshes.allowCoreThreadTimeOut(true);
  }

  /** Modifies new KubernetesCredentials. The credentials work without that, so a failure is only logged. */
  void optimize(Object credentials) {
    if (!isSupported) {
      return;
    }
    try {
      shareKindMap(credentials);
      shareRefreshThreads(credentials);
    } catch (ReflectiveOperationException | RuntimeException | LinkageError e) {
      isSupported = false;
      log.info("Fairlead: cannot reduce the cost of listing accounts in this Clouddriver ({})", e.toString());
    }
  }

  /** Clouddriver converts the same immutable map to strings for each account, and then copies the result. */
  private void shareKindMap(Object credentials) throws ReflectiveOperationException {
    Field field = Reflection.openField(credentials.getClass(), KIND_MAP_FIELD);
    if (sharedKindMap == null) {
      Object kindMap = field.get(credentials);
      Object names = kindMap.getClass().getMethod(KIND_NAMES_METHOD).invoke(kindMap);
      sharedKindMap = Subclasses.around(kindMap, KIND_NAMES_METHOD, (arguments, original) -> names);
    }
    field.set(credentials, sharedKindMap);
  }

  /** Clouddriver refreshes namespaces in Java's default executor, which starts a thread for each task on two cores. */
  private void shareRefreshThreads(Object credentials) throws ReflectiveOperationException {
    Method listNamespaces = credentials.getClass().getDeclaredMethod("namespaceSupplier");
    listNamespaces.setAccessible(true);
    Object cache = Caffeine.newBuilder().executor(refreshes)
        .refreshAfterWrite(NAMESPACE_REFRESH_INTERVAL.toSeconds(), TimeUnit.SECONDS)
        .build(key -> ReflectionUtils.invokeMethod(listNamespaces, credentials));

    Object memoizer = Reflection.openField(credentials.getClass(), "liveNamespaceSupplier").get(credentials);
    Reflection.openField(memoizer.getClass(), "cache").set(memoizer, cache);
  }
}
