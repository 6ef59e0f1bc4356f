/**
 * Runs the bridge's kubectl commands on built-in accounts, so that it can inspect them before they move to agents.
 *
 * <p>Invariants:
 * <ul>
 *   <li>The bridge chooses the commands and evaluates their output. This package runs only read-only commands.
 *   <li>Each command has a timeout and a limit on its output, and no error quotes credentials.
 * </ul>
 */
package io.fairlead.clouddriver.optional.inspections;
