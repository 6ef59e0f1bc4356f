// Package rollback decides how the objects that a rollout changed in one member return to their previous state. It is
// pure: it has no clock, network or goroutine. Package revert reads the objects and sends the operations.
//
// A decision compares three versions of an object: before the rollout ([Entry]), as the rollout left it ([Outcome]),
// and live. Read snapshot.go, decide.go, fields.go, infer.go, operation.go, deletion.go, cascade.go, order.go,
// statefulset.go, report.go, waiting.go and advice.go in that order.
//
// Invariants:
//   - Only fields that the rollout changed are written, and only while they still have the rollout's values.
//   - An edited object (diff.Edits) is left as it is. A change of its replicas is an edit only if the rollout did
//     nothing but scale the object.
//   - Every update and every delete has the UID and the resourceVersion of the live object as preconditions.
//   - An object is kept unless the rollout is shown to have created it, and the effects of deleting it are known.
//   - A kept workload makes the rollback incomplete, and keeps every created object that is not a workload.
//   - No delete propagates. Each dependent is checked, deleted and reported on its own ([Cascade]).
//   - A Job is never created or deleted.
//   - A decision depends only on its inputs, so a rollback can be repeated after a failure at any point.
//   - An object whose state cannot be determined is reported as not restored.
package rollback
