// Package session implements the agent's gRPC side of the link protocol. It maintains one connection to a bridge, moves
// frames between the connection's three streams and the state machine (link.Agent), and connects the state machine to
// the clusters and the operation executors.
//
// Data flows in one direction. A watch event changes the account's records (cats.Inventory), the changes enter the
// outbox of link.Agent, and the outbox is sent as frames. The records and the state machine change under one lock, so
// digests and key pages always match what was sent.
//
// Invariants:
//   - A cluster's Put blocks while the account's outbox is full. The watch is not read, and nothing is dropped.
//   - Operations keep running when their stream breaks, and their results wait in the state machine's ledger.
//   - There is at most one connection, and Lost is called exactly once for each call of Connected.
//
// Run owns all goroutines: the action loop, the tick loop, and one goroutine for each operation and fetch. A connection
// also has a reader and a writer for each stream.
//
// Session.mu guards the state machine and all records. No code sends, blocks or logs while holding it.
package session
