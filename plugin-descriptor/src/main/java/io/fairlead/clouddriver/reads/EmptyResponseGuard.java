package io.fairlead.clouddriver.reads;

import io.fairlead.clouddriver.core.Clouddriver;
import io.fairlead.clouddriver.core.Proxies;
import io.fairlead.clouddriver.core.Reflection;
import io.fairlead.clouddriver.core.RequestContext;
import io.fairlead.clouddriver.sql.QueryScope;
import java.util.Collection;
import java.util.List;
import org.springframework.util.ClassUtils;

/**
 * Fails an empty response after a failed Kubernetes read. Some controllers, such as that of /search, hide the failure
 * of a provider. A response with the results of other providers is sent as it is without the plugin.
 */
final class EmptyResponseGuard {
  private static final String FAILURE_ATTRIBUTE = "fairlead.failedRead";

  private EmptyResponseGuard() {}

  /** Records a failure for the current request, if there is one. */
  static void recordFailure(Throwable failure) {
    RequestContext.setAttribute(FAILURE_ATTRIBUTE, failure);
  }

  /** Adds the guard to Spring's RequestMappingHandlerAdapter, before that bean is initialized. */
  static void install(Object adapter) throws ReflectiveOperationException {
    Class<?> adviceType = ClassUtils.forName(Clouddriver.RESPONSE_ADVICE, adapter.getClass().getClassLoader());
    Object guard = new Object();
    Object advice = Proxies.wrap(adviceType, (method, arguments) -> {
      switch (method.getName()) {
        case "supports":
          return true;
        case "beforeBodyWrite":
          return check(arguments[0]);
        default:
          return method.invoke(guard, arguments);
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
    return body instanceof List && ((List<?>) body).stream().allMatch(EmptyResponseGuard::isEmptySearchResult);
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
