package io.fairlead.clouddriver.optional.reads;

import com.netflix.spinnaker.cats.cache.CacheData;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Function;
import java.util.stream.Collectors;

/** Keeps the list of all applications, which Gate and Fiat poll, and rebuilds only those whose clusters changed. */
final class ApplicationList {
  private Map<String, List<String>> clustersByAccount = Map.of();
  /** The clusters of each application, by account. */
  private final Map<String, Map<String, List<String>>> clusters = new HashMap<>();
  private final Map<String, Collection<?>> models = new HashMap<>();

  /** Returns what the provider would return for the given cluster IDs. */
  synchronized Set<Object> read(Map<String, List<String>> current, Function<RowSource, Object> provider) {
    Set<String> accounts = new HashSet<>(current.keySet());
    accounts.addAll(clustersByAccount.keySet());
    for (String account : accounts) {
      update(account, clustersByAccount.getOrDefault(account, List.of()), current.getOrDefault(account, List.of()));
    }
    clustersByAccount = current;
    clusters.values().removeIf(Map::isEmpty);
    // The hash code of an application would read the names of all its clusters.
    Set<Object> all = Collections.newSetFromMap(new IdentityHashMap<>());
    clusters.forEach((application, ids) ->
        all.addAll(models.computeIfAbsent(application, key -> (Collection<?>) provider.apply(sourceOf(ids)))));
    return all;
  }

  private void update(String account, List<String> previous, List<String> current) {
    if (previous.equals(current)) {
      return;
    }
    Map<String, List<String>> byApplication = current.stream().sorted().collect(Collectors.groupingBy(Ids::scope));
    previous.forEach(id -> byApplication.putIfAbsent(Ids.scope(id), List.of()));
    byApplication.forEach((application, ids) -> {
      Map<String, List<String>> byAccount = clusters.computeIfAbsent(application, key -> new HashMap<>());
      if (!ids.equals(ids.isEmpty() ? byAccount.remove(account) : byAccount.put(account, ids))) {
        models.remove(application);
      }
    });
  }

  private static RowSource sourceOf(Map<String, List<String>> idsByAccount) {
    return new RowSource() {
      @Override
      public Collection<String> findIds(String type, String glob) {
        if (!glob.equals(KeySearch.ALL_CLUSTERS)) {
          throw new UnsupportedOperationException("the list of applications searches for " + glob);
        }
        return idsByAccount.values().stream().flatMap(List::stream).collect(Collectors.toSet());
      }

      @Override
      public Collection<CacheData> getRows(String type, Collection<String> ids) {
        throw new UnsupportedOperationException("the list of applications reads rows of type " + type);
      }
    };
  }
}
