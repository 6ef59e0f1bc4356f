// Package scan finds Kubernetes accounts in Clouddriver's database and its other account sources, and keeps a dynamic
// account in sync with each one that matches the configured patterns. Clouddriver is the source of truth, and a scan
// never changes its accounts. Change notifications from the plugin (HandleAccountChange) only avoid the wait for the
// next scan.
//
// Invariants:
//   - Only a complete listing shows that an account is missing. An empty listing deletes only the accounts that
//     Clouddriver's history marks as deleted.
//   - Accounts that were created through the API are never modified, whatever their names.
//   - A lease in the database lets one bridge at a time scan a source. Concurrent scans are harmless, because writes
//     use optimistic locking.
//
// Plan and ShouldDelete are pure. Scanner does the I/O.
//
// The plugin reads the credentials that only Clouddriver can access.
package scan
