package syncer

import (
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/planset"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file turns the items of one member into operations.

// planMember returns the plan for the items of one member. A member that was not checked completely is not changed.
func (p *planner) planMember(ctx context.Context, items []*item, id string) (planset.MemberPlan, error) {
	var commands []*linkv1.Operation
	for _, it := range items {
		if it.failsMember() {
			problem := rollout.Problemf(it.problem.ReasonCode, "%s: %s", formatKey(it.Object.Key), it.problem.Reason)
			return planset.MemberPlan{Problem: problem}, nil
		}
		if it.hasProblem() {
			continue
		}
		more, err := p.commands(ctx, it)
		if err != nil {
			return planset.MemberPlan{}, err
		}
		commands = append(commands, more...)
	}

	jobs, err := p.verificationCommands(ctx, items)
	if err != nil {
		return planset.MemberPlan{Problem: rollout.Problemf(reasoncode.SubstitutionFailed, "%s", err)}, nil
	}
	steps, err := plan.New(append(commands, jobs...), id, member.CallerOf(ctx))
	return planset.MemberPlan{Plan: steps}, err
}

// failsMember reports whether the item keeps the sync out of its whole member, because it could not be compared.
func (it *item) failsMember() bool {
	if !it.hasProblem() || it.Action != diff.Unknown {
		return false
	}
	return it.problem.ReasonCode != reasoncode.OutOfScope && !it.isRejected
}

// commands returns the operations that deploy the object, with the Spinnaker strategy of its original deploy.
func (p *planner) commands(ctx context.Context, it *item) (commands []*linkv1.Operation, err error) {
	op := it.Step.Op
	if it.Manifest != nil {
		op, err = plan.WithManifest(op, it.Manifest)
		if err != nil {
			return nil, err
		}
	}
	if op.GetApply().GetServerSide() && p.replacesOtherManager(it) {
		op = proto.CloneOf(op)
		op.GetApply().ForceConflicts = true
	}

	ref := it.Step.Ref
	if kube.HasStrategy(it.Step.Manifest, "recreate") && it.Action == diff.Updated {
		commands = append(commands, &linkv1.Operation{Operation: &linkv1.Operation_Delete{Delete: &linkv1.Delete{
			Kind: ref.Kind, Namespace: ref.Namespace, Name: ref.Name, IgnoreNotFound: true, Wait: true,
			GracePeriodSeconds: -1,
		}}})
	}
	commands = append(commands, op)

	patch, err := p.Comparer.DesiredState.LastAppliedPatch(ctx, p.spec, it.Object.Object, it.account)
	if patch != nil {
		commands = append(commands, patch)
	}
	if it.Replicas != nil {
		commands = append(commands, &linkv1.Operation{Operation: &linkv1.Operation_Scale{Scale: &linkv1.Scale{
			Kind: ref.Kind, Namespace: ref.Namespace, Name: ref.Name, Replicas: *it.Replicas,
		}}})
	}
	return commands, err
}

// replacesOtherManager reports whether the sync may write fields that belong to the manager of an edit or a scale.
func (p *planner) replacesOtherManager(it *item) bool {
	if it.Action != diff.Updated {
		return false
	}
	return p.overwrite || slices.ContainsFunc(it.Writes, func(w diff.Write) bool { return w.IsEdit })
}
