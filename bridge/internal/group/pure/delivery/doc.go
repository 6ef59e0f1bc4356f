// Package delivery records which members have received each object of a group's desired state. It does no I/O.
//
// A Record has an Entry for each object, which has flags for each member. The Record methods whose names start with
// "Record" set those flags, and Record.Gaps turns them into what a member has missed.
//   - A member is current only if a rollout or a sync has recorded that for the stored version of every object. An
//     entry for another version, such as after a deploy by an older bridge, makes all members unknown.
//   - Only a successful rollout, or a failed verification of a stored object, leaves members behind. Edits in a
//     cluster are drift, which is not recorded.
//   - An object that has a Blocker in a member is not synced there automatically. An automatic sync blocks its objects
//     before it starts, and only an interruption unblocks them, a limited number of times. The next deploy of the
//     object removes its blockers.
//   - A rollback returns an entry to its earlier state. A member that got the change from a sync is then behind.
//   - A record has no manifests and no messages from clusters, so it is not encrypted.
//
// A record is one row for each group, with a byte for each object and member. Rollouts, syncs and rollbacks update it
// under a row lock, in one transaction with the manifests. The journal cannot serve this purpose, because it expires
// and is expensive to decode. A gap is what a member has missed of one object. A blocker is a recorded reason not to
// close that gap automatically, such as a failed attempt.
package delivery
