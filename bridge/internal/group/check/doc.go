// Package check waits until one member is healthy, and verifies that it stays healthy.
//   - Readiness does not prove health, because a container without a probe is ready until it exits. Restarts therefore
//     count from the time when the member becomes healthy.
//   - A member is healthy only while its objects still have the fingerprints that the rollout left.
//   - Each member is assessed with its own policy. A check never requests container log lines.
package check
