// Package transport is the HTTP middleware between an account's Kubernetes clients and its API server: rate and
// concurrency limits, retries on 429, timeouts, response size limits, dry runs and impersonation.
//
// Invariants:
//   - A request, including its waits and its response body, ends with its own context or with Transport.Context.
//   - Requests pass a Gate in arrival order, and a throttled request keeps its position.
//   - A write is retried only after a 429 response, which means that the API server has not started it.
//   - With Transport.DryRun set, every request other than GET and HEAD is a server-side dry run.
package transport
