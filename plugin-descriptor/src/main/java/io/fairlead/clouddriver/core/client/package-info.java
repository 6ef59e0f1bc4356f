/**
 * Calls the bridge, with the Connect protocol and JSON.
 *
 * <p>Invariants:
 * <ul>
 *   <li>A failed call is a {@code NotStartedException} only if the bridge has provably started nothing.
 *   <li>Every call has a timeout. While the bridge is hung, calls fail without being sent.
 * </ul>
 */
package io.fairlead.clouddriver.core.client;
