// Package continuity detects that the database has lost committed writes, as it does when a backup is restored.
//
// Nothing inside a database shows that it is a backup. Each bridge process therefore keeps advancing a counter in its
// own row, and remembers the last committed value: a mark (store.Mark). Agents remember the marks of their bridges, and
// return them when they connect. A database that lacks a mark has lost writes, and store.LastLoss then reports when
// that was detected. Package session then repairs the cache, and Repairs reports the progress.
//
// The loss is only a failover if every bridge that was running finds all of its decisions, such as rollouts and tokens.
// Any other loss is a restore, which store.LastRestore reports.
//
// Invariants:
//   - Only its own process advances a counter, and only while the database has all of its decisions. Writes after a
//     restore therefore cannot hide the restore.
//   - Marks are encrypted with the key file, so an agent cannot fake a restore. Epochs cannot serve as marks, because
//     an agent can report any epoch.
//   - A returned mark is no loss if the database shows that it was in use without that mark's bridge. The agent was
//     then connected to a copy, and only its own accounts are repaired.
//   - An agent gets no new mark until the mark that it returned has been checked.
//   - No session waits for the database. A returned mark is checked before other bridges see the session, and before
//     store.LastRestore returns.
//
// A bridge advances its counter every second, and before each rollout or rollback. Each fence records the last restore
// after which its account was compared. Until that is the latest restore, an attach does not resume, and the account is
// degraded (package cacherepair).
//
// # Marks from a copy
//
// An agent's mark alone proves nothing, because the agent may have been connected to a bridge on a copy of the
// database, as in a recovery drill. The database's own counters decide, so a counter's ID starts with the time of its
// creation (store/continuity_copy.go):
//   - If the database has the mark's counter with a lower value, it has lost that bridge's later writes.
//   - If it lacks that counter, the mark is from a copy and has no effect, provided that other counters were advancing
//     when that counter was created and when the mark was issued, and that no loss followed the mark.
//   - Without that proof, the database lacks a period in which a bridge was running, as it does after a restore with
//     stopped bridges.
//
// Ignoring all marks of agents would let automatic syncs deploy outdated releases after such a restore. Independently
// of marks, an attach with an epoch above its fence starts a repair of only that account.
//
// # Decisions
//
// A lost mark measures lost time, and an asynchronous replica always loses some. That suffices to repair the cache and
// to reload the readers of the change log (store.LastLoss). Rollbacks, syncs and join tokens stop only after a lost
// decision, which is a write that nothing repeats or repairs (store.LastRestore).
//
// Each decision inserts a row with a random ID in its own transaction, and its bridge remembers the ID
// (store/decision.go). The transaction of the next mark checks those rows. A counter would serialize decisions, so one
// stalled connection could block a revocation. A test fails for a method of the store that writes without such a row,
// unless a list gives the reason.
//
// The operation history is not a decision. Operations also run while the database is unavailable, and a busy
// installation would lose one in every failover.
//
// # Confirming a failover
//
// Only a bridge process knows all of its decisions, so each process must confirm (store/continuity_failover.go):
//  1. The first bridge that has lost its mark, but no decision, records a failover. It also stores an awaited mark for
//     every other active counter.
//  2. A bridge confirms by advancing its counter again. That makes the marks of its agents valid again, so their format
//     is unchanged.
//  3. While a mark is awaited, store.LastRestore waits and then fails on every bridge. After 30 seconds, any bridge
//     records a restore.
//
// A lost mark from an agent is awaited too, unless it is from a copy. A bridge that started after that mark records a
// restore immediately, unless a confirmation is in progress.
//
// The database has no counter of a bridge that started within the lost period. Each bridge therefore also remembers the
// newest decision of all bridges. A loss of more than five minutes is always a restore, because commands and
// manual edits record no decisions.
//
// A plain read can come from a replica, so it can prove only that a row exists. A loss is checked again in a
// transaction that starts with a write.
//
// docs/reference/recovery.md describes the effects of a restore.
package continuity
