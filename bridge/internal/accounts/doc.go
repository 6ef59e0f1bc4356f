// Package accounts is the registry of the accounts that agents serve. It tracks their declarations, their cluster
// information and the sessions that serve them.
//
// Every bridge holds every account. Declarations and cluster information are stored in the database, which each bridge
// polls every few seconds for changes by other bridges. Between polls, and while the database is unavailable, a bridge
// uses its in-memory copy.
//
// Invariants:
//   - An account exists until it is removed. If no agent serves it, it only becomes stale.
//   - Names are case-sensitive, and two names never differ only in case.
//   - The list is complete only after the first successful read from the database.
//   - Changed fires, and the revision changes, exactly when something that is visible to Clouddriver changes.
package accounts
