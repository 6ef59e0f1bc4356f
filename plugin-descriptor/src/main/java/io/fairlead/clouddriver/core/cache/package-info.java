/**
 * Keeps Clouddriver's own background jobs from evicting the cached resources of agent accounts.
 *
 * <p>Invariants:
 * <ul>
 *   <li>The cleanup of unknown caching agents runs only with a complete account list that the bridge has just read.
 *   <li>In polling mode, a failed poll throws, because Clouddriver evicts everything that a poll did not return.
 *   <li>The caching agents of other accounts are unchanged.
 * </ul>
 */
package io.fairlead.clouddriver.core.cache;
