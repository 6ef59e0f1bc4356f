// Package cachecheck schedules a bridge's checks for damage that other programs do to the cache.
//
// A check reads an account's rows to some depth (queue.go). A pure planner queues the checks (planner.go), and the
// Scheduler runs the due ones on each tick, within a budget (budget.go). Three rules decide what a tick reads:
//   - Every account is due once in each period of each depth.
//   - The rest of the budget goes to the accounts in turn, and to one account for each row group (sample.go).
//   - Evidence of damage makes checks due earlier.
//
// Invariants:
//   - A check only starts comparisons. Only a comparison changes rows, because only it is ordered with the agent's
//     writes. A stale or lost check is therefore harmless.
//   - An account's name and the wall clock determine when it is due, so reconnects and restarts postpone nothing.
//   - The queues hold at most one entry for each account and depth.
//   - The Scheduler calls no other package while it holds its lock, so sessions can report evidence under theirs.
//
// # The schedule
//
// A tick runs every 10 seconds. Agents change bridges every 30 minutes, so a timer in a bridge would never reach an
// hour. Instead, a hash of the account's name selects one instant in each period. Restarts therefore cannot concentrate
// the checks, and a resumed attach needs no comparison.
//
// The bridge announces the period of the digests to the agent, and sends it the digests in one frame (see "Audits" in
// proto/link/PROTOCOL.md).
//
// # The budget
//
// Every fleet runs the same code, with the numbers that budgetFor returns. These are the default periods:
//
//	Depth                 Up to 50 accounts  More accounts
//	tables                not needed         5 minutes
//	applications          about 5 minutes    about 5 minutes
//	digests, polled rows  5 minutes          1 hour
//	bodies                30 seconds         23 hours
//
// If cache.checkInterval is set, it is the period of the digests, polled rows and bodies at any size. Bodies are read
// at the rate of cache.verifyRowsPerSecond.
//
// The step after 50 accounts is deliberate. A lost row is visible only to a read of its row group, so finding it in one
// tick costs a read of the whole fleet in each tick. A single budget would either slow down small fleets, or multiply
// the idle load of all larger ones.
//
// # Evidence
//
//   - If a row group differed, its account is due, and one tick later that row group is due in all accounts.
//   - If an account lost rows, each tick also reads 50 accounts for a minute.
//   - If an account lost application rows, only that account is due, because Clouddriver evicts applications routinely.
//   - If a row group lost its last row in the whole fleet, it is due in all accounts. So are the kinds whose rows move
//     after a change of an account's customResources.
//   - If polled rows were deleted, their period is 5 minutes for an hour. Within two minutes after an account has moved
//     to an agent, that account is also scanned every 30 seconds until those minutes end.
//
// Differences make at most 50 accounts due in one tick, and a row group is due in all accounts at most once in each
// check interval. Constant damage therefore has a bounded cost.
//
// # Lost and polled rows
//
// Samples are real rows, because a marker row survives a DELETE of one account, and a table is never empty under churn.
// Outside its period, a busy account compares only the row groups that have shrunk, because a
// comparison delays writes. Package cacherepair handles the losses that comparisons find. Only the agent knows what it
// has omitted and which changes are unacknowledged, so it reports those itself (agent/internal/session/cache_check.go).
//
// A full attach looks for polled rows in each row group, but a built-in account's last poll can end after that. With
// several cache threads, that poll overwrites none of the agent's rows, so no digest reveals it. The scan for polled
// rows seeks past each row group of the bridge's own accounts, or of all accounts on PostgreSQL. It avoids a plain
// SELECT DISTINCT, for which MariaDB can read the whole index.
//
// # Cost
//
// This command prints the figures below, and fails if they grow:
//
//	go test ./bridge/internal/core/session -run 'TestCacheCheck_(Finds|IdleCost)' -v
//
// It runs one real bridge in simulated time, with idle agents and a fake database that counts the statements of MySQL.
// Each account has 324 rows and links in seven row groups. The last two columns are the longest waits for a repair.
//
//	Accounts  Statements/hour  Rows read/hour  Lost row    Edited row
//	1         3,876            157,000         10 seconds  not measured
//	50        53,076           7,712,000       10 seconds  30 seconds
//	51        1,762            124,000         11 minutes  11 hours
//	100       1,796            129,000         23 minutes  not measured
//	2,000     3,092            771,000         1 hour      23 hours
package cachecheck
