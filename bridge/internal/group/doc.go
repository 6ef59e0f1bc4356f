// Package group adds groups to Clouddriver's accounts. A group is one account that represents many members.
//
// This package only connects the packages below it, and tests them together. Each imports only the lines below it.
//
//	pluginapi                   the procedures that Clouddriver's plugin calls for groups
//	syncer                      finds the members that are behind, and brings them to the desired state
//	deploy                      runs a rollout; start here to follow a change
//	revert, query, compare      run a rollback, merged reads, and diffs and drift checks
//	supervise, check, capture   stop a rollout from outside, wait for health, and record previous states
//	verify                      runs the verification Jobs in one member
//	scaling                     decides whether a controller or a person has set an object's replicas
//	desired, rolloutstatus      the last deployed manifests, and the status that users see
//	planset, tasklease          the plans of one change, and the Clouddriver process that makes them
//	journal                     records, the lease and previous states
//	registry, member, job       definitions and membership, the client for members, and background work
//	admission                   the queue in which rollouts share the capacity of a bridge
//
// Decisions are in the packages under pure/, which do no I/O and import none of the above.
//
// # How a rollout runs
//
// A rollout applies one Clouddriver operation to the members of a group, in four steps:
//  1. Plan. The plugin (GroupOperation.java) runs Clouddriver's own operation, and records its writes instead of
//     sending them. If the operation reads nothing that is specific to a member, that one plan serves all members.
//     Otherwise, it runs once for each member, and again just before the member's wave. The lists from which
//     Clouddriver chooses version numbers are merged from all members and read once.
//  2. Decide. Package rollout is the state machine for the preflight, waves, failures and stop requests. Package deploy
//     runs its actions, which reach the agents through operations.Router. The journal stores the state, the write sets,
//     stop requests and Orca's polls.
//  3. Check. Package readiness assesses each workload, and a fingerprint shows whether the workload still has this
//     change. A Get that waits on the agent's watch delivers each new state. After the soak, package verify runs the
//     stage's verification Jobs.
//  4. Replay. The plugin runs the operation once more with one member's real outputs, so Orca gets Clouddriver's own
//     result. That includes a failed Run Job, whose stage then fails on the Job's status, because Orca keeps no outputs
//     of a failed task.
//
// Two simpler designs fall short. With one recorded plan for all members, the bridge would have to reimplement source
// capacity and traffic management, which differ between members. Running Clouddriver's operation for real in each
// member would move the preflight, ordering and recovery into Java, and could not dry-run a later manifest before it
// applies an earlier one. Planning with Clouddriver's code reuses its behavior, and leaves every decision to Go.
//
// # Shared rules
//
// Four rules keep rollouts, syncs and rollbacks in agreement:
//   - There is one comparison. Package diff decides what differs and what is an edit.
//   - One history orders changes, because content shows only whether a change is still there. Package journal converts
//     rollouts, their rollbacks and direct operations to events, and history.Event.Change alone interprets them.
//   - Admission precedes every effect, including a request that another rollout stop. Each member is checked again
//     before its change.
//   - A rollback is planned for a whole cluster, by running its own code as a dry run. A rollback that waits for a
//     cluster has ended, so it has no owner and blocks no rollout.
package group
