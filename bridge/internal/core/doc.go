// Package core is the part of a bridge that does the main job: it runs Clouddriver's commands on agents, and writes the
// changes that agents report to Clouddriver's cache. It runs without any other directory of the bridge but base.
//
// This package only wires its subpackages. Read them in this order:
//
//	plugin      the endpoint that Clouddriver's plugin calls (plugin.address)
//	dispatch    decides whether a name is a single account or belongs to an attached part
//	operations  routes an operation to a session, on this bridge or on another (peers.address)
//	session     the endpoint that agents connect to (agents.address)
//	cache       writes and checks Clouddriver's tables
//	accounts    the registry of the accounts that agents declare
//	identity    the certificate authority and enrollment tokens
//	readiness   whether a workload is ready or has failed
//	continuity  detects a restored database
//	config      the settings
//	store       all SQL
//
// Optional parts use the exported components of a Core, and attach to it through the interfaces in extensions.go.
// tasks.go lists the background loops, and run.go has the order of startup and shutdown.
//
// # Startup
//
// A bridge waits for the database, migrates the fairlead_* tables, decrypts its CA and loads the accounts. It then
// serves the plugin and the agents. Clouddriver creates the cats_v1_* template tables, and until they exist, agents
// hold their updates.
//
// A key that cannot decrypt the CA stops the bridge. With the right key, a second Spinnaker in the same database looks
// like a rolling update of cache.tableNamespace. Bridges therefore start, and compare that setting when they probe each
// other.
//
// # Goroutines and locks
//
// Every goroutine belongs to a Run, a Loop or a session handler, which returns only after its goroutines have exited. A
// bridge has six goroutines for each idle session, a fixed pool of cache writers, and one for each database poller.
//
// Locks are acquired in these orders:
//   - dynamic, session.Service, admission or the index of holders, a session, accounts, cache, directory.
//   - peer.Client.mu, operations.Router.mu.
//   - A request's reservation (requestbudget), a slot for redaction (redact), a decoder (safeyaml). Each of these waits
//     has a deadline, and agents use the same order.
//
// A package releases its lock before it notifies a higher layer. No code blocks or does I/O under a lock, except for
// logging.
//
// # Memory
//
// Package session/capacity derives the number of sessions from the memory limit. The other large uses have these
// limits:
//
//	The index of pods and workloads (admin/inventory)  96 MiB
//	Changes queued in the writer (cache.queueBytes)    64 MiB
//	Changes queued in all sessions                     32 MiB
//	Prefetched reads                                   16 MiB
//	Plugins' request bodies                            96 MiB to receive, and 96 MiB to run
//	Users' request bodies                              48 MiB to receive, and 48 MiB to run
//	Input from an unauthenticated connection           128 KiB
//
// # Periodic work
//
// Every bridge knows the whole fleet, so the cost of a periodic scan is the number of accounts times the number of
// bridges. Loops therefore follow the change log (package store), or read only what can matter:
//   - The check of application rows reads just enough accounts to cover each application.
//   - The check for the fleet's problems reads the accounts in memory, and recently rejected tokens. Epochs, kinds and
//     other tokens cause no problems. Each expiring token has a timer, and the doctor reads all tokens for its notes.
//   - The repair after a restore reads all fences for a day, and then only while a connected account is pending. Only a
//     restore that is still loading can undo a repair.
//   - Dynamic accounts read all agents only while an account is unserved or changing, because other agents cannot
//     affect a served account.
//   - The backfill reads only the fences of accounts with unindexed rows, because bridges index the rows that they
//     write.
//
// To measure the lists and the console with 10,000 accounts:
//
//	go test ./bridge -run '^$' -bench LargeFleet
package core
