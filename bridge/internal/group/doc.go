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
package group
