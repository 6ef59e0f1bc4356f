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
package syncer
