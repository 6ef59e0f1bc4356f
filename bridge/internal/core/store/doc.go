// Package store is the bridge's database layer. It contains every SQL statement of the bridge.
//
// Clouddriver's database has two kinds of tables. The fairlead_* tables belong to Fairlead and are created by
// migrations. They hold accounts, fences, encrypted secrets, enrollment tokens, bridges, sessions and the operation
// history. The cats_v1_* tables are Clouddriver's cache. The store writes them as Clouddriver would, and creates
// missing ones from Clouddriver's templates.
//
// The database is MySQL, MariaDB or PostgreSQL. dialect.go explains how they share the statements.
//
// Invariants:
//   - A cache write commits only for accounts whose fence still has the writer's epoch. The shared lock on the fence is
//     held until the commit, so an attach waits for writes in progress and blocks later ones.
//   - A write to rows that bridges keep in memory logs their keys in the same transaction (change_write.go).
//   - A write that nothing would repeat or repair is a decision, whose loss counts as a restore (decision.go).
//   - A generated ID exceeds every committed one, even if its sequence has fallen behind (postgres_sequence.go).
//   - Names are compared exactly, although the collation of Clouddriver's tables is case-insensitive on MySQL.
//   - Times come from the database's clock, and are stored as Unix milliseconds in bigint columns.
//   - On PostgreSQL, a session has no state between transactions, so a connection pooler can replace it.
//   - Each frequent statement is named and declares the index that it uses.
//
// The store runs no background goroutines. Callers classify errors with IsConflict, IsLockTimeout, IsInvalidData,
// IsNoTable and IsUnavailable.
//
// To avoid deadlocks with Clouddriver's deletions, rows are written in primary key order under MySQL's collation
// (collation.go).
//
// # PostgreSQL
//
// One test runs every method on each server, and another compares the two schemas. cats.Dialect has Clouddriver's names
// and limits, and reaches agents in the cache policy. PostgreSQL differs in these ways:
//   - Clouddriver's deletions lock rows in physical order. A write therefore locks application rows without waiting,
//     and starts over if one is taken.
//   - Timeouts and the migration lock belong to a transaction, and nothing is prepared.
//   - Only its owner can use a new table, so each cache table gets the privileges of its template, and Clouddriver's
//     user can write to it.
//   - LIKE cannot use Clouddriver's indexes under a language's collation, so queries for an account also select a
//     range.
//   - Transactions compress bodies with LZ4, unless the server lacks it or default_toast_compression is set.
//   - A NUL byte in text is replaced in Fairlead's own tables. In a cache row, it rejects that row.
//
// # The change log
//
// Every bridge keeps the fleet's accounts, sessions, fences and tokens in memory. With 10,000 agents, some agent
// reconnects between any two polls, so a checksum of a table always differs. Bridges therefore read which keys have
// changed, and reload only those rows. A transaction adds one entry to fairlead_change:
//
//	{"account": ["prod-eu"], "session": ["3f9a01c2b7de", "a41c77e0d913"]}
//
// An entry has keys and no values, so neither the order of entries nor a repeated entry matters. Entries are
// deleted after ten minutes. The newest expired entry stays, because readers start from it after a period without
// bridges.
//
// Each reader has its own cursor, and calls Store.ApplyChanges every one to three seconds. It gets either keys or
// everything, and handles both with the same code. Readers share no query: an earlier result would delay a change, and
// a stalled reader would block revocations. A reader decodes only the entries of its kind. Its cursor advances only if
// it has applied the changes, so a failed poll loses none.
//
// The database assigns an ID before the commit, so entry 8 can appear before entry 7, or entry 7 may never appear. A
// reader applies 8 immediately, but continues to read from 6 until 7 appears or 8 is a minute old. A shared counter
// would order the commits, but one frozen bridge could then block every attach and revocation. If IDs increase in
// steps, as with Galera, every poll reads the last minute of entries. It still applies each entry once.
//
// Readers never look below their cursor, so each insert on PostgreSQL also returns the table's highest ID. If its own
// ID is not higher, the bridge advances the sequence and retries the transaction. A periodic check would miss the
// revocations between two runs. The audit log and the waves of account moves use the same insert.
//
// # An incomplete change log
//
// If the log may be incomplete, a reader reloads everything once. For a while, each poll then also computes the table's
// checksum, and reloads everything if it differs. Changes arrive as fast as usual, but the cost is proportional to the
// fleet. The checksums last:
//   - 30 minutes after an entry that was read is gone, because of a restore or of pruning during an outage. A dump
//     replaces one table at a time, and a random nonce reveals a reused ID.
//   - 30 minutes after package continuity has detected a restore or a failover, which may have lost no such entry.
//   - While the log is missing or unreadable.
//
// A reader also reloads everything after a start or ten seconds without a poll. Finally, it compares everything every
// five minutes. That finds manual edits, and commits that took more than a minute. Of the commands, only
// "fairlead uninstall" changes these tables directly, and it uses the same store.
//
// # Migrations
//
// A migration waits only briefly for a table's lock, and is retried until it succeeds. A backup therefore delays a new
// bridge, but not Clouddriver. No migration alters or drops a cats_* table.
//
// Only migrations know an old format (convert*.go). A bridge before versions.Oldest would write such a format again, so
// Migrate fails while one has a heartbeat. A migration writes only what that release can read, which allows a rollback.
package store
