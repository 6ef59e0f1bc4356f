// Package plugin implements the endpoint that Clouddriver's plugin calls on its bridge: fairlead.clouddriver.v1 over
// Connect, on loopback.
//
// Invariants:
//   - a request body is read only if the Host is a loopback name, the method is POST, the content type is JSON and the
//     secret is correct;
//   - once an operation has been passed to the Runner, Execute ends with an Exit frame; an RPC error instead of the
//     first frame means that nothing started;
//   - output is streamed in frames of at most 64 KiB, so a slow plugin slows the operation;
//   - a read with a health check outputs one object, and Exit.health describes that object;
//   - an operation is canceled if its caller disconnects or reads nothing for a minute;
//   - "get namespace" without a selector is served by the bridge itself, so that disconnected agents cannot slow
//     Clouddriver's startup.
//
// # The account list
//
// After the first list, WatchAccounts sends only changes. A stream visits only the accounts that the registry remembers
// as changed, so an agent's reconnect causes no work. The list's revision combines the accounts' hashes with XOR. A
// group depends on all of its members, so groups are recomputed for each batch of changes.
//
// A bridge whose database has neither accounts nor Clouddriver's cache tables probably has the wrong DSN, so its empty
// list is never complete. In polling mode, a bridge cannot detect that.
//
// # Reports
//
// The plugin reports after it has applied each message of the account stream, and lists the accounts that Clouddriver
// has not loaded. A Clouddriver with a stream but no reports therefore has unknown accounts and reads, and fails the
// check plugin-loaded after reportTimeout.
//
// The successes in a Clouddriver's last report expire after statusReportTTL, and its problems do not. A sidecar keeps
// them until a Clouddriver reports again. A standalone bridge keeps them until that Clouddriver disconnects or reports
// to another bridge.
//
// Standalone bridges exchange the names of the Clouddrivers that report to them. Such a bridge cannot distinguish one
// stopped Clouddriver of several from a scale-down, and finds one that hangs only while all other bridges are current
// and reachable. A Clouddriver on a lost node counts as hung until its connection times out.
//
// # Deck's reads
//
// Deck's ordinary reads get extra events, and a placeholder for a disconnected account. A pipeline's reads never do.
package plugin
