/**
 * What every package needs: the settings, the access to Clouddriver's classes, the current request, and the results of
 * the self-check with their entry in /health.
 *
 * <p>Invariants:
 * <ul>
 *   <li>This package depends on no other package of the plugin.
 *   <li>The file hooks.txt lists every class and member of Clouddriver that any package reaches by name.
 *   <li>The plugin's entry in /health is never DOWN.
 * </ul>
 */
package io.fairlead.clouddriver.core.base;
