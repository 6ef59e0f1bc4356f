/**
 * Calls the bridge, with the Connect protocol and JSON.
 *
 * <p>Invariants:
 * <ul>
 *   <li>A failed call is a {@code NotStartedException} only if the bridge has provably started nothing.
 *   <li>Every call has a timeout. While the bridge is hung, calls fail without being sent.
 * </ul>
 *
 * <p>A stopped bridge refuses each call immediately. A bridge counts as hung if it was silent for the whole startup
 * wait, or if its account stream has been silent for 30 seconds, until that stream responds or is refused. A hung
 * bridge thus neither prolongs Clouddriver's startup nor occupies the threads of a running Clouddriver.
 */
package io.fairlead.clouddriver.core.client;
