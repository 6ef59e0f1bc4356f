package io.fairlead.clouddriver.core.accounts;

import com.netflix.spinnaker.cats.cache.CacheData;
import com.netflix.spinnaker.cats.cache.DefaultCacheData;
import com.netflix.spinnaker.cats.provider.ProviderCache;
import io.fairlead.clouddriver.core.queries.BridgeTables;
import io.fairlead.clouddriver.core.queries.QueryScope;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Supplier;
import java.util.stream.Collectors;

/**
 * Keeps the record of moved accounts in one row of Clouddriver's own cache. All replicas can read that row, with SQL or
 * Redis, and regardless of the state of the bridges and their tables.
 */
final class MovedAccountStore implements MovedAccounts.Store {
  /** Bridges exclude types with the prefix "fairleadmarker" from their audits, and drop them in an uninstall. */
  private static final String TYPE = "fairleadmarkermoved";
  private static final String ID = "accounts";
  private static final String NAMES_ATTRIBUTE = "names";

  private final Supplier<Optional<ProviderCache>> cache;
  private final Supplier<Optional<Object>> sqlContext;

  /** The suppliers return the Kubernetes provider's cache, and its jOOQ DSLContext, if Clouddriver has them. */
  MovedAccountStore(Supplier<Optional<ProviderCache>> cache, Supplier<Optional<Object>> sqlContext) {
    this.cache = cache;
    this.sqlContext = sqlContext;
  }

  @Override
  public Optional<Set<String>> readRecord() {
    return cache.get().map(rows -> QueryScope.withDeadline(() -> rows.get(TYPE, ID))).map(MovedAccountStore::parse);
  }

  private static Set<String> parse(CacheData row) {
    Collection<?> names = (Collection<?>) row.getAttributes().get(NAMES_ATTRIBUTE);
    return names.stream().map(String.class::cast).collect(Collectors.toSet());
  }

  @Override
  public void writeRecord(Set<String> names) {
    Map<String, Object> attributes = new HashMap<>();
    attributes.put(NAMES_ATTRIBUTE, new ArrayList<>(names));
    CacheData row = new DefaultCacheData(ID, attributes, new HashMap<>());
    cache.get().ifPresent(rows -> QueryScope.withDeadline(() -> {
      rows.putCacheData(TYPE, row);
      return null;
    }));
  }

  @Override
  public Set<String> readOwnedNames() {
    return sqlContext.get().map(BridgeTables::readOwnedNames).orElse(Set.of());
  }
}
