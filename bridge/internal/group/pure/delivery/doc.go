// Package delivery records which members have received each object of a group's desired state. It does no I/O.
//   - A member is current only if a rollout or a sync has recorded that for the stored version of every object. An
//     entry for another version, such as after a deploy by an older bridge, makes all members unknown.
//   - Only a successful rollout, or a failed verification of a stored object, leaves members behind. Edits in a
//     cluster are drift, which is not recorded.
//   - An automatic sync holds its objects before it starts, and a held object is not synced automatically. Only an
//     interruption releases them, a limited number of times. The next deploy of the object removes its holds.
//   - A record has no manifests and no messages from clusters, so it is not encrypted.
package delivery
