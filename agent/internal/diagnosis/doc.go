// Package diagnosis explains why a workload is not healthy. It does no I/O and reads no clock. The caller creates a
// Snapshot, adds the objects that the Snapshot requests, and calls Causes with the API server's time.
//
// Invariants:
//   - Only pods that the workload's current revision owns, and that are not terminating, can cause a failure.
//   - A workload whose own status is healthy has causes only for containers that have exited or have not stayed up long
//     enough, and for repeated evictions.
//   - The age of a cause comes from the cluster's timestamps, so every agent replica computes the same age.
//   - Missing information never makes a cause older or more certain. If in doubt, a cause is younger or transient,
//     because a wrong early failure is worse than a late one.
//   - A cause is definite only if a container has failed, or if the workload's spec is wrong. With any other cause,
//     the workload is only waiting. That includes an init container that exits in order to be retried.
//   - A message is one bounded line without pod names, addresses or counts. Probe output, termination messages and
//     errors of container runtimes and volume plugins can contain Secret values, so they appear only in log lines.
//
// The agent keeps only hashes of resources, so the caller lists a workload's pods, and the events of those with a
// problem. Timestamps have whole seconds, so ages are rounded down. For a pipeline, the agent limits ages to the time
// since the stage's last change or first read, because only the agent sees all operations of a stage. A rollout also
// limits them to its own wait.
package diagnosis
