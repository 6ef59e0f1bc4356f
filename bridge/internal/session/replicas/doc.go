// Package replicas decides which of the agent processes that serve an account caches it.
//
// Plan is a pure function of the state in the database: which processes serve each account, and which attached it last.
// Every bridge calls Plan independently, and moves accounts only to its own sessions. If two bridges briefly disagree,
// the fence admits only one.
//
// Guarantees:
//   - An account is assigned to one of its replicas, and moves only if its holder disconnects or its group is
//     unbalanced.
//   - A group is rebalanced when the loads of two replicas differ by more than 5% of the mean and by more than one. As
//     few accounts as possible move, and the next call finds nothing to do.
//   - A process that has just connected takes no accounts from other processes, so a flapping process causes no moves.
package replicas
