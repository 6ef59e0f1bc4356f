/**
 * Adds the bridge's health results to the status of manifests and Jobs, and holds Orca's reads of pending ones. The
 * package {@code core.base} has the plugin's entry in /health.
 *
 * <p>Invariants:
 * <ul>
 *   <li>The bridge decides whether a resource is healthy. This package only applies the result.
 *   <li>A result can make Clouddriver's status worse, but never better.
 *   <li>A stage never gets Clouddriver's own status because this package has failed. Its read fails instead.
 *   <li>A read of Orca's that finds no agent is answered at once, in a way that makes Orca repeat it.
 *   <li>Only Orca's reads of agent accounts and groups are held.
 *   <li>Text from a cluster reaches a status message only through {@code DisplayText}.
 * </ul>
 */
package io.fairlead.clouddriver.optional.health;
