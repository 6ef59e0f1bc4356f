// Package rollout decides how one change moves through the members of a group. It is a pure state machine: it has no
// clock, network, goroutine or lock. The caller passes the time and reports events, and [Machine.Next] returns the
// actions to run.
//
// A rollout first dry-runs the change in every member. It then applies the change wave by wave:
//
//	pending ─▶ applying ─▶ progressing ─▶ healthy
//	   │          ├──▶ applied (health is not checked)
//	   ▼          ▼            ▼
//	skipped     failed       failed
//
// Invariants:
//   - If any member rejects the dry run, no member is changed.
//   - A wave starts only after every earlier member has failed or been checked again and found healthy, and only while
//     the failures are within the limit. The check is repeated for a member that gets its change much later.
//   - The journal has a member as applying before the member is changed. A machine that resumes from the journal
//     therefore knows every member that may have the change, and marks its Apply actions as resumed.
//   - No member is changed without a recent journal write that found no stop request and no older rollout of the same
//     objects. A newer rollout can therefore proceed once this one has ended or has been silent for [SilenceTimeout].
//     A resumed rollout does not end while a change of its previous owner may still reach a member.
//   - If Orca has polled the rollout's task, no member is changed without a recent poll. Orca does not announce a
//     cancellation or a timeout, and its silence may also be a restart, so the rollout pauses instead of failing.
//   - The rollout succeeds only if at least one member succeeded and the failures are within the limit.
//
// TestSimulation_KeepsInvariants checks these invariants under random faults, and "make simulate" runs it for longer.
package rollout
