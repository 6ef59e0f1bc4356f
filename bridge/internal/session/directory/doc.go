// Package directory knows who is connected: the bridges, the agents at each of them, and the accounts that each agent
// serves.
//
// An agent has one session at one bridge (store.Agent). The bridge of a session tells its directory when the session
// opens, which accounts it serves, and when it is lost. The directory keeps two tables for the other bridges, and reads
// every few seconds what these have written. While the database is away it answers with what it knows.
//
// Invariants:
//   - of its own bridge's sessions the directory says what is true now, of others what the last look found;
//   - a bridge is gone after store.BridgeSilence without a heartbeat, and its agents with it;
//   - the tables are written in one way: each look compares this bridge's rows with its sessions, and what differs is
//     written. So rows come back after the database was set back, and those that an earlier process left go;
//   - the directory asks nobody but the database, and calls nobody under its lock.
package directory
