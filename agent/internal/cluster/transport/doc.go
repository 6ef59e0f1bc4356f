// Package transport is the HTTP middleware between an account's Kubernetes clients and its API server: rate and
// concurrency limits, retries on 429, timeouts, response size limits, dry runs and impersonation.
//
// Invariants:
//   - A request is canceled when its own context or Transport.Context ends. This also covers its time in the queue and
//     its response body.
//   - A ConcurrencyLimiter admits requests in arrival order, and a request that is retried after a 429 keeps its
//     position. A change passes reads that wait because reads have used up their share.
//   - A write is retried only after a 429 response, which means that the API server has not started it.
//   - With Transport.DryRun set, every request other than GET and HEAD is a server-side dry run.
package transport
