/**
 * Looks up users for the bridge, probes Fiat, and runs the role syncs of bridges that cannot reach Fiat.
 *
 * <p>Invariants:
 * <ul>
 *   <li>The bridges decide when to sync. A Clouddriver that cannot reach Fiat leases no sync.
 *   <li>This package authorizes nothing. {@code UserAccess} looks up users with Clouddriver's own Fiat client.
 * </ul>
 */
package io.fairlead.clouddriver.optional.fiat;
