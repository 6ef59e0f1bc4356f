// Package session implements the agent's gRPC side of the link protocol. It maintains one connection to a bridge, and
// moves frames between the connection's three streams and the state machine (link.Agent). It also connects the state
// machine to the clusters and the operation executors.
//
// Data flows in one direction. A watch event changes the account's inventory (cats.Inventory), which records the rows
// that the cache should hold. The changes enter the outbox, the queue in link.Agent from which frames are sent. The
// inventory and the state machine change under one lock, so the digests and keys that the bridge compares always match
// what was sent.
//
// Invariants:
//   - A cluster's Put blocks while the account's outbox is full. The watch is not read, and nothing is dropped.
//   - Operations keep running when their stream breaks, and the state machine keeps their results for the bridge.
//   - There is at most one connection. link.Agent.Lost is called exactly once for each call of link.Agent.Connected.
//
// Run owns all goroutines: the action loop, the tick loop, and one goroutine for each operation and fetch. A connection
// also has a reader and a writer for each stream.
//
// Session.mu guards the state machine and all inventories. No code sends, blocks or logs while holding it.
//
// A standby replica keeps records of its accounts, but sends nothing. It watches only the kinds that are slow to list,
// and lists the others again after a failover (standby.go). Most API servers therefore see only one set of watches.
//
// explain_network.go matches gRPC's error texts, so check it when you upgrade gRPC.
//
// At startup, the agent connects to one bridge, verifies the pinned CA, exchanges its token for a certificate and
// declares its accounts. The bridge accepts or rejects each account, returns its kinds, limits and log level, and then
// attaches it.
//
// The record of one resource takes about 300 bytes, for its key, hash and links. link.AgentConfig has the limits of the
// outboxes.
package session
