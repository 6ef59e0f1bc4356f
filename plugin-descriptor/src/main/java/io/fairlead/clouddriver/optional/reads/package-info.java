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
 */
package io.fairlead.clouddriver.optional.reads;
