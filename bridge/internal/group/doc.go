// Package group makes accounts of Clouddriver that stand for many: one command reaches the clusters of all members.
//
// Invariants:
//   - before a change begins, every member has accepted a dry run of it; if one refuses, nothing is changed anywhere;
//   - a change goes from wave to wave, and the next wave begins only if those before went well;
//   - a member gets a change at most once, as when it is asked by itself;
//   - who may use a group may use each of its members, too;
//   - a change begins only if every member allows its namespaces and kinds, and no rollout or sync sends a member a
//     change that the member's current definition does not allow;
//   - a read has the answers of all members, or says which are missing.
//
// Clouddriver knows nothing of members: a group stands in its list of accounts (Groups.List), and its commands arrive
// at Groups.Run. Each member's part is an operation of its own, with its own record in the history.
//
// A change outlives its bridge: the journal has its waves, which of them have begun, and how each member's part ended.
// The plugin asks the next process, or another bridge, to go on (ExecuteRequest.resume), and each member still gets the
// change at most once:
//   - a part that has ended is in the journal, and is not asked for again; a wave that is not in it has not begun;
//   - between the two, the id of each part follows from the change and the account, and the agent's process that had it
//     answers for that id from its ledger;
//   - if that process is gone too, or the dead bridge had taken its answer, nobody knows: only what leaves the same
//     behind is done again, such as an apply, and anything else fails with that reason;
//   - a change has one owner: a bridge that was only cut off notices at its next line in the journal, and begins no
//     further wave.
//
// If nobody asks, because Clouddriver died as well, the change counts as interrupted after a while (silence). While the
// database is away, changes go on without the journal.
package group
