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
//   - Names are compared exactly, although the collation of Clouddriver's tables is case-insensitive on MySQL.
//   - Times come from the database's clock, and are stored as Unix milliseconds in bigint columns.
//   - On PostgreSQL, a session has no state between transactions, so a connection pooler can replace it.
//   - Each frequent statement is named and declares the index that it uses.
//
// The store runs no background goroutines. Callers classify errors with IsConflict, IsLockTimeout, IsInvalidData,
// IsNoTable and IsUnavailable.
package store
