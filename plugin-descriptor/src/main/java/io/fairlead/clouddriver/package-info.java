/**
 * Starts the plugin: {@code Hooks} creates the core, and then the parts that {@code OptionalParts} lists.
 *
 * <p>Invariants:
 * <ul>
 *   <li>No other package depends on this one. {@code PackageLayoutTest} lists the dependencies between the others.
 *   <li>A Clouddriver that lacks a class that the core requires, or has an unsupported setting, starts without hooks.
 *   <li>The name of the plugin class and the names of the beans are released interfaces.
 *   <li>A decision that needs no Clouddriver object belongs in the bridge.
 * </ul>
 */
package io.fairlead.clouddriver;
