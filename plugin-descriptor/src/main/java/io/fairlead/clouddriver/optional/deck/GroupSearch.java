package io.fairlead.clouddriver.optional.deck;

import com.fasterxml.jackson.databind.JsonNode;
import io.fairlead.clouddriver.core.base.Clouddriver;
import io.fairlead.clouddriver.core.base.HookGuard;
import io.fairlead.clouddriver.core.base.Proxies;
import io.fairlead.clouddriver.core.base.Reflection;
import io.fairlead.clouddriver.core.base.RequestContext;
import io.fairlead.clouddriver.core.client.BridgeClient;
import io.fairlead.clouddriver.optional.shared.UserAccess;
import java.lang.reflect.Field;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.util.AbstractList;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.stream.Collectors;
import org.springframework.util.ReflectionUtils;

/**
 * Fills Deck's resource pickers for groups. A picker searches for a Kubernetes kind with a namespace as the query, and
 * keeps the results of its account. A group has no cached resources, so it gets a copy of its members' results. Deck's
 * other searches are for Spinnaker's types, such as "serverGroups", and get no copies.
 */
public final class GroupSearch {
  /** The positions of the arguments of SearchProvider.search(query, types, page, pageSize, filters). */
  private static final int QUERY = 0, TYPES = 1, PAGE = 2, PAGE_SIZE = 3, ARGUMENT_COUNT = 5;

  private final DeckViews views;
  private final UserAccess userAccess;

  public GroupSearch(DeckViews views, UserAccess userAccess) {
    this.views = views;
    this.userAccess = userAccess;
  }

  /** Replaces the list of providers in SearchController. Returns false if the controller has no such list. */
  public boolean install(Object controller) {
    Field field = ReflectionUtils.findField(controller.getClass(), "searchProviders", List.class);
    if (field == null) {
      return false;
    }
    ReflectionUtils.makeAccessible(field);
    List<?> providers = (List<?>) ReflectionUtils.getField(field, controller);
    // The controller reads the list on the request's thread, but may search on a thread that does not know the user.
    ReflectionUtils.setField(field, controller, new AbstractList<Object>() {
      @Override
      public Object get(int index) {
        Object provider = providers.get(index);
        return RequestContext.isFromDeck() && Clouddriver.isKubernetesClass(provider.getClass())
            ? wrapForCurrentUser(provider) : provider;
      }

      @Override
      public int size() {
        return providers.size();
      }
    });
    return true;
  }

  private Object wrapForCurrentUser(Object provider) {
    Callable<JsonNode> readableGroups = userAccess.keepUser(() ->
        BridgeClient.JSON.<JsonNode>valueToTree(views.read("", "", "fairlead-members")).at("/accounts/groups"));
    return Proxies.wrapAll(provider, HookGuard.protect(provider, (method, arguments) ->
        method.getName().equals("search") && arguments.length == ARGUMENT_COUNT && arguments[PAGE].equals(1)
            ? search(provider, method, arguments, readableGroups) : method.invoke(provider, arguments)));
  }

  @SuppressWarnings("unchecked")
  private static Object search(Object provider, Method method, Object[] arguments, Callable<JsonNode> readableGroups)
      throws ReflectiveOperationException {
    // Deck reads one page, which may have no member. The provider finds all matches for any page size.
    int pageSize = (Integer) arguments[PAGE_SIZE];
    arguments[PAGE_SIZE] = Integer.MAX_VALUE;
    Object resultSet = method.invoke(provider, arguments);
    List<Map<String, Object>> matches = (List<Map<String, Object>>) Reflection.call(resultSet, "getResults");
    List<Map<String, Object>> page = matches.stream().limit(Math.max(0, pageSize)).collect(Collectors.toList());
    Map<Object, List<Map<String, Object>>> byAccount = matches.stream()
        .filter(match -> arguments[QUERY].equals(match.get("namespace"))
            && arguments[TYPES].equals(List.of(String.valueOf(match.get("kubernetesKind")))))
        .collect(Collectors.groupingBy(match -> match.get("account")));
    if (!byAccount.isEmpty()) {
      try {
        readableGroups.call().forEach(group -> page.addAll(copyForGroup(group, byAccount, pageSize)));
      } catch (Exception e) {
        throw new InvocationTargetException(e); // The search was interrupted. An unavailable bridge lists no groups.
      }
    }
    Reflection.call(resultSet, "setResults", page);
    Reflection.call(resultSet, "setTotalMatches", page.size());
    Reflection.call(resultSet, "setPageSize", pageSize);
    return resultSet;
  }

  /** Returns one result for each name that any member has, up to the limit. */
  private static List<Map<String, Object>> copyForGroup(JsonNode group,
      Map<Object, List<Map<String, Object>>> byAccount, int limit) {
    List<Map<String, Object>> copies = new ArrayList<>();
    Set<Object> names = new HashSet<>();
    for (JsonNode member : group.path("members")) {
      for (Map<String, Object> match : byAccount.getOrDefault(member.asText(), List.of())) {
        if (copies.size() < limit && names.add(match.get("name"))) {
          Map<String, Object> copy = new HashMap<>(match);
          copy.put("account", group.path("name").asText());
          copies.add(copy);
        }
      }
    }
    return copies;
  }
}
