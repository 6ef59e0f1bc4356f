// Package supervise stops rollouts from outside: after an abort, after their owner has disappeared, when Orca reports
// that their stage has ended, or when Orca's own wait fails their stage. It also deletes expired records.
//
// Answering Orca's wait from the rollout's result would be simpler, but would report a known crash as a success.
package supervise
