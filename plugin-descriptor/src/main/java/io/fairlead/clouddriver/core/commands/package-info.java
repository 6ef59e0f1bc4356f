/**
 * Replaces Clouddriver's JobExecutor, and sends the kubectl commands of agent accounts to the bridge. Other packages
 * change how a command runs through a scope on the calling thread: a {@code CommandScope} or a {@code PollScope}.
 *
 * <p>Invariants:
 * <ul>
 *   <li>The commands of other accounts run in Clouddriver's own executor.
 *   <li>A change that may have started is never sent again. It can only be resumed with the bridge's token.
 *   <li>Only the commands of a task wait for an agent, and they leave at least half of the task threads to others.
 *   <li>A command always carries a {@code UserAccess}, which grants nothing unless a part has looked up the user.
 *   <li>The bridge parses the arguments. This package reads only as much as it needs to route and retry a command.
 * </ul>
 */
package io.fairlead.clouddriver.core.commands;
