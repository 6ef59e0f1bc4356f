// Package cats renders Kubernetes objects into the exact rows and links that Clouddriver's Kubernetes provider stores
// in its cache tables (cats_v1_*).
//
// An object becomes one row (a Key and a body) and some links. The body depends only on that object. It includes the
// owners, application and cluster inline, because the object itself references them. A relationship that depends on a
// second object is a Link, which is one row of cats_v1_<type>_rel. There are reverse links from an owner, application
// or cluster, and links in both directions between a Service and the objects that it selects or that reference it.
// Clouddriver merges links with the inline relationships when it reads.
//
// Invariants:
//   - The same objects produce the same rows, links and digests, regardless of order and history.
//   - A link exists if and only if the rows at both of its ends exist.
//   - Applications and clusters have constant bodies. They are created with their first member and deleted with their
//     last.
//   - If the database treats several IDs as equal (utf8mb4_unicode_ci on MySQL), only the first in byte order is
//     written. Problems reports the others.
//   - A Secret's data never appears in a body.
//   - Objects are neither modified nor retained. An Inventory keeps only a key, a hash and references for each object.
//
// stock_test.go lists and tests each difference from what Clouddriver's built-in provider writes.
//
// The package does no I/O, starts no goroutines and reads no clock. An Inventory is not safe for concurrent use.
package cats

// Format is the version of the encoding of bodies and link IDs. Increment it whenever an agent would write different
// bytes for the same object. A bridge rewrites its rows only when the version changes.
//
//	1 first release
const Format = 1

// OldestFormat is the oldest format that a bridge accepts from agents. After Format is incremented, OldestFormat must
// stay at or below the previous value of Format, so that bridges can be upgraded before their agents.
const OldestFormat = 1
