package io.fairlead.clouddriver.optional.reads;

import com.netflix.spinnaker.cats.cache.CacheData;
import io.fairlead.clouddriver.core.queries.BridgeTables;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.BiFunction;
import java.util.function.Function;
import java.util.function.LongSupplier;
import java.util.function.Predicate;
import java.util.function.Supplier;

/** Serves the calls of Clouddriver's view providers, and the reads that those providers make. */
final class FastReads {
  private static final long MAX_MODEL_BYTES = 384L << 20;
  private static final int HEAP_FRACTION = 8;
  private static final String LIST_SERVER_GROUPS = "getClusterDetails";
  /** The providers' methods whose models are kept, with the approximate heap for each row that they read. */
  private static final Map<String, Integer> BYTES_PER_ROW = Map.of(
      LIST_SERVER_GROUPS, 2500, "getClusterSummaries", 800, "getApplicationLoadBalancers", 1000,
      "getServerGroupManagersByApplication", 1000, "getAll", 2000);
  private static final String LIST_APPLICATIONS = "getApplications";
  /** The providers' methods that only get faster queries. */
  private static final Set<String> SEARCHES = Set.of("getApplication", "search");

  private final CacheDatabase database;
  private final Supplier<Predicate<String>> agentAccounts;
  private final LongSupplier clockMillis;
  private final BiFunction<String, String, Collection<String>> clouddriverSearch;
  private final KeySearch keys = new KeySearch();
  private final ApplicationList applications = new ApplicationList();
  private final ViewCache views =
      new ViewCache(Math.min(MAX_MODEL_BYTES, Runtime.getRuntime().maxMemory() / HEAP_FRACTION));
  private final ThreadLocal<RowSource> currentSource = new ThreadLocal<>();
  private volatile boolean sharesServerGroups = true;

  /** clouddriverSearch is the original Cache.filterIdentifiers. */
  FastReads(CacheDatabase database, Supplier<Predicate<String>> agentAccounts, LongSupplier clockMillis,
      BiFunction<String, String, Collection<String>> clouddriverSearch) {
    this.database = database;
    this.agentAccounts = agentAccounts;
    this.clockMillis = clockMillis;
    this.clouddriverSearch = clouddriverSearch;
  }

  /** Reports whether {@link #callProvider} serves a provider's method. */
  static boolean serves(String method) {
    return BYTES_PER_ROW.containsKey(method) || method.equals(LIST_APPLICATIONS) || SEARCHES.contains(method);
  }

  /** Returns why Clouddriver cannot read revisions, or nothing. Throws if the failure may be transient. */
  Optional<String> checkDatabase() {
    Optional<String> problem = Optional.empty();
    try (SqlSession session = new SqlSession(database)) {
      Revisions.checkAccess(session);
    } catch (SqlSession.QueryException e) {
      boolean isLocked = BridgeTables.isTimeout(e.failure); // The query reads no rows.
      if (!isLocked && !BridgeTables.isInaccessible(e.failure)) {
        throw e;
      }
      problem = Optional.of(isLocked ? "their tables are locked, for example by a migration" : e.getMessage());
    }
    database.forgetTables();
    return problem;
  }

  /** Stops requests from sharing the models of server groups, because an extension may modify them for one user. */
  void stopSharingServerGroups() {
    sharesServerGroups = false;
  }

  /** Returns the result of a provider's method. It may run the original method several times. */
  Object callProvider(String method, List<Object> arguments, Supplier<Object> original) {
    Function<RowSource, Object> provider = source -> {
      currentSource.set(source);
      try {
        return original.get();
      } finally {
        currentSource.remove();
      }
    };
    try (SqlSession session = new SqlSession(database)) {
      boolean shares = sharesServerGroups || !method.equals(LIST_SERVER_GROUPS);
      Revisions revisions = new Revisions(session, shares ? agentAccounts.get() : name -> false, clockMillis.getAsLong());
      if (method.equals(LIST_APPLICATIONS)) { // The provider ignores its argument.
        Map<String, List<String>> clusters = keys.listClusters(session, revisions);
        session.release(); // The list has a lock.
        return applications.read(clusters, provider);
      }
      Request request = new Request(session, revisions, keys, clouddriverSearch);
      return SEARCHES.contains(method) ? provider.apply(request)
          : views.read(List.of(method, arguments), BYTES_PER_ROW.get(method), request, provider);
    }
  }

  /** Returns the result of a method of Clouddriver's Cache interface. */
  @SuppressWarnings("unchecked")
  Object callCache(String method, Object[] arguments, Supplier<Object> original) {
    RowSource source = currentSource.get();
    if (source == null) {
      // Clouddriver returns nothing for a missing table too, but only after it has retried the query with delays.
      if (Set.of("get", "getAll", "filterIdentifiers").contains(method) && isTableMissing((String) arguments[0])) {
        return method.equals("get") ? null : new ArrayList<>();
      }
      return original.get();
    }
    String type = (String) arguments[0];
    switch (method + "/" + arguments.length) {
      case "filterIdentifiers/2":
        return source.findIds(type, (String) arguments[1]);
      case "get/2":
      case "get/3": // The filter names the relationships that the provider will ask for.
        return source.getRows(type, List.of((String) arguments[1])).stream().findFirst().orElse(null);
      case "getAll/1":
        return source.getRows(type, source.findIds(type, "**"));
      case "getAll/2":
        // A search result names the last row that refers to it, so keep the order of Clouddriver's CompositeCache.
        Map<String, CacheData> rows = new HashMap<>();
        source.getRows(type, (Collection<String>) arguments[1]).forEach(row -> rows.put(row.getId(), row));
        return rows.values();
      default:
        throw new UnsupportedOperationException("fast reads do not support Cache." + method);
    }
  }

  /** Reports whether a type is known to have no table. */
  boolean isTableMissing(String type) {
    try (SqlSession session = new SqlSession(database)) {
      return !session.hasTable(type);
    } catch (RuntimeException e) {
      return false; // Clouddriver's own query reports the failure.
    }
  }
}
