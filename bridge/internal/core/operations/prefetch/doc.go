// Package prefetch overlaps the reads that one Orca task makes on a single account. Clouddriver and Orca send these
// reads one after another. When the first one arrives, the package runs it together with the other expected reads.
//
// Invariants:
//   - Only reads are prefetched. Each is an ordinary operation of the same caller, and appears in the history.
//   - A result is returned only to the same task, user and account, and for at most resultTTL after its read began.
//   - A result is returned only while the account's write version is known and unchanged. Otherwise, the task
//     prefetches nothing more, so that a busy account does not repeat its reads after every write.
//   - A wrong expectation costs only an unused read. Without a result, the caller runs its read as usual.
//   - The only failure that is kept is NotFound for one object.
//   - Tasks, results and running reads are bounded. Results can contain Secrets, and are never logged or stored.
//
// Locking: Prefetcher.mu guards all tasks, and is never held during I/O.
package prefetch
