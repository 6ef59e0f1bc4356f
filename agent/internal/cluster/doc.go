// Package cluster manages one account's API server: the connection, API discovery, watches, and clients for operations.
// Package transport limits and retries the requests, and package kubejson decodes the responses.
//
// Run lists each kind page by page, then watches it, and passes every resource to a Sink without retaining it. A kind
// goes through these states:
//
//	resolving → listing → live → (watch ends) → live …
//	               ↑        │
//	               └────────┘ 410 Gone
//
// A kind is dropped when the API server stops serving it or persistently forbids it.
//
// Invariants:
//   - Live(t) follows Begin(t) only after every resource of a consistent list was passed to Put and the watch has
//     started at that list's resource version. Timeouts, errors and partial lists never complete a Begin.
//   - A watch is not read while Put or Delete blocks.
//   - Secret data and managedFields are removed before a resource leaves the decoder.
//   - Every wait ends with its context, and every goroutine exits before Run returns.
//   - An account's requests are subject to its limits, which are separate for operations and for the inventory.
package cluster
