/**
 * The minimal plugin: commands, the account list, cache protection and the client. {@code Core} wires them, and the
 * optional parts attach through {@code Part}.
 *
 * <p>Invariants:
 * <ul>
 *   <li>The core compiles, loads and deploys without the package {@code optional}.
 *   <li>Each call from the core into a part goes through {@code Parts}, which reports a failure instead of throwing.
 *   <li>A missing part grants no permission, and lets no command change a group.
 * </ul>
 */
package io.fairlead.clouddriver.core;
