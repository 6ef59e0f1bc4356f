// Package revert runs rollbacks, which revert the objects of a rollout. Package rollback decides what happens to each
// object. Kubernetes' own undo is not enough, because it reverts only pod templates.
//
// A rollback (rollbackRun.execute) has these steps:
//
//	load.go     Load the previous states, and add their objects to the write set.
//	order.go    Find what other rollouts and later stages need.
//	member.go   Dry-run each member, revert what existed, await its health, and then remove what the rollout created.
//	object.go   For each object, read it, decide, check what depends on it, and write.
//	finish.go   Revert the desired state if every member was rolled back, or else leave it outdated.
//
// It follows these rules:
//   - A rollback has its own journal row and needs only the database, so any bridge can resume it without Clouddriver.
//   - It ends without an unavailable member, and resumes there later unless it is aborted or obsolete (waiting.go).
//   - It dry-runs a whole member before the first write, and changes nothing there if an essential object must stay.
//   - It never stops a rollout, and never changes an object that another rollout is changing or has deployed since.
//   - It takes no version out of service that a later stage of the pipeline may depend on.
//   - It neither starts automatically nor keeps waiting if the database was restored in the meantime.
//   - Its deletes never propagate, because any object can gain an owner at any time. Each dependent is deleted with its
//     own preconditions.
package revert
