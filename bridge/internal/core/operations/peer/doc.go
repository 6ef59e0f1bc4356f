// Package peer relays operations between bridges, so that each bridge can use the agents connected to the others.
//
// An operation for an account without a local session waits in operations.Router. Client looks up sessions on other
// bridges in the directory (fairlead_session, fairlead_bridge), or queries the bridges directly while the database is
// unavailable. It opens a relay to each session and registers it with the router as another session of the same agent
// process. All guarantees of a direct session therefore hold across bridges: at-most-once execution, flow control,
// cancellation, and retrieving a result by its ID after a bridge or relay was lost.
//
// Server exposes only the sessions of its own bridge, so a frame is relayed at most once. It also reports the cache
// status of its accounts, which is not stored in the database, and resyncs them for other bridges.
//
// When a session ends, its bridge returns the operations that were still in transit, so that their outcome is known.
//
// An advertised address is only inferred, so Client also probes every live bridge. The response has that bridge's own
// problems, which therefore reach the other bridges even while the database is unavailable.
package peer
