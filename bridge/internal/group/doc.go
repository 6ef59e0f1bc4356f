// Package group adds groups to Clouddriver's accounts. A group is one account that represents many members.
//
// A change of a group is a rollout. It has one plan for each member (package plan), and a state machine decides what
// happens when (package rollout). This package connects the machine to the members and to the journal. A rollout comes
// from one of three sources:
//   - Groups.Rollout gets a whole Clouddriver operation from the plugin;
//   - Groups.Run gets a single command from "fairlead kubectl" or from a plugin of release 0.2.0 or earlier;
//   - Groups.Sync builds plans from the group's desired state.
//
// To follow one change, read the files in this order:
//  1. request_operation.go, request_command.go or sync.go builds a request (request.go). It excludes the members that
//     failed or were skipped in earlier stages (pipeline.go). values.go then replaces the placeholders in each member's
//     plan (package substitution).
//  2. start.go selects the members, or resumes a stored rollout. An undo or a retry first consults history.go.
//  3. drive.go runs the state machine. The next four steps are its actions; steps 5 to 7 repeat for each wave.
//  4. dryrun.go validates the change in every member, and waves.go then divides the members into waves.
//     dryrun_diff.go reports what the change does in each member (package diff), and revision.go finds the new pod
//     templates.
//  5. save.go writes the journal, updates the desired state (desired.go) and orders overlapping rollouts (order.go).
//  6. apply.go changes a member. After a takeover, apply_resume.go completes the steps that were in flight.
//  7. check.go waits until the member is healthy. After the wave, soak.go and soak_pods.go check that it stays healthy.
//  8. finish.go reports the result, with the commands' output (output.go).
//  9. stage_wait.go reverses a success if Orca's own wait then fails the stage.
//
// A rollback undoes a rollout (package rollback). rollback_capture.go and rollback_desired.go store the previous state
// (rollback_store.go), and rollback_preflight.go checks that they can. rollback.go starts a rollback of the rollout
// that rollback_target.go selects. rollback_await.go waits for it, or rollback_background.go leaves it to the bridge.
// rollback_resume.go finds the rollbacks that have no owner. rollback_run.go runs a rollback in these steps, and
// rollback_journal.go records its progress:
//  1. rollback_load.go loads the previous states.
//  2. rollback_order.go and rollback_pipeline.go exclude what other rollouts and later stages need.
//  3. rollback_member.go restores each member, with rollback_dependents.go, rollback_write.go and rollback_health.go.
//  4. rollback_rerun.go reports the members that still have the change of an earlier failed rollout.
//
// All phases use execution.go (shared state), member.go (calls to one member) and record.go (the journal's format).
// Package groupspec defines a group's options, registry.go stores groups, and accounts.go presents them as accounts.
// capacity.go makes the operations of all groups wait for their turn. read_verified.go finds the members that a status
// read can skip. Reads start in read.go, read_health.go and planning.go. preview.go ("fairlead diff") and
// drift_check.go compare manifests with live objects without starting a rollout. They share comparison.go and
// comparison_list.go. drift_outdated.go explains why an object cannot be checked.
//
// In addition to the invariants of package rollout, these hold:
//   - A Spinnaker user reads or changes a member only if the member's current permissions allow it (authorization.go),
//     and no member gets a change that its current namespace and kind restrictions do not allow.
//   - Except in an undo, a wave with a selector is left out only if its members have nothing to change or no wave
//     follows.
//   - A member is healthy only while its objects still have the fingerprints that this rollout left.
//   - Of two rollouts that change the same object in the same member, the older one stops before the newer one starts.
//   - Each step changes a member at most once. The ID of a step follows from the rollout and the member, so the agent's
//     ledger has the result of a step that is sent again. If it does not, the step is repeated only if it is idempotent
//     or the live object shows that it did not happen. Otherwise the member fails with an unknown result.
//   - A member that fails or is skipped in one stage is excluded from the later stages of the same pipeline execution.
//   - An object's desired state is marked as outdated before the first member changes, and it is replaced only after
//     the rollout has succeeded. A new object is added as outdated, so a drift check reports it as not checked.
//   - A member never gets another member's values. A rollout keeps the values that it started with, and the desired
//     state has only templates (desired_template.go). Clouddriver compares versions by template (merge_template.go).
//   - The runner removes quoted objects and Secret values from the messages of a member (package redact).
//   - A field's manager alone never excuses drift, because a rollback and other clients use the manager of a deploy.
//     The only exception is an autoscaler's replicas (isAutoscaled).
//   - A diff never fails a rollout. The journal and the task log have only the values that viewers may see.
//   - With autoRollback, no member is changed before its previous state is stored. A resumed rollout keeps that state.
//   - A rollback never stops a rollout, and never changes an object that another rollout is changing or has deployed
//     since. It needs only the database, so any bridge can resume it.
//   - A stage does not start after the rollback of an earlier stage of its pipeline, and a rollback takes no version
//     out of service that a later stage may depend on.
//   - Each member is assessed with its own policy. A rollout never requests container log lines.
//   - A read includes the responses of all members, or names the members that are missing. A status read skips a member
//     only if the last rollout found it healthy and its cached copy confirms that.
//   - An operation waits for capacity instead of being rejected. An Apply waits before it checks the rollout's lease.
package group
