// Package diff compares Kubernetes objects, and folds the results of many clusters into one short report. The package
// does no I/O.
//
// Compare (compare.go) finds the fields in which two objects differ. Comparison.Changes (describe.go) turns those
// fields into text for an Audience (visibility.go). A Collector (fold.go) merges the clusters that have the same
// changes into a Report (report.go), which format.go prints and api.go converts for the admin API.
//
// Three files prepare a comparison: predict.go computes the result of a step, clouddriver.go changes a manifest as a
// pipeline would, and drift.go limits a comparison to the fields that a manifest sets.
//
// Diffs, drift checks, syncs and rollbacks share this one comparison. Edits defines the drift that conflicts with a
// rollback, and revert.go undoes a change. All match the items of lists by the same keys (list_key.go).
// origin.go finds who wrote a field, and when. written.go selects the fields that a running rollout protects.
//
// Invariants:
//   - A Change never holds a value of a Secret or of an object that embeds a Secret, and nothing that is derived from
//     such a value. Values are removed before folding, so a report does not show which clusters have equal Secrets.
//   - A Change for the Public audience holds only the values of the fields in an allow list.
//   - The text of a Change is one line without control characters.
//   - A Report is bounded. Its HasChanges and Incomplete fields also cover the parts that it omits.
//
// The comparison takes list keys and writers from managed fields, and normalized values from the API server.
// Kubernetes' strategic merge cannot undo a change, because it matches ports by number alone and knows no custom kind.
// Its structured merge would need each cluster's OpenAPI schemas in the bridge.
package diff
