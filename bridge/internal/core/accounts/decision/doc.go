// Package decision decides who may use an account name.
//
// Decide is a pure function from the state of a name, a declaration and an identity to a verdict. Every entrance uses
// it: an agent's declaration, the definition of a dynamic account (from the API, a scan, "adopt" or "migrate armory"),
// "allow-replacement", "agent join", and the registry's check of its own accounts. The table in decide.go lists the
// rules of each entrance in order.
//
// Invariants:
//   - The package uses no clock, database or lock. A rule that needs more input returns Undecided with a Need, and the
//     caller calls Decide again with that input. An unchanged declaration needs none, so it is accepted while the
//     database is unavailable.
//   - A verdict lists all that the caller must store. The write still checks its preconditions.
//   - Waiting means that only the handover from a built-in account is missing. Any other obstacle is Rejected.
//   - A name stays bound to its cluster, and under Policy.ReplaceAfter to its agent's key, while the account exists.
//     A known copy of that cluster is a different cluster.
//   - A replacement gains no permission that the built-in account lacks, unless a user stated that permission.
//   - An agent gets a built-in account's name only after a comparison has found that the two match.
//   - Inherited settings are taken at the handover, and stay with the account.
//
// The limits of a manager's role on a change of a dynamic account need its kubeconfig, so package dynamic checks them,
// with the same test for foreign groups.
package decision
