// Package directory tracks the live bridges, the agents connected to each bridge, and the accounts that each agent
// serves.
//
// An agent has one session on one bridge (store.Agent). That bridge updates its directory when the session opens,
// serves an account, or ends. The directory publishes this state in two tables, and reads the state of other bridges
// every few seconds. While the database is unavailable, it serves the last known state.
//
// Invariants:
//   - Local sessions are always current. Remote sessions are as of the last refresh.
//   - A bridge and its agents count as disconnected after store.BridgeHeartbeatTimeout without a heartbeat,
//     unless this bridge cannot write its own heartbeats either.
//   - The tables are written only by reconciliation: whenever one of this bridge's sessions or its rows change, the
//     differences are written. This recreates rows after a database restore, and deletes those of an earlier process.
//   - A refresh reads only the sessions and fences that the change log names (store.ApplyChanges).
//   - The directory depends only on the database, and runs no callbacks under its lock.
//
// No other package tracks which agents are connected.
//
// # The cost of a reconnect
//
// An agent reconnects every 30 minutes, so a budget of one statement for each cluster and minute allows 30.
// Authentication and an unchanged declaration use only memory. These counts include the start and the commit of each
// transaction, and ../reconnect_cost_test.go checks all steps except the last:
//
//	End the old session                                    7
//	Store the new session                                  5
//	Resume the attach                                      5
//	Read the new session                                   1 on each bridge
//	Read the fence                                         1 on each bridge that serves the account
//	Record the token's use                                 1
//	Check the agent's database mark and application rows   2 or 3
//
// In a large fleet, reconnects share most of these statements: one transaction of nine statements stores up to 100 new
// and ended sessions. A busy bridge delays an ended session by up to two seconds to share that transaction, but never
// delays a session that serves an account.
//
// An ended session is logged as "ended:ID", so no bridge queries it. It sets the account's last-seen time without a new
// revision, so no bridge reloads the declaration or the facts. Only a session under 30 seconds old logs its accounts,
// because every bridge has seen an older session, and notes the end itself.
package directory
