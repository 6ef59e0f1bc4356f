// Package capacity decides how many agents a bridge can hold, and whether the bridges can absorb a failure.
//
// The package is pure: it uses no clock, network, goroutines or locks. Limits come from a model instead of the measured
// heap, so that they are predictable, and so that a rollout never causes a rejection.
//
// With a model, every bridge can also compute the room of the others from their heartbeats. A bridge without a memory
// limit does not guess one, because it could reject agents that it served before an upgrade. The capacity check warns
// instead. Package admission applies the limits, and docs/reference/recovery.md describes what users see.
//
// # The size of a session
//
// The model's constants depend on these choices in the rest of the bridge:
//   - gRPC needs three goroutines for a connection and one for each stream, and Go does not shrink their stacks. A
//     handler therefore only waits for the next frame's header, which takes 4 KiB instead of the 8 KiB of Recv.
//     Everything else starts on demand, including the decoding of each frame.
//   - An account's comparisons are one sorted slice, and all accounts share the names of their row groups.
//   - crypto/tls keeps its largest input buffer, so the bridge reads one record at a time, and agents write records of
//     4 KiB. Client certificates are kept unparsed.
//   - gRPC has no read buffer, and connections share the write buffers.
//
// # The work of an idle session
//
// Once a second, the bridge ticks the sessions that have changed or reached a deadline. For an idle session, that is
// one tick for each heartbeat, which also sends the reply. A revoked token or a changed key makes the next round check
// every identity. External certificates and service account tokens are checked in every round.
//
// Heartbeats suppress gRPC's keepalive pings, fixed windows need no bandwidth probes, and TCP keepalive is off.
//
// The garbage collector keeps its default percentage. A large bridge reaches the soft memory limit first, so a higher
// percentage would mostly make small bridges larger.
package capacity
