// Package syncer finds the members that are behind, and brings them to the desired state of their group.
//   - An object is out of sync exactly if a drift check (package compare) reports it.
//   - Without Request.Overwrite, a sync replaces only what is known to be older than the desired state, and gives
//     no member a release that all others have changed or deleted.
//   - A member without a problem in the result has no drift. If it was behind, it has passed the health checks and the
//     verification Jobs of the release that it missed, even if it already had the manifests.
//   - An automatic sync copies only what the other members verifiably run now, with the values of the deploy.
//   - An automatic sync applies only what a member missed, with the permissions of the user who deployed it. It
//     replaces no edit, and recreates no object that the member has had.
package syncer
