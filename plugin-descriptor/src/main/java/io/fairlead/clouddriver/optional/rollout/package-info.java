/**
 * Intercepts the operations of agent accounts and groups, and the reads of their tasks. It validates annotations, plans
 * each operation on a group, and keeps its task running while the bridge rolls it out.
 *
 * <p>Invariants:
 * <ul>
 *   <li>Planning runs Clouddriver's own operation, and changes nothing. The bridge makes every change.
 *   <li>Plans are stored before the bridge can act on them, so a resumed rollout repeats the same steps.
 *   <li>A process that has lost a task's lease neither calls the bridge for that rollout nor writes to the task.
 *   <li>The fields of {@code Checkpoint} and the phases in task logs are stored formats.
 *   <li>The simple names of the operation classes appear in task logs and in Clouddriver's metrics, so they must not
 *       change.
 * </ul>
 */
package io.fairlead.clouddriver.optional.rollout;
