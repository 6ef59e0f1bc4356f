// Package syncer plans the rollout that brings members to the desired state of their group.
//   - An object is out of sync exactly if a drift check (package compare) reports it.
//   - Without Request.Overwrite, a sync replaces only what is known to be older than the desired state.
//   - A member without a problem in the result has no drift.
package syncer
