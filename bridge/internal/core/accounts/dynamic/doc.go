// Package dynamic manages accounts that are assigned to agents at run time. They are created through the API or the
// CLI, or imported from Clouddriver.
//
// Each account is a row in fairlead_dynamic. Its state machine is the table in transitions.go, which Step applies.
// NextEvent chooses an account's next event from the state of the agents and the registry. Both functions are pure.
// Service does the I/O. It reads rows and agents, and applies events to one row at a time with optimistic locking. It
// also sends each agent on this bridge exactly its assigned accounts.
//
// A placement is the set of agents that an account is assigned to: the agents in one zone or, without a zone, the
// agents with one identity.
//
// Invariants:
//   - A kubeconfig is sent only to agents whose identity allows the account name, and to one placement at a time.
//   - Every write checks the row's version, so that only one bridge wins. If that bridge dies, another bridge takes
//     over when the row's timer expires.
//   - Only Deactivate and Delete remove an account from Clouddriver. Losing its agents does not.
//   - Deletion does not require an agent.
//
// When a row changes, every bridge reconciles all rows. An agent's declaration of an account confirms its assignment.
package dynamic
