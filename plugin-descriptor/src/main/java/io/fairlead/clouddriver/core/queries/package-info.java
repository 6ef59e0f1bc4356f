/**
 * Adds listeners to Clouddriver's jOOQ contexts, so that other packages can detect a failed query and limit its time.
 * It also has the rules for queries of the bridges' tables. It is in the core because the account list must not take a
 * failed query for an empty result.
 *
 * <p>Invariants:
 * <ul>
 *   <li>Only a query within a {@code QueryScope} gets a timeout, or has its failure recorded.
 *   <li>A network timeout that the user has configured takes precedence.
 *   <li>A connection returns to the pool with its original timeout.
 *   <li>A missing table is an empty table, because Clouddriver creates each table for its first row.
 * </ul>
 *
 * <p>The plugin's own queries have a network timeout of 30 seconds. So does Clouddriver's query for stored accounts,
 * because all account changes wait for it. On PostgreSQL, the plugin's transactions also set a {@code lock_timeout} of
 * 25 seconds, and Clouddriver's queries with a deadline get a query timeout of 25 seconds.
 */
package io.fairlead.clouddriver.core.queries;
