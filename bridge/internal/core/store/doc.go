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
package store
