// Package syncer finds the members that are behind, and brings them to the desired state of their group.
//
// A sync compares each member with the desired state. Each difference is an item, and the sync applies the items
// to which no rule has given a problem. The first problem of an item stays, and the rules run in this order:
//
//	skip.go         No sync applies an object that cannot be read or repaired, or whose version has other content.
//	order.go        Without Request.Overwrite, a sync replaces only what is known to be older than the desired state.
//	                An automatic sync also replaces no earlier edit, and recreates no object that the member has had.
//	copy_check.go   An automatic sync copies only what the other members verifiably run now, and whole applications.
//	withdrawn.go    A manual sync without Request.Overwrite gives no member a release that all others have withdrawn.
//	rejected.go     An object that a member rejects takes its related objects with it, and no others.
//
// These invariants are true of every sync:
//   - An object is out of sync exactly if a drift check (package compare) reports it.
//   - A member without a problem in the result has no drift. If it was behind, it has passed the health checks and the
//     verification Jobs of the release that it missed, even if it already had the manifests.
//   - An automatic sync applies only what a member missed, with the values of the deploy and the permissions of the
//     user who deployed it. eligibility.go decides whether it starts, and the status reports the same decision.
//
// # Automatic syncs
//
// An automatic sync acts on the group's delivery record instead of on connection events. A bridge records its attempt
// before it starts, so no other bridge repeats it. Each sync covers one deployer's objects, with that user's name and
// recorded roles.
//
// The database holds only intent, which a hotfix, another group or a database restore can outdate. An automatic sync
// therefore copies only what the other members run now, instead of searching the history for each way to withdraw a
// release. That check costs one read in each connected member for each missed object, and for each ConfigMap or Secret
// that the object uses. It is repeated before a member is changed if its result is more than ten seconds old.
//
// The values and verification Jobs of a deploy are stored with each manifest, and a later verification stage is added
// there. A stage of another group only blocks automatic syncs, because its user may have no access to this group's
// members. A member that has the manifests but has not passed their checks gets the same apply again, so that one
// rollout serves for syncs, retries and verification.
package syncer
