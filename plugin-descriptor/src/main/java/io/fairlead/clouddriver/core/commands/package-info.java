/**
 * Replaces Clouddriver's JobExecutor, and sends the kubectl commands of agent accounts to the bridge. Other packages
 * change how a command runs through a scope on the calling thread: a {@code HealthCheck}, an {@code OperationRun} or a
 * {@code PollScope}.
 *
 * <p>Invariants:
 * <ul>
 *   <li>The commands of other accounts run in Clouddriver's own executor.
 *   <li>A change that may have started is never sent again. It can only be resumed with the bridge's token.
 *   <li>Within an {@code OperationRun}, writes are recorded instead of sent.
 *   <li>The bridge parses the arguments. This package reads only as much as it needs to route and retry a command.
 * </ul>
 */
package io.fairlead.clouddriver.core.commands;
