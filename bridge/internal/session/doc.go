// Package session is the bridge's gRPC endpoint for agents. It moves frames between an agent's three streams and the
// state machines (link.Bridge for the session and inventory streams, operations.Router for the operations stream), and
// runs the actions that link.Bridge requests.
//
// Invariants:
//   - A session's secret opens each of its other streams once. Only the session's bridge checks the secret.
//   - A stream that arrives at another bridge is relayed in one hop. The relay reads no frame before the session's
//     bridge has accepted the secret, holds one frame in each direction, and never resumes or repeats a stream.
//   - A session's actions start in the order in which link.Bridge emitted them, so an account's writes stay ordered.
//     Database reads run with bounded concurrency.
//   - Ending a session is never blocked by an action, a full cache queue, or an agent that does not read.
//   - When one stream ends, the session ends. Its cleanup does not affect a newer session of the same agent.
//
// Each Session call owns and waits for the actor (database access) and the notifier (updates routing, the directory and
// the log without blocking). The Service owns the clock and the goroutines that maintain accounts and assign them to
// replicas. Stream readers and writers exit when the stream's handler returns, and Service.Close waits for them.
//
// Lock order: Service.mu before session.mu. Neither is held while anything is sent, written or logged.
package session
