package io.fairlead.clouddriver.optional.reads;

import io.fairlead.clouddriver.core.base.Clouddriver;
import io.fairlead.clouddriver.core.base.Proxies;
import io.fairlead.clouddriver.core.base.Reflection;
import io.fairlead.clouddriver.core.base.RequestContext;
import io.fairlead.clouddriver.core.queries.QueryScope;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.springframework.util.ClassUtils;

/**
 * Fails an empty response after a failed Kubernetes read. Some controllers, such as that of /search, hide the failure
 * of a provider. A response with the results of other providers is sent as it is without the plugin.
 */
final class EmptyResponseGuard {
  private static final Logger log = LoggerFactory.getLogger(EmptyResponseGuard.class);
  private static final String FAILURE_ATTRIBUTE = "fairlead.failedRead";
  /** The routes that concatenate the lists of all cloud providers, so that an empty response stays recognizable. */
  private static final Set<String> COMBINED_ROUTES = Set.of("/applications/{application}/serverGroups",
      "/applications/{application}/serverGroupManagers", "/applications/{application}/loadBalancers", "/serverGroups",
      "/securityGroups");

  private EmptyResponseGuard() {}

  /**
   * Returns the result of a method of a Kubernetes view provider. On a combined route, a failed read contributes
   * nothing instead of throwing, so that the other cloud providers are still served.
   */
  static Object readProvider(Class<?> resultType, Supplier<Object> read) {
    try {
      return read.get();
    } catch (QueryScope.FailedReadException e) {
      boolean isList = resultType == Map.class || resultType == Set.class;
      if (!isList || !COMBINED_ROUTES.contains(RequestContext.route())) {
        throw e;
      }
      log.warn("Fairlead: omitting Kubernetes from the response of {}: {}", RequestContext.route(), e.getMessage());
      recordFailure(e);
      return resultType == Map.class ? new HashMap<>() : new HashSet<>();
    }
  }

  /** Records a failure for the current request, if there is one. */
  static void recordFailure(Throwable failure) {
    RequestContext.setAttribute(FAILURE_ATTRIBUTE, failure);
  }

  /** Adds the guard to Spring's RequestMappingHandlerAdapter, before that bean is initialized. */
  static void install(Object adapter) throws ReflectiveOperationException {
    Class<?> adviceType = ClassUtils.forName(Clouddriver.RESPONSE_ADVICE, adapter.getClass().getClassLoader());
    Object advice = Proxies.implement(adviceType, (method, arguments) -> {
      switch (method.getName()) {
        case "supports":
          return true;
        case "beforeBodyWrite":
          return check(arguments[0]);
        default:
          throw new UnsupportedOperationException("the plugin does not implement " + method);
      }
    });
    Reflection.call(adapter, "setResponseBodyAdvice", List.of(advice)); // The setter appends.
  }

  /** Returns the body of a response, or throws the failure that has emptied it. */
  static Object check(Object body) {
    Object failure = RequestContext.attribute(FAILURE_ATTRIBUTE);
    if (failure != null && isEmpty(body)) {
      throw new QueryScope.FailedReadException((Throwable) failure);
    }
    return body;
  }

  private static boolean isEmpty(Object body) {
    if (body instanceof Map) {
      return ((Map<?, ?>) body).isEmpty();
    }
    if (body instanceof Collection) {
      return ((Collection<?>) body).stream().allMatch(EmptyResponseGuard::isEmptySearchResult);
    }
    return false;
  }

  /** Reports whether an item of a response is a SearchResultSet without results. */
  private static boolean isEmptySearchResult(Object item) {
    if (item == null || !item.getClass().getName().equals(Clouddriver.SEARCH_RESULT_SET)) {
      return false;
    }
    Collection<?> results = (Collection<?>) Reflection.callGetter(item, "getResults");
    return results == null || results.isEmpty();
  }
}
