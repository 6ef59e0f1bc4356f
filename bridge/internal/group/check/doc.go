// Package check waits until one member is healthy (Checker.WaitUntilHealthy), and verifies that it stays healthy
// (Checker.Soak).
//   - Readiness does not prove health, because a container without a probe is ready until it exits. Restarts therefore
//     count from the time when the member becomes healthy.
//   - A member is healthy only while its objects still have the fields that the rollout wrote. Any other change,
//     such as an annotation that restarts the pods, is no conflict, but the resulting pods must be healthy too.
//   - An object that cannot be read is neither healthy nor failed. During a soak, the same is true of a workload that
//     is only being scaled, drained or restarted, and of a resource that may only be reconciling.
//   - A check that can never run, such as a forbidden list of pods, fails the member.
//   - A new revision without replicas has neither failed nor proven itself. A person's scale to zero is a conflict.
//   - Each member is assessed with its own policy. A check never requests container log lines.
package check
