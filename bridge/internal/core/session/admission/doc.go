// Package admission decides whether a bridge accepts another session. It applies the limits on pending sessions, on
// each identity, on the rate of new sessions, and on the bridge's capacity.
//
// Invariants:
//   - A session has a Ticket from its authentication to its end, and is pending until the Ticket is admitted.
//   - A session that is rejected for lack of room does not use up the rate limit.
//   - A bridge evicts only an idle standby replica, and only for an account that has no agent.
//   - A bridge does not evict an agent because the agent or the fleet grows.
//
// A connection passes TLS and authentication, and sends its Hello. The bridge then checks for room and applies the rate
// limit, and sends either Welcome, or Close with a reason and a delay. It decides at the Hello, because the accounts
// give an agent's size, and distinguish agents that share a token. Every step is bounded:
//   - At most 2,000 connections wait for authentication, with one key exchange at a time for each core.
//   - At most 600 sessions wait for admission, and 100 are admitted per second.
//   - Of the relays to the sessions of other bridges, 500 stay open for a minute after their last operation, and the
//     others for 2 seconds.
//   - While more than 32 MiB wait for the database, one first sync starts every 5 seconds. That queue has no timeout,
//     which would start thousands together. Operations, declarations and accounts that were cached before do not wait.
//
// # Reservations and replacements
//
// An agent closes its session before it opens the next, so a reservation keeps waiting agents from taking its room. The
// reservation belongs to the agent's first account, because tokens change. A bridge with a reservation reports SERVING,
// so that the agent can reach it.
//
// A replacement may exceed the capacity only if it is no larger than the agent that it replaces. If an agent has too
// many accounts for its Hello, the bridge decides when they arrive. Until then, the empty session counts as a possible
// replacement, or as the possible owner of one reservation.
//
// # Standbys
//
// If no bridge has room for an account's first agent, a bridge drains a standby, and reserves its room under the
// unserved account's name. The fence decides which replica stays, so two bridges cannot both drain theirs. A bridge
// with a standby also reports SERVING, and lets one more empty session send its accounts. Keeping room free instead
// would reject the new pods of rolling updates, which look like standbys.
package admission
