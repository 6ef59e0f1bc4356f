/**
 * Probes Clouddriver's cache, task repository and web server for the bridge, and reports its request header limit.
 *
 * <p>Invariants:
 * <ul>
 *   <li>The bridge evaluates the results. This package only counts the attempts.
 *   <li>No caller waits for an attempt. An attempt counts as unanswered from its start, so a hang is a failure.
 *   <li>Probes change no data.
 * </ul>
 */
package io.fairlead.clouddriver.optional.probes;
