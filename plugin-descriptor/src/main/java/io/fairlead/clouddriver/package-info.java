/**
 * Starts the plugin, and wires its packages together. Each subpackage is one seam in Clouddriver, except for the shared
 * packages {@code core}, {@code sql} and {@code holds}.
 *
 * <p>Invariants:
 * <ul>
 *   <li>No other package depends on this one. {@code PackageLayoutTest} lists the dependencies between the others.
 *   <li>A Clouddriver that lacks a required class, or has an unsupported setting, starts without the plugin's hooks.
 *   <li>The name of the plugin class and the names of the beans are released interfaces.
 *   <li>A decision that needs no Clouddriver object belongs in the bridge.
 * </ul>
 */
package io.fairlead.clouddriver;
