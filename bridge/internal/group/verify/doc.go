// Package verify runs the verification Jobs of a rollout in one member.
//
// These invariants hold:
//   - A Job passes only if it was read as complete. A Job that has vanished, or has no result at its timeout, fails.
//   - A Job that is known to have existed is never created again.
//   - A stored reason has no termination message of a Job that uses a Secret or falls back to its log.
package verify
