// Package cache writes the resources that agents report to Clouddriver's cache tables, and reads them back for
// comparison.
//
// Invariants:
//   - The writes of one account take effect in submission order, each in one transaction with all of its changes.
//     Writes of many accounts share a transaction.
//   - A write commits only while its holder and epoch match the account's fence. Otherwise it fails with ErrFenced and
//     changes nothing.
//   - IDs, agent names and hashes are computed here, from the key and the account that the caller is authorized for. A
//     body that contradicts them is rejected.
//   - A row that cannot be stored is rejected and reported, and the rest of its write is stored.
//   - Transient failures are retried indefinitely. The queue is bounded in bytes and count, and Submit blocks while it
//     is full.
//   - Writing the same state again changes no row.
//
// The writer keeps no copy of the cached resources, only its queue, table names and quota counters.
package cache
