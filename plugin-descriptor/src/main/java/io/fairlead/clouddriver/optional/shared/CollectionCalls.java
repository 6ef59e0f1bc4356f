package io.fairlead.clouddriver.optional.shared;

import com.netflix.spinnaker.cats.cache.Cache;
import com.netflix.spinnaker.cats.cache.CacheData;
import com.netflix.spinnaker.cats.provider.ProviderCache;
import java.lang.reflect.Method;
import java.util.Collection;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

/**
 * Calls Clouddriver's methods that return a Collection by name. The JVM links a direct call to the exact return type,
 * so the call would fail in a release that narrows that type to Set or List.
 */
public final class CollectionCalls {
  private CollectionCalls() {}

  public static Collection<String> filterIdentifiers(Cache cache, String type, String glob) {
    Method method = ClassUtils.getMethod(Cache.class, "filterIdentifiers", String.class, String.class);
    return invoke(method, cache, type, glob);
  }

  public static Collection<String> existingIdentifiers(ProviderCache cache, String type, Collection<String> ids) {
    Method method = ClassUtils.getMethod(ProviderCache.class, "existingIdentifiers", String.class, Collection.class);
    return invoke(method, cache, type, ids);
  }

  public static Collection<CacheData> getAll(ProviderCache cache, String type) {
    return invoke(ClassUtils.getMethod(ProviderCache.class, "getAll", String.class), cache, type);
  }

  @SuppressWarnings("unchecked")
  private static <T> Collection<T> invoke(Method method, Object target, Object... arguments) {
    return (Collection<T>) ReflectionUtils.invokeMethod(method, target, arguments);
  }
}
