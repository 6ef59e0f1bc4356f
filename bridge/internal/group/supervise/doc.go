// Package supervise stops rollouts from outside: after an abort, after their owner has disappeared, when Orca reports
// that their stage has ended, or when Orca's own wait fails their stage. It also deletes expired records.
//
// Answering Orca's wait from the rollout's result would be simpler, but would report a known crash as a success.
//
// Orca does not announce a cancellation. After six seconds without a poll, any plugin reads the stage from Orca as the
// rollout's user, and this package decides. The plugin makes that request because only Clouddriver has Orca's address
// and TLS settings. Orca can serve a pipeline from a read replica, so the plugin confirms a running stage with an
// expression, which Orca evaluates on its primary database.
//
// A rollout that needs proof that its stage is still running requests that read, instead of waiting for the next poll.
// It does so after a wave that took more than three seconds. With autoRollback, it also does so before it succeeds, to
// detect a cancellation in the last wave.
package supervise
