// Package inventory answers fleet-wide questions about pods and workloads: which are unhealthy, which images run where,
// and which names match a text. Clouddriver's tables have no index for these questions, so the package keeps a summary
// of each row in memory.
//
// These invariants hold:
//
//   - The index reads only the database. Every bridge therefore converges on the same result, whichever bridge or
//     Clouddriver wrote the rows, and the cache writer does no extra work.
//   - An account is either indexed completely or not at all, and a View counts the accounts that it lacks.
//   - The index has a memory limit, uses one database connection, and exists only while it is in use.
//   - A resource whose data may be outdated is Stale, never Healthy.
//
// In reading order: row.go and resource.go decode a row, table.go stores an account, and assess.go decides health.
// index.go, priority.go, refresh.go and pacer.go maintain the index. applications.go, versions.go and search.go query
// it.
//
// A table of our own would add a write to every change. The index is instead loaded on first use, and dropped after 30
// idle minutes:
//   - A refresh compares each account's digests, and reads only the rows with new hashes. Unlike last_updated, digests
//     reveal deletions.
//   - The index works for half of the time, or a twelfth while the bridge's cache writer is busy.
//   - A request waits for at most 500 ms, and the accounts of its application load first. Health is decided for each
//     request, because it depends on time and on the account's state.
package inventory
