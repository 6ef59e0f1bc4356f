package io.fairlead.clouddriver.reads;

import com.netflix.spinnaker.cats.cache.CacheData;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Collectors;

/** Reads the rows of some accounts, hides all others, and records which slots each account's models depend on. */
final class AccountRows {
  /** Limits the memory for rows that a provider has not requested yet. */
  private static final int MAX_PREFETCHED_ROWS = 2_000;

  private final Request request;
  private final Map<String, Set<Integer>> slots = new HashMap<>();
  private final Map<String, Integer> rowCounts = new HashMap<>();
  private final Set<String> incompleteAccounts = new HashSet<>();
  private final List<RowBatch> batches = new ArrayList<>();
  private final Set<String> requestedTypes = new HashSet<>();
  /** The value is null for a row that does not exist. */
  private final Map<String, CacheData> prefetched = new HashMap<>();

  AccountRows(Request request, Collection<String> accounts) {
    this.request = request;
    accounts.forEach(account -> slots.put(account, new HashSet<>()));
  }

  Set<Integer> slotsOf(String account) {
    return slots.get(account);
  }

  /** Reports whether all rows that were referred to exist. During a restore, they can return without a revision. */
  boolean isComplete(String account) {
    return !incompleteAccounts.contains(account);
  }

  int rowCountOf(String account) {
    return rowCounts.getOrDefault(account, 0);
  }

  Collection<CacheData> getRows(String type, Collection<String> ids) {
    Set<String> wanted = ids.stream().filter(this::isVisible).collect(Collectors.toSet());
    if (!wanted.isEmpty() && requestedTypes.add(type)) {
      prefetch(type, wanted);
    }
    if (!prefetched.keySet().containsAll(wanted)) {
      return read(type, wanted).rows();
    }
    return wanted.stream().map(prefetched::get).filter(Objects::nonNull).collect(Collectors.toList());
  }

  /** Also reads the rows that earlier rows refer to. Clouddriver would request the pods of one cluster at a time. */
  private void prefetch(String type, Set<String> wanted) {
    Set<String> ids = new HashSet<>(wanted);
    batches.forEach(batch -> batch.collectRelated(type, ids));
    ids.removeIf(id -> !isVisible(id));
    if (ids.size() - wanted.size() <= MAX_PREFETCHED_ROWS) {
      RowBatch batch = read(type, ids);
      batches.add(batch);
      ids.forEach(id -> prefetched.put(id, null));
      batch.rows().forEach(row -> prefetched.put(row.getId(), row));
    }
  }

  private boolean isVisible(String id) {
    return slots.containsKey(Ids.account(id));
  }

  private RowBatch read(String type, Set<String> ids) {
    for (String id : ids) {
      String account = Ids.account(id);
      slots.get(account).add(Revisions.slotOf(id));
      rowCounts.merge(account, 1, Integer::sum);
    }
    request.revisions.loadSlots(slots);
    RowBatch batch = new RowBatch(request.session, type, ids);
    Set<String> missing = new HashSet<>(ids);
    for (CacheData row : batch.rows()) {
      if (!missing.remove(row.getId())) {
        throw new IllegalStateException("the database treats the ID " + row.getId() + " as equal to another one");
      }
    }
    missing.forEach(id -> incompleteAccounts.add(Ids.account(id)));
    return batch;
  }
}
