// Package cache writes the resources that agents report to Clouddriver's cache tables, and reads them back for
// comparison.
//
// Stored data is compared with a cluster one row group (linkv1.Group) at a time. A row group is an account's rows of
// one type, or its links from one type to another.
//
// Invariants:
//   - The writes of one account take effect in submission order. All changes of a write commit in one transaction.
//     Writes of many accounts can share a transaction.
//   - A write commits only while its holder and epoch match the account's fence. Otherwise it fails with ErrFenced and
//     changes nothing.
//   - The writer computes IDs, caching agent names and hashes itself, from the key and the account that the caller is
//     authorized for. It rejects a body that contradicts them.
//   - A row that cannot be stored is rejected and reported, and the rest of its write is stored.
//   - Transient failures are retried indefinitely. The queue is bounded in bytes and count, and Submit blocks while it
//     is full.
//   - Writing the same state again changes no cached row.
//   - A transaction updates the revisions of everything that it writes, except for applications. Clouddriver's plugin
//     reuses what it has read for as long as the revisions are the same.
//
// The writer keeps no copy of the cached resources, only its queue, table names and quota counters.
//
// Clouddriver trusts its cache, and one malformed row breaks the views of other accounts. The writer therefore stores
// only manifests that have the expected structure.
//
// A transaction takes at least five statements, so the small writes of many active accounts wait to share one
// (pacing.go).
//
// Revisions are random values for a namespace or an application of an account (revision.go). A revision for each
// workload would save the plugin a comparison of hashes. But every write would pay for it, whether or not anybody has
// the application open.
package cache
