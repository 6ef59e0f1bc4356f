package io.fairlead.clouddriver.optional.reads;

import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * Reads rows for a batch of roots. The provider builds one root at a time, and follows the same relationships for each
 * root. The first request for a type therefore also reads the rows that the other roots will need.
 */
final class RowLoader {
  /** Limits the memory for each type. Beyond this limit, each root has its own queries. */
  private static final int MAX_PREFETCHED_ROWS = 2_500;

  private final Request request;
  /** The IDs that the provider is expected to request, by type. */
  private final Map<String, Set<String>> expected = new HashMap<>();
  /** The rows by type and ID. The value is null for a row that does not exist. */
  private final Map<String, Map<String, RowBatch.Row>> prefetched = new HashMap<>();
  /** The relationships that the provider has asked each prefetched batch for. */
  private final Map<RowBatch, Set<String>> followedTypes = new HashMap<>();
  private final Map<Set<String>, Set<String>> sharedTypeSets = new HashMap<>();

  RowLoader(Request request, Collection<Root> roots) {
    this.request = request;
    roots.forEach(root -> expectedOf(root.type).add(root.id));
  }

  /** Returns those of the rows that exist. */
  Collection<RowBatch.Row> getRows(String type, Set<String> ids) {
    Map<String, RowBatch.Row> rows = prefetched.computeIfAbsent(type, key -> new HashMap<>());
    if (!rows.keySet().containsAll(ids)) {
      prefetch(type, rows);
    }
    if (!rows.keySet().containsAll(ids)) {
      return read(type, ids).rows();
    }
    return ids.stream().map(rows::get).filter(Objects::nonNull).collect(Collectors.toList());
  }

  /** Returns the IDs of a type that a row refers to, and expects the same request for the rest of the row's batch. */
  Collection<String> follow(RowBatch.Row row, String relatedType) {
    Set<String> followed = followedTypes.get(row.batch());
    if (followed != null && followed.add(relatedType)) {
      row.batch().collectRelated(relatedType, expectedOf(relatedType));
    }
    return row.relatedIds(relatedType);
  }

  /** Returns one instance for equal sets of types, so that kept dependencies need less memory. */
  Set<String> share(Set<String> types) {
    return sharedTypeSets.computeIfAbsent(types, Set::copyOf);
  }

  private Set<String> expectedOf(String type) {
    return expected.computeIfAbsent(type, key -> new HashSet<>());
  }

  private void prefetch(String type, Map<String, RowBatch.Row> rows) {
    Set<String> ids = expected.remove(type);
    if (ids == null) {
      return;
    }
    ids.removeAll(rows.keySet());
    if (rows.size() + ids.size() > MAX_PREFETCHED_ROWS) {
      return;
    }

    RowBatch batch = read(type, ids);
    followedTypes.put(batch, new HashSet<>());
    ids.forEach(id -> rows.put(id, null));
    batch.rows().forEach(row -> rows.put(row.id, row));
  }

  private RowBatch read(String type, Set<String> ids) {
    Map<String, Set<Integer>> slots = new HashMap<>();
    ids.forEach(id -> slots.computeIfAbsent(Ids.account(id), key -> new HashSet<>()).add(Revisions.slotOf(id)));
    request.revisions.loadSlots(slots);

    boolean needsHashes = slots.keySet().stream().anyMatch(request.revisions::isTracked);
    RowBatch batch = new RowBatch(request.session, type, ids, needsHashes);
    for (RowBatch.Row row : batch.rows()) {
      if (!ids.contains(row.id)) {
        throw new IllegalStateException("the database treats the ID " + row.id + " as equal to another one");
      }
    }
    return batch;
  }
}
