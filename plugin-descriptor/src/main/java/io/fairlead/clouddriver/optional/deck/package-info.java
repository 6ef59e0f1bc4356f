/**
 * Passes the requests of the Deck plugin to the bridge, and fills Deck's resource pickers for groups.
 *
 * <p>Invariants:
 * <ul>
 *   <li>Views use a route of ManifestController, so Gate needs no plugin, and Clouddriver checks its usual permissions.
 *   <li>Each request has the user's access, and the bridge decides what that user may see.
 *   <li>The number of concurrent requests to the bridge is limited, so open browser tabs cannot exhaust Clouddriver.
 * </ul>
 */
package io.fairlead.clouddriver.optional.deck;
