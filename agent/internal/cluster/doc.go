// Package cluster manages one account's API server: the connection, API discovery, watches, and clients for operations.
// Package transport limits and retries the requests, and package kubejson decodes the responses.
//
// Run lists each kind page by page, then watches it, and passes every resource to a Sink without retaining it. A kind
// is synced once its list is complete and its watch is running; the status pages call this state "live". A kind goes
// through these states:
//
//	resolving → listing → live → (watch ends) → live …
//	               ↑        │
//	               └────────┘ 410 Gone
//
// A kind is dropped when the API server stops serving it or persistently forbids it. A forbidden namespace counts as
// empty. After any other failure, the rows are kept and the failure is reported in the cluster info.
//
// A kindWatch runs one syncRound after another, and a round has one namespaceSync for each namespace.
//
// An open watch can miss changes, so each watch is periodically compared with a metadata-only list (watch_check.go).
// It also outlives its permissions and its namespace, so those have a periodic check too (access_check.go).
//
// Invariants:
//   - MarkSynced(t) follows Begin(t) only after every resource of a consistent list was passed to Put and the watch has
//     started at that list's resource version. A timeout, an error or a partial list never leads to MarkSynced.
//   - A kind or namespace that fails interrupts no other, and is not reported as a failure of the API server.
//   - A watch is not read while Put or Delete blocks.
//   - The Sink and the callers of Fetch receive only the fields that Options.CacheFields selects.
//   - Every wait ends with its context, and every goroutine exits before Run returns.
//   - An account's requests are subject to its limits. Operations and inventory requests (discovery, lists and watches)
//     have separate limits.
//
// The package does not trust what it remembers about a cluster:
//   - Neither bookmarks nor resource versions reveal every silent watch, so the periodic check uses two hashes for each
//     resource. A difference that no event explains causes a new list.
//   - Discovery is revalidated with one conditional request every minute, and before an operation on a kind outside the
//     built-in v1 APIs. Checking first means that a stale mapping never makes the agent repeat a change.
//   - Denials are retried within a minute, and as soon as an operation succeeds in the same place.
package cluster
