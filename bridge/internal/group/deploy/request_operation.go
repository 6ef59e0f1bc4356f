package deploy

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/operations"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/annotations"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/kubectl"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/planset"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/bridge/internal/group/supervise"
	"github.com/fairlead/fairlead/internal/english"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/truncate"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file rolls out whole Clouddriver operations, using the plans that the plugin sends.

// Rollout runs an operation from the plugin. It returns an error only for a temporary failure, which the plugin
// retries. A permanent failure is sent as the result.
func (d *Deployer) Rollout(ctx context.Context, m *clouddriverv1.RolloutRequest,
	send func(*clouddriverv1.RolloutResponse)) error {
	if history.ActionOf(history.VerbOf(m.GetOperation())) == history.Cleanup {
		send = rewordForCleanup(send)
	}
	fail := func(format string, args ...any) error {
		message := "group " + m.GetAccount() + ": " + fmt.Sprintf(format, args...)
		send(resultFrame(&clouddriverv1.RolloutResponse_Result{Error: message}))
		return nil
	}
	req := rolloutRequest{
		id: m.GetId(), verb: history.VerbOf(m.GetOperation()), taskID: m.GetTask(), commandID: []byte(m.GetId()),
		requestedAt: time.Now().Add(-time.Duration(m.GetAgeMs()) * time.Millisecond),
		plannedWave: int(m.GetPlannedWave()), resumable: true,
		hasStageTimeout: m.GetStableManifestTimeoutMinutes() != "",
		onRecorded:      func() { send(&clouddriverv1.RolloutResponse{Recorded: true}) },
		onProgress:      func(line string) { send(&clouddriverv1.RolloutResponse{Log: line}) },
	}
	if query := supervise.NewStageQuery(req.id, m.GetExecution(), m.GetUser()); query != nil {
		req.onStageQuery = func() { send(&clouddriverv1.RolloutResponse{StageQuery: query}) }
		req.onFinishing = func() { send(&clouddriverv1.RolloutResponse{Finishing: true}) }
	}
	if !d.Directory.Accounts.IsComplete() {
		// Make the plugin retry until the accounts are loaded. The bridge loads groups before accounts, so a missing
		// group is certainly deleted only after that point.
		return errors.New("the bridge has not loaded all groups and accounts yet")
	}
	spec, members, err := d.Directory.Resolve(m.GetAccount())
	if err != nil {
		return err
	}
	existing, err := d.Journal.FindRecord(ctx, req.id)
	switch req.Set = planset.New(spec, nil); {
	case err != nil:
		return err
	case spec == nil:
		return fail(`the group no longer exists or is hidden; see "fairlead group list"`)
	case existing == nil && m.GetRecorded():
		return fail("the operation was interrupted: %s", journal.ErrNotRecorded)
	}
	if req.Spec, err = withStageTimeout(spec, m.GetStableManifestTimeoutMinutes()); err != nil {
		return fail("%s; %s", err, rollout.NoChangeNote)
	}
	if err := d.authorizeRollout(ctx, members, existing); errors.Is(err, registry.ErrRolesUnknown) {
		return err
	} else if err != nil {
		return fail("%s; %s", err, rollout.NoChangeNote)
	}
	// An undo excludes no members, because it must also roll back the members that failed.
	if !req.isUndo() {
		if req.earlierStages, err = d.Journal.LoadPipelineState(ctx, spec.Name, req.id); err != nil {
			return err
		}
	}
	if err := req.setPlans(ctx, m, members, existing); err != nil {
		return fail("%s; %s", err, rollout.NoChangeNote)
	}
	if m.GetDynamicTarget() != nil && len(m.GetPlans()) == 0 && existing == nil {
		stage, err := parseDynamicTarget(req.action(), m.GetDynamicTarget())
		if err != nil {
			return fail("%s; %s", err, rollout.NoChangeNote)
		}
		planRequest, err := d.resolveDynamicTarget(ctx, &req, stage, members)
		if err != nil {
			return err
		}
		if len(req.Members) > 0 { // Otherwise, the rollout reports that the group has no members.
			send(&clouddriverv1.RolloutResponse{End: &clouddriverv1.RolloutResponse_Plan{Plan: planRequest}})
			return nil
		}
	}
	if err := req.Substitute(ctx, d.Directory, existing); err != nil {
		return fail("%s; %s", err, rollout.NoChangeNote)
	}
	if existing == nil {
		if err := d.checkDefaultNamespaces(ctx, &req, m); err != nil {
			return fail("%s; %s", err, rollout.NoChangeNote)
		}
	}
	unplanned := slices.DeleteFunc(slices.Clone(req.Members), func(name string) bool {
		_, planned := req.Plans[name]
		return planned
	})
	res := executionResult{replanRequest: &rollout.Replan{Wave: 1, Members: unplanned}}
	if spec.Substitute && req.action() == history.Deploy && req.NewMemberPlan == nil {
		res.replanRequest.Members = append(unplanned, spec.Name) // The group's name stands for a new member.
	}
	if existing != nil || len(unplanned) == 0 {
		if res, err = d.newCoordinator(ctx, req).run(ctx, existing); err != nil {
			return err
		}
	}
	res.warnings = slices.Concat(req.SubstitutionWarnings(), req.AnnotationWarnings(), res.warnings)
	if req.action() == history.RunJob && res.errorMessage != "" {
		res.failsJobStatus = d.Supervisor.FailJobStatus(ctx, req.id)
	}
	req.respond(res, send)
	return nil
}

// setPlans parses the commands and plans in the plugin's request, and stores a plan for each member.
func (r *rolloutRequest) setPlans(ctx context.Context, m *clouddriverv1.RolloutRequest, members []string,
	existing *journal.Record) error {
	if err := r.setSelection(m.GetDynamicTarget().GetResolution()); err != nil {
		return err
	}
	commands := make([]*linkv1.Operation, len(m.GetCommands()))
	for i, command := range m.GetCommands() {
		op, mutation, err := kubectl.Parse(command.GetArguments(), command.GetStdin())
		switch {
		case err != nil && r.action() == history.Deploy && slices.Contains(command.GetArguments(), "delete"):
			// Ignore the parse error, as Clouddriver does. Clouddriver deletes an object before it recreates the
			// object, and that delete command is invalid if the stage has a label selector.
		case err != nil:
			return err
		case !mutation:
			return errors.New("invalid rollout plan: it contains a read-only command")
		}
		commands[i] = op
	}
	if existing == nil { // A resumed rollout may already have changed members.
		if err := annotations.ValidateOperations(commands...); err != nil {
			return err
		}
	}
	r.Members = journal.WithoutExcluded(members, r.earlierStages.ExcludedMembers)
	parsed := map[string]*plan.Plan{}
	for _, p := range m.GetPlans() {
		if p.GetError() != "" {
			code := reasoncode.PlanningFailed
			if p.GetDisconnected() {
				code = reasoncode.Disconnected
			}
			// The error needs no redaction. Planning only reads, so its errors do not quote manifests.
			r.Plans[p.GetMember()] = planset.MemberPlan{
				Problem: rollout.Problemf(code, "%s", truncate.Message(p.GetError(), member.MaxReasonLength)),
			}
			continue
		}
		key := fmt.Sprint(p.GetCommands())
		if parsed[key] == nil {
			selected, err := selectCommands(commands, p.GetCommands())
			if err == nil {
				parsed[key], err = plan.New(selected, r.id, member.CallerOf(ctx))
			}
			if err != nil {
				return err
			}
		}
		switch p.GetMember() {
		case "":
			r.SetSharedPlan(parsed[key], existing)
		case r.Spec.Name:
			r.NewMemberPlan = parsed[key]
		default:
			r.Plans[p.GetMember()], r.ReplanEachWave = planset.MemberPlan{Plan: parsed[key]}, true
		}
	}
	if r.action() != history.Deploy && r.HasVerification() {
		return errors.New("annotation fairlead.io/verify works only in a Deploy (Manifest) stage; " +
			"move the Job to that stage, or remove the annotation")
	}
	if r.setTarget(ctx); r.action() != history.Disable || r.target == "" {
		return nil
	}
	// Orca's strategies disable every old ReplicaSet of any member, so the other members have nothing to change.
	for _, p := range m.GetPlans() {
		if p.GetTargetNotFound() {
			r.Plans[p.GetMember()] = planset.MemberPlan{Plan: &plan.Plan{}}
		}
	}
	return nil
}

func selectCommands(commands []*linkv1.Operation, indexes []uint32) (picked []*linkv1.Operation, err error) {
	for _, i := range indexes {
		if int(i) >= len(commands) {
			return nil, fmt.Errorf("invalid rollout plan: command %d is out of range (the request has %d commands)", i, len(commands))
		}
		picked = append(picked, commands[i])
	}
	return picked, nil
}

// setTarget sets r.target, the rollout's display name for the changed objects, from the first plan that has steps. The
// target stays empty if there is no such plan.
func (r *rolloutRequest) setTarget(ctx context.Context) {
	i := slices.IndexFunc(r.Members, func(name string) bool {
		return !r.Plans[name].PlanningFailed() && !r.Plans[name].IsEmpty()
	})
	if i >= 0 {
		r.target, r.targetKey = describePlan(ctx, r.Plans[r.Members[i]].Plan)
	}
}

// describePlan names the first workload of a plan, or else its first object, and counts the other objects.
func describePlan(ctx context.Context, p *plan.Plan) (target, key string) {
	steps := slices.DeleteFunc(slices.Clone(p.Steps), func(s plan.Step) bool {
		return s.IsTrafficPatch || s.IsRecreate && s.Manifest == nil
	})
	if len(steps) == 0 {
		steps = p.Verifications
	}
	main := max(0, slices.IndexFunc(steps, func(s plan.Step) bool { return s.Ref.IsWorkload() }))
	_, _, target = operations.VerbAndTarget(ctx, steps[main].Op)
	ref := steps[main].Ref
	if step := steps[main]; plan.IsVerification(step.Manifest) { // A rerun must have the same target.
		ref = step.VerificationRef()
		target = strings.Replace(target, step.Ref.Name, ref.Name, 1)
	}
	return english.AndMore(target, len(steps)-1), ref.Key()
}
