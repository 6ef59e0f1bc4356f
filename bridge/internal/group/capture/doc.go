// Package capture records a member's objects before and after a change, so that package revert can undo it.
//
// With autoRollback, no member is changed before its previous state is stored. A resumed rollout keeps that state.
package capture
