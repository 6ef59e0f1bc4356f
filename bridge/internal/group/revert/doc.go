// Package revert runs rollbacks. Package rollback decides what happens to each object.
//
// A rollback loads the previous states, excludes what other rollouts and later stages need, and then reverts each
// member and awaits its health. Kubernetes' own undo is not enough, because it reverts only pod templates.
//   - A rollback has its own journal row and needs only the database, so any bridge can resume it without Clouddriver.
//   - It ends without an unavailable member, and resumes there later unless it is aborted or obsolete.
//   - It dry-runs a whole member before the first write, and changes nothing there if an essential object must stay.
//   - It never stops a rollout, and never changes an object that another rollout is changing or has deployed since.
//   - It takes no version out of service that a later stage of the pipeline may depend on.
//   - Its deletes never propagate, because any object can gain an owner at any time. Each dependent is deleted with its
//     own preconditions.
package revert
