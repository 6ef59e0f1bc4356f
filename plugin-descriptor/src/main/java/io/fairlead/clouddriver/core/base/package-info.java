/**
 * What every seam needs: the settings, the clients of the bridge and of other services, the access to Clouddriver's
 * classes, the current request and its user, and the results of the self-check.
 *
 * <p>Invariants:
 * <ul>
 *   <li>This package depends on no other package of the plugin.
 *   <li>The file hooks.txt lists every class and member of Clouddriver that any package reaches by name.
 *   <li>A failed call to the bridge is a {@code NotStartedException} only if the bridge has provably started nothing.
 *   <li>A user whose permissions cannot be read is unknown, which grants nothing.
 * </ul>
 */
package io.fairlead.clouddriver.core.base;
