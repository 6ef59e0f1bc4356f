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
// No other package tracks which agents are connected. The directory writes both fairlead_agent and fairlead_session,
// because 0.1.0 bridges read both.
package directory
