// Package dynamictarget decides which version a stage's criteria, such as "second newest", select in each member of a
// group. It does no I/O.
//
// Orca resolves the criteria to one name, from the merged list of all members. That name is wrong for a member with
// other versions. Applying Orca's rule to each member alone is wrong too: after a stopped rollout, "delete newest"
// would remove the good version from the members that never got the bad one. These rules apply instead:
//   - "Newest" means the group's newest version. The other criteria select among a member's own versions.
//   - A member without a target has nothing to do if the stage retires a version. Otherwise, it fails.
//   - A member keeps the target of an unfinished run of the same stage, until a new version is deployed.
//   - No member loses its last running version while another member keeps one.
//   - A stage that needs "second newest" to run selects the same version in every member.
package dynamictarget
