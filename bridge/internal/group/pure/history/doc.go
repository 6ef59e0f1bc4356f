// Package history answers questions about the past for rollbacks, syncs, retries, undos and soaks.
//
// An Event is a rollout with its rollback, or an operation through a member's own account.
//   - Event.Change is the only definition of what an event did to one object in one member.
//   - A change is in effect if it may have been written, and was not rolled back. It has succeeded only if it is
//     certainly in effect, its event has succeeded, and its member has not failed.
//   - The delete of a Namespace or a CRD is also a delete of each object in it (Object.Containers).
//   - A scale or a restart keeps the version that runs, so it replaces no deploy (Action.Replaces).
//   - A sync copies the desired state, and is no release of its own.
//   - Decisions use actions and object keys, never display text. All times come from the database's clock.
//
// Each question has its own type:
//
//	LaterChanges      What has happened since a rollout, and must its rollback keep?
//	EarlierFailures   Does a rollback return a member to the change of another failed rollout?
//	Release           Which changes of a member wrote the desired state, and which did not?
//	Timeline          Is a JSON patch or a restart a retry?
//	TemplateHistory   What is the previous release, and which members must an undo return to it?
//	Rerun             Does a stage with a dynamic target finish an earlier rollout?
//	Proof             Has the current revision of a workload passed its checks?
//
// # Undos
//
// TemplateHistory lists a workload's releases from the journal. A template that every member runs without a recorded
// rollout, such as a hotfix or an expired deploy, is an outside release. The journal cannot show what precedes an
// outside release, so the revisions on which the members agree decide there. Kubernetes reuses the object of a revision
// that it returns to, so creation times show which revisions were rolled back.
//
// After an automatic rollback, an undo by someone on call means the release that still runs, and an undo by a triggered
// pipeline means the failed one. The bridge cannot tell them apart, because Orca sends only the caller's own execution
// ID. Succeeding would leave a bad release in the first case, and going back would withdraw a good release in the
// second. The undo therefore fails, except in the execution that had the failure. An undo that has stopped the release
// itself also succeeds. The stop reason of that release names the undo, so this holds after Clouddriver has planned the
// undo again.
package history
