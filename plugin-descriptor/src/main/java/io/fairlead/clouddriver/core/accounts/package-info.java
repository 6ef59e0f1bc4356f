/**
 * Adds the bridge's accounts to Clouddriver, and reports Clouddriver's own accounts to the bridge.
 * {@code AccountHooks} is the entry point.
 *
 * <p>Invariants:
 * <ul>
 *   <li>Only a complete list from the bridge removes an account. A lost connection never does.
 *   <li>Loads are serialized, and each uses one snapshot, so an account that changes its owner is never missing.
 *   <li>Clouddriver loads a built-in Kubernetes account only if that account is known not to have moved to an agent.
 *   <li>A tentative account of the bridge never replaces a built-in account.
 *   <li>Agent accounts and groups have credentials that reach no cluster.
 *   <li>The reports of built-in accounts contain no credentials.
 * </ul>
 */
package io.fairlead.clouddriver.core.accounts;
