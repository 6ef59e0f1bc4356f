// Package healthcheck reads a resource together with its health, for the status that Clouddriver reports to Orca. It
// can hold such a read, which means that it delays the response while the resource is progressing. Orca then learns of
// a change immediately instead of at its next poll.
//
// Invariants:
//   - A reading is always one object that an agent returned, together with the assessment of that same object.
//   - A read is held only if Orca would poll again, and never after an error. If a read fails during a hold, the hold
//     ends with the previous reading.
//   - A hold never ends early for readiness that neither a probe nor the agent has confirmed.
//   - Holds are limited in time and number, and their watches use only a fraction of an account's concurrent
//     operations. Beyond that fraction, a hold polls instead.
//   - The reads during a hold are omitted from the operation history.
//   - Container log lines are only returned to the caller.
//
// The plugin asks for a hold only after a pending result, and waits outside Clouddriver's request queue.
//
// Orca sleeps for 5 to 10 seconds whenever a poll finds a running task, an unstable manifest or a running Job. Holds
// avoid that sleep without a change in Orca. The plugin allows few holds, because each occupies one of Orca's workers.
// It does not extend the hold of a single account's task, because Orca acts on no cancellation during a poll.
//
// The agent's package diagnosis reports the causes, and package readiness decides with the account's policy. The plugin
// only makes Clouddriver's status worse, never better.
package healthcheck
