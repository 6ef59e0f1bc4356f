package io.fairlead.clouddriver.optional.reads;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import com.netflix.spinnaker.cats.cache.Cache;
import com.netflix.spinnaker.clouddriver.search.SearchResultSet;
import io.fairlead.clouddriver.core.base.Proxies;
import io.fairlead.clouddriver.core.queries.QueryScope;
import io.fairlead.clouddriver.core.queries.QueryScope.FailedReadException;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.springframework.web.context.request.RequestAttributes;
import org.springframework.web.context.request.RequestContextHolder;

class CheckedCacheTest {
  static final List<SearchResultSet> NO_RESULTS = List.of(SearchResultSet.builder().results(List.of()).build());

  final Map<Object, Object> attributes = new HashMap<>();
  /** Each query fails. Like Clouddriver's cache, this one reads many rows on threads without a scope. */
  final Cache cache = CheckedCache.wrap(Proxies.wrap(Cache.class, (method, arguments) -> {
    boolean isParallel = arguments[1] instanceof Collection && ((Collection<?>) arguments[1]).size() > 1000;
    if (!isParallel && QueryScope.current() != null) {
      QueryScope.current().failure = new IllegalStateException();
    }
    return List.of();
  }), "prod"::equals);

  @BeforeEach
  void startRequest() {
    RequestContextHolder.setRequestAttributes(Proxies.wrap(RequestAttributes.class, (method, arguments) ->
        method.getName().equals("getAttribute") ? attributes.get(arguments[0])
            : attributes.put(arguments[0], arguments[1])));
  }

  @AfterEach
  void endRequest() {
    RequestContextHolder.resetRequestAttributes();
  }

  void setAccount(String account) {
    attributes.put("org.springframework.web.servlet.HandlerMapping.uriTemplateVariables", Map.of("account", account));
  }

  @Test
  void failsUnlessTheRouteNamesAnotherProvidersAccount() {
    assertThrows(FailedReadException.class, () -> cache.filterIdentifiers("clusters", "*"));
    setAccount("prod");
    assertThrows(FailedReadException.class, () -> cache.filterIdentifiers("clusters", "*"));
    setAccount("aws");
    assertEquals(List.of(), cache.filterIdentifiers("clusters", "*"));
  }

  @Test
  void findsTheFailureOfAParallelRead() {
    assertThrows(FailedReadException.class, () -> cache.getAll("pod", Collections.nCopies(1001, "id")));
  }

  Object listServerGroups(String route) {
    attributes.put("org.springframework.web.servlet.HandlerMapping.bestMatchingPattern", route);
    return EmptyResponseGuard.readProvider(Map.class, () -> cache.filterIdentifiers("clusters", "*"));
  }

  @Test
  void keepsOtherProvidersResultsInACombinedList() {
    assertThrows(FailedReadException.class, () -> listServerGroups("/projects/{project}/clusters"));

    assertEquals(Map.of(), listServerGroups("/applications/{application}/serverGroups"));
    assertEquals(List.of("aws"), EmptyResponseGuard.check(List.of("aws")));
    for (Object empty : List.of(List.of(), Set.of(), Map.of())) {
      assertThrows(FailedReadException.class, () -> EmptyResponseGuard.check(empty));
    }
  }

  @Test
  void failsOnlyAnEmptyResponseAfterAHiddenFailure() {
    assertThrows(FailedReadException.class, () -> cache.filterIdentifiers("clusters", "*[*"));
    assertEquals(NO_RESULTS, EmptyResponseGuard.check(NO_RESULTS), "an invalid pattern finds nothing");

    assertThrows(FailedReadException.class, () -> cache.filterIdentifiers("clusters", "*shop*"));
    assertThrows(FailedReadException.class, () -> EmptyResponseGuard.check(NO_RESULTS));
    assertThrows(FailedReadException.class, () -> EmptyResponseGuard.check(List.of()));
    List<SearchResultSet> others = List.of(SearchResultSet.builder().results(List.of(Map.of("name", "a"))).build());
    assertEquals(others, EmptyResponseGuard.check(others));
  }
}
