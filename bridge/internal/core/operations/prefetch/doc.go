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
//
// # Expected reads
//
// Each command costs a round trip to the agent. For a stage with 20 manifests (integration/benchmarks/release):
//   - The 15 reads for version numbers and source capacity take one round trip. They follow from the plugin's
//     DeployHint, which has names and strategies but no content.
//   - The 20 writes take 20 round trips, because writes keep their order, and are never started early.
//   - The 20 reads of a status poll take one round trip, and one more after each hold, which discards all results. They
//     follow from the stage's writes in the history. The health policy is applied when a status is requested.
//
// Prefetched reads work with every agent. Each bridge that receives part of a poll prefetches for itself, so an agent
// can get more reads than Orca sends. Groups do not prefetch, because each of their reads already runs on all members
// at once.
//
// # The write version
//
// A read must not be older than a write before it. Every write passes through a bridge that has one of the account's
// sessions, and that bridge counts its start and its end. These counts and the session IDs are the account's write
// version. The bridge gets the version before it prefetches, and again before it uses each result, which takes at most
// a call to a nearby bridge. The history cannot serve this purpose, because it is written asynchronously. Concurrent
// stages on one account change each other's version, and therefore gain less.
//
// The version misses writes from outside the account, such as those of a controller, and writes through an agent
// replica that is not yet in this bridge's directory. The result is then as if the task had made that read first, up to
// resultTTL earlier.
package prefetch
