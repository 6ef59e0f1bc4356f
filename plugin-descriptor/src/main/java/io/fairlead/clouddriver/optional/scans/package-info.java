/**
 * Shows Clouddriver's stored and configured accounts to a bridge that takes them over, as Armory's scans and its
 * interception of /credentials do. The core, not this package, hides the accounts that have moved.
 *
 * <p>Invariants:
 * <ul>
 *   <li>Writes and deletes of stored accounts reach the repository unchanged, even without a bridge.
 *   <li>The credentials of built-in accounts go only to the bridge, and only for the accounts that it requests.
 * </ul>
 */
package io.fairlead.clouddriver.optional.scans;
