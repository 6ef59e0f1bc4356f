// Package redact keeps Secret values out of what the bridge stores about operations, and out of the messages
// that it returns to callers.
//
// API servers, admission webhooks and kubectl quote the request in errors and warnings, in forms that cannot be
// enumerated. So stored messages come from allow lists (message.go), and so do the messages in diffs and drift reports
// (fields.go). The caller of an operation needs the cluster's explanation, and gets it without the quoted objects and
// without the request's own values (outcome.go, request.go, values.go). The history also omits the values of
// other kinds (manifest_values.go), and the CLI omits those of Secrets from the result of a change (output.go).
//
// Invariants:
//   - an operation may touch a Secret unless every kind in it is known to be another kind;
//   - a stored message about a Secret comes from a fixed set, and no part of it is copied from the cluster's message;
//   - redacting a stored message again does not change it;
//   - memory and time are bounded, and a message is omitted beyond those bounds (limits.go);
//   - redaction never turns a failure into an empty message, which would mean success.
package redact
