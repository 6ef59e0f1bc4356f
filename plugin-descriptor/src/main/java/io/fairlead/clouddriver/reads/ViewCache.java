package io.fairlead.clouddriver.reads;

import com.github.benmanes.caffeine.cache.Caffeine;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.springframework.util.ReflectionUtils;

/**
 * Keeps the models of each view by account. That is possible because no relationship crosses accounts.
 *
 * <p>A request first calls the provider without any resources, to learn the view's roots: the rows that it starts from.
 * It then calls the provider for the accounts whose roots or revisions have changed.
 */
final class ViewCache {
  /** Limits the rows that a request holds at once. */
  private static final int MAX_ROOTS_PER_CALL = 200;
  private static final Duration UNUSED_TTL = Duration.ofMinutes(10);

  /** The key is the view and the account. */
  private final Map<List<Object>, Entry> entries;

  ViewCache(long maxBytes) {
    entries = Caffeine.newBuilder().maximumWeight(maxBytes)
        .expireAfterAccess(UNUSED_TTL.toSeconds(), TimeUnit.SECONDS).executor(Runnable::run)
        .<List<Object>, Entry>weigher((key, entry) -> entry.sizeBytes).build().asMap();
  }

  private static final class Entry {
    final Set<String> roots;
    final Set<Integer> slots;
    final long version;
    final List<Object> models;
    final int sizeBytes;

    Entry(Set<String> roots, Set<Integer> slots, long version, List<Object> models, int sizeBytes) {
      this.roots = Set.copyOf(roots);
      this.slots = Set.copyOf(slots);
      this.version = version;
      this.models = models;
      this.sizeBytes = sizeBytes;
    }
  }

  /**
   * Returns what the provider would return for all rows: a set of models, or such sets by account.
   *
   * @param view identifies the provider's method and its arguments
   * @param bytesPerRow the approximate size of the models for each row that the provider reads
   */
  Object read(Object view, int bytesPerRow, Request request, Function<RowSource, Object> provider) {
    Map<String, Set<String>> roots = new TreeMap<>();
    Object emptyResult = provider.apply(request.withRows((type, ids) -> {
      ids.forEach(id -> roots.computeIfAbsent(Ids.account(id), key -> new HashSet<>()).add(id));
      return List.of();
    }));
    if (roots.isEmpty()) {
      return emptyResult;
    }
    Map<String, List<Object>> models = findUnchanged(view, roots, request.revisions);
    roots.keySet().removeAll(models.keySet());
    for (Set<String> accounts : partition(roots)) {
      AccountRows rows = new AccountRows(request, accounts);
      Map<String, List<Object>> built = groupByAccount(provider.apply(request.withRows(rows::getRows)));
      if (!accounts.containsAll(built.keySet())) {
        throw new IllegalStateException("a provider returned models for an account that it did not read");
      }
      models.putAll(built);
      for (String account : accounts) {
        if (request.revisions.isTracked(account) && rows.isComplete(account)) {
          Set<Integer> slots = rows.slotsOf(account);
          entries.put(List.of(view, account),
              new Entry(roots.get(account), slots, request.revisions.versionOf(account, slots),
                  built.getOrDefault(account, List.of()),
                  (int) Math.min(Integer.MAX_VALUE, (1L + rows.rowCountOf(account)) * bytesPerRow)));
        }
      }
    }
    // Controllers remove what the user cannot read, so each request gets its own collections.
    models.values().removeIf(List::isEmpty);
    return emptyResult instanceof Map
        ? models.entrySet().stream().collect(Collectors.toMap(Map.Entry::getKey, e -> new HashSet<>(e.getValue())))
        : models.values().stream().flatMap(List::stream).collect(Collectors.toSet());
  }

  private Map<String, List<Object>> findUnchanged(Object view, Map<String, Set<String>> roots, Revisions revisions) {
    revisions.loadAccounts(roots.keySet());
    Map<String, Entry> candidates = new HashMap<>();
    Map<String, Set<Integer>> slots = new HashMap<>();
    roots.forEach((account, ids) -> {
      Entry entry = entries.get(List.of(view, account));
      if (entry != null && entry.roots.equals(ids) && revisions.isTracked(account)) {
        candidates.put(account, entry);
        slots.put(account, entry.slots);
      }
    });
    revisions.loadSlots(slots);
    Map<String, List<Object>> unchanged = new HashMap<>();
    candidates.forEach((account, entry) -> {
      if (entry.version == revisions.versionOf(account, entry.slots)) {
        unchanged.put(account, entry.models);
      }
    });
    return unchanged;
  }

  /** Divides the accounts among calls of the provider. */
  private static List<Set<String>> partition(Map<String, Set<String>> roots) {
    List<Set<String>> calls = new ArrayList<>();
    int rootCount = MAX_ROOTS_PER_CALL;
    for (Map.Entry<String, Set<String>> account : roots.entrySet()) {
      if (rootCount >= MAX_ROOTS_PER_CALL) {
        calls.add(new HashSet<>());
        rootCount = 0;
      }
      calls.get(calls.size() - 1).add(account.getKey());
      rootCount += account.getValue().size();
    }
    return calls;
  }

  private static Map<String, List<Object>> groupByAccount(Object result) {
    if (result instanceof Map) {
      return ((Map<?, ?>) result).entrySet().stream()
          .collect(Collectors.toMap(e -> (String) e.getKey(), e -> List.copyOf((Set<?>) e.getValue())));
    }
    return ((Set<?>) result).stream().collect(Collectors.groupingBy(model ->
        (String) ReflectionUtils.invokeMethod(ReflectionUtils.findMethod(model.getClass(), "getAccount"), model)));
  }
}
