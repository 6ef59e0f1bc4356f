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
//
// An account is removed from Clouddriver's list first, and its cached rows are deleted afterward. Its registry row
// remains as a tombstone until every bridge has seen it, so a missing row means that the database was restored.
//
// A return is the only way from an agent back to a built-in account. The agent is fenced, and its rows stay until polls
// have replaced them. It runs operations until Clouddriver has confirmed the switch and earlier tasks have finished.
// Only then does the account leave the registry. The return is complete after Clouddriver's first poll.
// store.ReturnPhase lists the phases.
//
// A declaration has three forms. The agent's config.Account includes credentials. link.v1.Account is what the agent
// sends and the registry stores. plugin.accountDefinition converts that to Clouddriver's ManagedAccount.
//
// While the Armory plugin still serves an account, the account is paused, even before its first attach
// (armory_wait.go).
package accounts
