// Package cachecheck schedules a bridge's checks for damage that other programs do to the cache.
//
// A check reads an account's rows to some depth (queue.go). A pure planner queues the checks (planner.go), and the
// Scheduler runs the due ones on each tick, within a budget (budget.go). Three rules decide what a tick reads:
//   - Every account is due once in each period of each depth.
//   - The rest of the budget goes to the accounts in turn, and to one account for each row group (sample.go).
//   - Evidence of damage makes checks due earlier.
//
// Invariants:
//   - A check only starts comparisons, and only a comparison changes rows. A stale or lost check is therefore harmless.
//   - An account's name and the wall clock determine when it is due, so reconnects and restarts postpone nothing.
//   - The queues hold at most one entry for each account and depth.
//   - The Scheduler calls no other package while it holds its lock, so sessions can report evidence under theirs.
//
// See docs/design/cache-checks.md.
package cachecheck
