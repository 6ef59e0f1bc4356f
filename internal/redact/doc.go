// Package redact keeps Secret values out of what the bridge stores about operations.
//
// API servers, admission webhooks and kubectl quote the request in errors and warnings, in forms that cannot be
// enumerated. So the package works with allow lists instead of searching messages for values.
//
// Invariants:
//   - an operation may touch a Secret unless every kind in it is known to be another kind;
//   - a redacted message comes from a fixed set, and no part of it is copied from the cluster's message;
//   - redaction is idempotent, and never turns a failure into an empty message, which would mean success.
package redact
