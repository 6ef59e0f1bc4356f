package io.fairlead.clouddriver.optional.reads;

import com.github.benmanes.caffeine.cache.Caffeine;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.stream.Collectors;

/**
 * Keeps the models of each view by {@link Root}. That is possible because the providers build each root independently.
 *
 * <p>A request first calls the provider without any resources, to learn the roots. It reuses the models of a root if
 * their revisions are unchanged, or else if the hashes of their rows are. It calls the provider for each other root.
 */
final class ViewCache {
  /** Limits the rows that a request holds at once. */
  private static final int MAX_ROOTS_PER_BUILD = 200;
  /** Limits the hashes that a request holds at once. */
  private static final int MAX_ROOTS_PER_COMPARISON = 500;
  private static final Duration UNUSED_TTL = Duration.ofMinutes(10);

  /** The key is the view and the root's ID. */
  private final Map<List<Object>, RootModels> entries;

  ViewCache(long maxBytes) {
    entries = Caffeine.newBuilder().maximumWeight(maxBytes)
        .expireAfterAccess(UNUSED_TTL.toSeconds(), TimeUnit.SECONDS).executor(Runnable::run)
        .<List<Object>, RootModels>weigher((key, entry) -> entry.sizeBytes).build().asMap();
  }

  /**
   * Returns what the provider would return for all rows: a set of models, or such sets by account.
   *
   * @param view identifies the provider's method and its arguments
   * @param bytesPerRow the approximate size of the models for each row that the provider reads
   */
  Object read(Object view, int bytesPerRow, Request request, Function<RowSource, Object> provider) {
    Map<String, Root> pending = new LinkedHashMap<>();
    Object emptyResult = provider.apply(request.withRows((type, ids) -> {
      ids.forEach(id -> pending.put(id, new Root(type, id)));
      return List.of();
    }));
    if (pending.isEmpty()) {
      return emptyResult;
    }

    ViewResult result = new ViewResult(emptyResult instanceof Map);
    for (RootModels entry : findCurrent(view, pending.values(), request)) {
      result.add(entry.root, entry.models);
      pending.remove(entry.root.id);
    }

    for (List<Root> roots : partition(pending.values(), root -> root.id, MAX_ROOTS_PER_BUILD)) {
      RowLoader loader = new RowLoader(request, roots);
      for (Root root : roots) {
        RootSource source = new RootSource(root, request, loader);
        List<Object> models = ViewResult.modelsOf(root, provider.apply(source));
        result.add(root, models);
        if (source.isCoveredByRevisions()) {
          entries.put(List.of(view, root.id),
              new RootModels(root, models, source.dependencies(), request.revisions, bytesPerRow));
        }
      }
    }
    return result.value();
  }

  /** Returns the kept models of the roots that have not changed. */
  private List<RootModels> findCurrent(Object view, Collection<Root> roots, Request request) {
    List<RootModels> current = new ArrayList<>();
    List<RootModels> unconfirmed = new ArrayList<>();
    for (RootModels entry : loadCandidates(view, roots, request.revisions)) {
      if (entry.isConfirmed(request.revisions)) {
        current.add(entry);
      } else {
        unconfirmed.add(entry);
      }
    }

    for (List<RootModels> batch : partition(unconfirmed, entry -> entry.root.id, MAX_ROOTS_PER_COMPARISON)) {
      StoredHashes hashes = new StoredHashes(request.session,
          batch.stream().flatMap(entry -> entry.dependencies.stream()).collect(Collectors.toList()));
      for (RootModels entry : batch) {
        if (entry.dependencies.stream().allMatch(hashes::isUnchanged)) {
          entry.confirm(request.revisions);
          current.add(entry);
        }
      }
    }
    return current;
  }

  /** Returns the kept models of the roots that have not expired, and reads their revisions. */
  private List<RootModels> loadCandidates(Object view, Collection<Root> roots, Revisions revisions) {
    Map<String, Set<Integer>> slots = new LinkedHashMap<>();
    roots.forEach(root -> slots.computeIfAbsent(root.account, key -> new HashSet<>()));
    revisions.loadAccounts(slots.keySet());

    List<RootModels> candidates = new ArrayList<>();
    for (Root root : roots) {
      RootModels entry = entries.get(List.of(view, root.id));
      if (entry != null && !entry.isExpired(revisions)) {
        candidates.add(entry);
        slots.get(root.account).addAll(entry.slots);
      }
    }
    revisions.loadSlots(slots);
    return candidates;
  }

  /** Divides items into batches of adjacent IDs, which share revisions and pages of the database. */
  private static <T> List<List<T>> partition(Collection<T> items, Function<T, String> idOf, int maxSize) {
    List<T> sorted = new ArrayList<>(items);
    sorted.sort(Comparator.comparing(idOf));

    List<List<T>> batches = new ArrayList<>();
    for (int start = 0; start < sorted.size(); start += maxSize) {
      batches.add(sorted.subList(start, Math.min(start + maxSize, sorted.size())));
    }
    return batches;
  }
}
