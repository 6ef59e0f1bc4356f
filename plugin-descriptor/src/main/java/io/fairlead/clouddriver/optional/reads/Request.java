package io.fairlead.clouddriver.optional.reads;

import com.netflix.spinnaker.cats.cache.CacheData;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.BiFunction;
import java.util.stream.Collectors;

/** The database as one request sees it. A request calls a provider repeatedly, and each call shares these reads. */
final class Request implements RowSource {
  final SqlSession session;
  final Revisions revisions;
  private final KeySearch keys;
  private final BiFunction<String, String, Collection<String>> clouddriverSearch;
  private final Map<List<String>, Collection<String>> foundIds = new HashMap<>();
  private final Map<Set<String>, Collection<CacheData>> applications = new HashMap<>();

  Request(SqlSession session, Revisions revisions, KeySearch keys,
      BiFunction<String, String, Collection<String>> clouddriverSearch) {
    this.session = session;
    this.revisions = revisions;
    this.keys = keys;
    this.clouddriverSearch = clouddriverSearch;
  }

  @Override
  public Collection<String> findIds(String type, String glob) {
    return foundIds.computeIfAbsent(List.of(type, glob), key -> {
      Optional<Set<String>> ids = keys.find(session, revisions, type, glob);
      if (ids.isPresent()) {
        return ids.get();
      }
      session.release(); // Clouddriver takes its own connection.
      return clouddriverSearch.apply(type, glob);
    });
  }

  @Override
  public Collection<CacheData> getRows(String type, Collection<String> ids) {
    return type.equals(Ids.APPLICATIONS)
        ? applications.computeIfAbsent(Set.copyOf(ids), key -> read(type, key))
        : read(type, ids);
  }

  private Collection<CacheData> read(String type, Collection<String> ids) {
    return new RowBatch(session, type, ids, false).rows().stream()
        .map(row -> new ProviderRow(row.id, row.attributes, row::relatedIds)).collect(Collectors.toList());
  }

  /** Returns a source with the same applications and search results, in which a function finds all other rows. */
  RowSource withRows(BiFunction<String, Collection<String>, Collection<CacheData>> rows) {
    return new RowSource() {
      @Override
      public Collection<String> findIds(String type, String glob) {
        return Request.this.findIds(type, glob);
      }

      @Override
      public Collection<CacheData> getRows(String type, Collection<String> ids) {
        return type.equals(Ids.APPLICATIONS) ? Request.this.getRows(type, ids) : rows.apply(type, ids);
      }
    };
  }
}
