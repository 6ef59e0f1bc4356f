// Package cacherepair repairs the cache after it has lost rows, or the database has lost writes. Each affected account
// is attached again. The store does not resume an account that needs a repair, so agents of every release compare all
// row groups. Operations do not depend on an attach, and continue.
//
// Invariants:
//   - The account's fence records that a repair is needed, so the repair survives reconnects and restarts.
//   - A repair ends only after every row group that can be compared matches the cluster.
//   - At most maxActiveRepairs repairs start in each repairSlotTimeout, unless earlier ones have ended.
//
// A comparison that finds fewer rows than were stored is a loss, whoever started it. These cases need no repair:
//   - Application rows, which Clouddriver evicts routinely.
//   - Rejected rows, and rows that move after a change of customResources.
//   - The first two minutes after a built-in account has moved to an agent, because its last poll can still delete
//     rows.
//
// Many losses cause a wider repair (losses.go). The repair of the whole fleet marks all fences, which includes those of
// other bridges and of disconnected accounts. The new epoch of a repair also makes the plugin's fast reads check every
// model that they have kept.
package cacherepair
