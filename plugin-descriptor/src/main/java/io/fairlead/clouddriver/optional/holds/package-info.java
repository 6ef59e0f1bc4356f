/**
 * Enables the holds of Orca's polls. The parts {@code health} and {@code rollout} share one {@code HoldLimiter},
 * because their holds occupy the same workers of Orca. Without this part, they use a limiter that grants no hold.
 *
 * <p>Invariants:
 * <ul>
 *   <li>No read waits for a slot. Without a slot, the read is answered immediately.
 *   <li>No hold takes more than three quarters of Orca's read timeout.
 *   <li>This package only grants holds. It makes no call, and does not wait.
 * </ul>
 */
package io.fairlead.clouddriver.optional.holds;
