/**
 * Fast reads: runs Clouddriver's own Kubernetes view providers, but only on the rows that have changed.
 *
 * <p>Invariants:
 * <ul>
 *   <li>Clouddriver builds every model, and its controllers authorize every response. Nothing here knows the user.
 *   <li>A request reuses a result only after it has read the same {@code Revisions} from
 *       the database, or the same hashes and links for all rows of that result. Revisions are read before their rows
 *       and in the same transaction, so a result is never older than the tables, even on a read replica.
 *   <li>Nothing is reused for an account whose writer updates no revisions, such as a built-in account.
 *   <li>A failed query throws, so that it is never kept as an empty result.
 *   <li>Clouddriver's own code serves every request whose fast read fails, and all requests while the bridges' tables
 *       are missing or locked.
 *   <li>A thread holds at most one connection, so that requests cannot deadlock on the pool.
 *   <li>No query runs under a lock, so a stalled connection costs one request.
 *   <li>This package's own queries have a timeout. Those that it leaves to Clouddriver have none, as they can be slow.
 * </ul>
 *
 * <h2>Roots and revisions</h2>
 *
 * <p>Clouddriver finds an application's clusters by scanning the keys of the whole fleet, and builds every model again
 * for each request. This package calls the provider for one {@code Root} at a time, and records the rows and
 * relationship types that the provider reads. It therefore needs no knowledge of the models, and a Service that selects
 * another application's pods is no special case.
 *
 * <p>Each request reads the revisions that its models depend on, so nothing is invalidated and no message can be lost.
 * A fence's {@code tracked_epoch} shows whether its writer updates revisions. After a
 * revision or the account's epoch has changed, only the roots whose hashes or links differ are rebuilt. A changed pod
 * thus rebuilds its own cluster and Services, and no other workload. Models also expire every 30 minutes, because a
 * manual edit changes no hash.
 *
 * <p>The bridge fills the indexed {@code application} column of clusters and NetworkPolicies. Other writers leave it
 * NULL, so two index lookups find an application's clusters, whoever wrote them. {@code KeyIndex} keeps the indexed
 * keys for searches and {@code /applications}.
 *
 * <p>Fiat's client scans a user's accounts for each returned item. {@code AccountGrants} indexes the explicit READ
 * grants in that client's cache, and leaves every other decision to the client.
 *
 * <p>The kept models take at most an eighth of the heap, up to 384 MiB.
 *
 * <h2>Stalled queries</h2>
 *
 * <p>Each request compares the kept keys with the revisions that it has read, and replaces the whole map, so requests
 * may repeat each other's work. Only a full scan waits, while two scans of its table run. The request returns its
 * connection first, compares again after the wait, and gives up after 60 seconds.
 *
 * <p>This package's own queries have the timeouts of {@code NetworkTimeout}. The query that Clouddriver runs after a
 * failed or timed-out check for a missing table has none. Only a timeout of the connection pool is retried before
 * Clouddriver's own code serves the request, up to five attempts, because that code would add to the overload.
 *
 * <p>Clouddriver's own code never reads the bridges' tables, so a lock on them must not delay its views. Every 5
 * seconds, a query that reads no rows tests those tables. While it times out, fast reads are inactive, and no request
 * waits.
 *
 * <h2>Failed reads</h2>
 *
 * <p>Clouddriver's SQL cache logs a failed query and returns nothing, which a pipeline takes for a missing cluster.
 * {@code CheckedCache} sees the failure through a jOOQ listener. The listener cannot see Clouddriver's parallel
 * queries, so an empty result for more than 100 IDs is read again. Clouddriver asks every cloud provider on a shared
 * route, so the result of a failed Kubernetes read depends on the route:
 * <ul>
 *   <li>A route that names another provider's account returns that provider's response, because Kubernetes has nothing
 *       in that account.
 *   <li>A list of all providers returns the other providers' results, as it does without the plugin, or status 500 if
 *       there are none. These lists are {@code /search}, {@code /serverGroups}, {@code /securityGroups}, and an
 *       application's {@code serverGroups}, {@code serverGroupManagers} and {@code loadBalancers}.
 *   <li>Any other route, such as {@code /applications}, returns status 500, because its response would look like a
 *       missing resource.
 * </ul>
 *
 * <p>An application without Kubernetes resources reads only the cache tables of applications and clusters, which the
 * other providers need too.
 *
 * <h2>Why this is in the plugin</h2>
 *
 * <p>Most of the time goes into building Java models, which faster queries would not save. And with a revision from the
 * bridge, the plugin could keep a read replica's older rows as current. The seam is the cache of
 * {@code KubernetesCacheUtils} instead of the {@code cacheView} bean, so other cloud providers are unaffected.
 */
package io.fairlead.clouddriver.optional.reads;
