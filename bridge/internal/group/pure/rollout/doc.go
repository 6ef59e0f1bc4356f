// Package rollout decides how one change moves through the members of a group. It is a pure state machine: it has no
// clock, network, goroutine or lock. The caller passes the time and reports events, and [Machine.Next] returns the
// actions to run.
//
// The journal is the database table that stores the state of each rollout. The owner of a rollout is the bridge that
// currently runs it. Another bridge can resume the rollout from the journal, and then becomes the owner.
//
// A rollout first dry-runs the change in every member. It then applies the change wave by wave:
//
//	pending ─▶ applying ─▶ progressing ─▶ healthy ─▶ soaking ─▶ verifying ─▶ healthy
//	   │          ├──▶ applied (health is not checked)  │           │
//	   ▼          ▼            ▼                        ▼           ▼
//	skipped     failed       failed                   failed      failed
//
// Invariants:
//   - If any member rejects the dry run, no member is changed.
//   - A wave starts only after every earlier member has either failed or passed a repeated health check, and only while
//     the failures are within the limit. The health checks are repeated again if a member is changed long after its
//     wave started.
//   - No member of the canary may fail, whatever the limit is and however late it fails. The canary is the first wave,
//     and every further wave up to the first that runs the new revision. It never includes the last wave.
//   - If no member of the canary had replicas for its whole wave, the canary extends to the next wave.
//   - A member can also be skipped just before its change. The rollout stops if that leaves it without its canary.
//   - A wave with a soak time ends only after each of its members has failed or was seen healthy for that long. Time in
//     which a member's health is unknown does not count, and a completed soak is not repeated.
//   - A deadline stops the rollout. It never shortens a health check or a soak.
//   - If the plans have verification Jobs, a wave ends only after each of its members has failed or has passed them
//     after the soak. The journal records a member as verifying first, and a recorded Job is never created again.
//   - In a wave with a concurrency limit, at most that many members are applying or progressing. The others stay
//     pending, also in the journal.
//   - The waves and the [Policy] are stored when the dry run has passed, and do not follow edits of the group.
//   - The journal records a member as applying before the member is changed. A machine that resumes from the journal
//     can therefore identify every member that may have the change, and marks its Apply actions as resumed.
//   - No member is changed without a recent journal write that found no stop request and no older rollout of the same
//     objects. A newer rollout can therefore proceed once this rollout has ended or has written nothing for
//     [OwnerHeartbeatTimeout].
//   - A resumed rollout does not end while a change of its previous owner may still reach a member.
//   - If Orca has polled the rollout's task, no member is changed without a recent poll. Orca does not announce a
//     cancellation or a timeout; it just stops polling. It also stops polling during a restart, so the rollout pauses
//     instead of failing.
//   - The rollout succeeds only if at least one member succeeded and the failures are within the limit. Its last step
//     is to check the health of all those members again.
//
// TestSimulation_KeepsInvariants checks these invariants under random faults, and "make simulate" runs it for longer.
//
// Only pods that ran the change prove it, so the preflight makes the first wave with such pods the canary. If an
// autoscaler removes those pods later, the member is unproven instead of failed. Package scaling distinguishes that
// scale from a person's.
package rollout
