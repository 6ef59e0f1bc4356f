// Package deploy runs rollouts. It connects the state machine of package rollout to the members and the journal.
//
// A Deployer builds a request from a Clouddriver operation, a single command or a sync. A coordinator selects the
// members or resumes a stored rollout, and an actionDriver passes each action of the machine to one type: preflight,
// saver, applier, check.Checker or verifier. To follow a Deploy stage, read request_operation.go, coordinator.go and
// drive.go, and then preflight.go, save.go, apply.go and finish.go.
//
// In addition to the invariants of package rollout, these hold:
//   - Except in an undo, a wave with a selector is left out only if its members have nothing to change or no wave
//     follows.
//   - A rollout changes no member and stops no other rollout until it has passed the checks of admission.go, and no dry
//     run has rejected it. A rejection that an earlier step may resolve is inconclusive, and left to the waves.
//   - A relative target (dynamic_target.go, undo.go) is resolved before the first change, and stored in the journal.
//   - Of two rollouts that change the same object in the same member, the older one ends before the newer one starts.
//   - Each step changes a member at most once. The ID of a step follows from the rollout and the member, so the agent's
//     ledger has the result of a step that is sent again. If it does not, the step is repeated only if it is idempotent
//     or the live object shows that it did not happen. Otherwise the member fails with an unknown result.
//   - The steps of a member run in order and end at the first failure, except for plan.Plan.IndependentSteps.
//   - A member that fails or is skipped in one stage is excluded from the later stages of the same pipeline execution.
//   - A stage does not start after the rollback of an earlier stage of its pipeline.
//   - A diff never fails a rollout. The journal and the task log have only the values that viewers may see.
//   - An Apply waits for capacity before it checks the rollout's lease.
//
// # Relative targets
//
// Targets such as "largest" and "previous" depend on a member's state, which the rollout itself changes, and canaries
// give members different pasts. The bridge therefore resolves each target once, and rejects a target that has no single
// safe meaning.
//   - Package dynamictarget resolves a dynamic target before the plugin plans, because the name is an input of
//     Clouddriver's operation. It uses the members' versions, and the selection of an unfinished run (history.Rerun).
//   - For an undo, history.TemplateHistory replaces Clouddriver's plans. It uses the fingerprints in the journal,
//     because a cluster's revisions cannot show which release failed.
//
// A rerun sends the same command to the same object again, instead of skipping finished members. That changes nothing
// in those members, and still checks their health.
package deploy
