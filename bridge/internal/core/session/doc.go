// Package session is the bridge's gRPC endpoint for agents. It moves frames between an agent's three streams and the
// state machines (link.Bridge for the session and inventory streams, operations.Router for the operations stream), and
// runs the actions that link.Bridge requests.
//
// Invariants:
//   - The inventory and operations streams can each be opened only once, with the session's secret. Only the bridge
//     that owns the session checks the secret.
//   - A stream that arrives at another bridge is relayed in one hop. The relay reads no frame before the session's
//     bridge has accepted the secret. It buffers one frame in each direction, and never resumes or repeats a stream.
//   - A session's actions start in the order in which link.Bridge emitted them, so an account's writes stay ordered.
//     Database reads run with bounded concurrency.
//   - Ending a session is never blocked by an action, a full cache queue, or an agent that does not read.
//   - A session is admitted only if the bridge has room for it (package admission).
//   - When one stream ends, the session ends. Its cleanup does not affect a newer session of the same agent.
//
// Each Session call owns and waits for two workers. The action runner accesses the database. The notifier updates the
// router, the directory and the log without blocking. The Service owns the session ticker. Each stream's handler
// receives its frames. Writers run on demand, and Service.Close waits for them.
//
// Work that only depends on sessions has its own packages, which components.go connects:
//   - admission and balancer decide which bridge holds an agent.
//   - replicas decides which replica caches an account, and assigner applies that plan.
//   - cachecheck finds damage to the cache, cacherepair repairs it, and resync runs the resyncs that users request.
//   - agentproblems, agentversion and handovercheck answer questions about agents.
//
// Lock order: Service.mu and holderIndex.mu before session.mu. None is held while anything is sent, written or logged.
//
// A layer 7 balancer can send a session's streams to different bridges. The session's secret includes a hash of its
// bridge's name, so a relay needs no database query. If a relay fails, the session ends and the agent reconnects.
//
// The oldest replica of an account checks that later ones do not run in a copy of its cluster (replica_check.go).
//
// Agents send heartbeats on whole seconds, and the bridge replies in batches, because wakeups dominate the CPU time of
// an idle bridge. Changed fences reveal lost attaches within ten seconds (fence_check.go).
//
// The Service's loops visit only pending accounts (pending.go). The directory, the registry and the sessions add an
// account when it changes, and a loop keeps it pending while it waits for something, such as a grace period. The
// assigner plans only the accounts that share agent processes with a pending account (replicas.Graph).
package session
