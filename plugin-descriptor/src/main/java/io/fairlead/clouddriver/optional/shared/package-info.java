/**
 * The classes that several parts use, and the types that one part provides to another. This package is no part: it
 * installs no hook by itself.
 *
 * <p>Invariants:
 * <ul>
 *   <li>A part uses another part only through a type in this package, and works without that part.
 *   <li>A user whose permissions cannot be read is unknown, which grants nothing.
 * </ul>
 */
package io.fairlead.clouddriver.optional.shared;
