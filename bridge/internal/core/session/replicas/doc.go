// Package replicas decides which agent process caches each account. The processes that serve an account are its
// replicas, and the replica that caches it is its holder.
//
// Plan is a pure function of the state in the database: which processes serve each account, and which process attached
// it last. Every bridge calls Plan independently, and moves accounts only to its own sessions. If two bridges briefly
// disagree, the fence lets only one of them attach the account.
//
// Guarantees:
//   - An account is assigned to one of its replicas. It moves only if its holder disconnects or its replicas are
//     unbalanced.
//   - Replicas are unbalanced if the account counts of two of them differ by more than 5% of the mean and by more than
//     one. As few accounts as possible move. After those moves, Plan returns no further moves.
//   - A process that has just connected takes no accounts from other processes, so a flapping process causes no moves.
package replicas
