package deploy

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/operations"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/planset"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/backoff"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file builds a rolloutRequest from a single kubectl command.

// RunCommand rolls out a single command to a group. With a resume token, it resumes that command's rollout
// instead.
func (d *Deployer) RunCommand(ctx context.Context, r *groupspec.Spec, members []string, op *linkv1.Operation,
	opts call.Options, output io.Writer) (*linkv1.Outcome, error) {
	resumption := opts.Resumption
	req := rolloutRequest{
		id: rand.Text(), Set: planset.New(r, nil), requestedAt: time.Now(), commandID: CommandHash(op),
		// Skip the last wave's health check for Clouddriver. Orca checks that wave itself, with a longer timeout than
		// Clouddriver allows for a command.
		resumable: resumption.SendToken != nil, skipLastWaveHealthCheck: resumption.SendToken != nil,
	}
	req.HasExplicitNames = !req.resumable // Only Clouddriver resumes a command.
	_, req.verb, req.target = operations.VerbAndTarget(ctx, op)
	var existing *journal.Record
	var err error
	if resumption.Token != "" {
		if existing, err = d.findRolloutToResume(ctx, req, resumption.Token); err != nil {
			return member.FailedOutcome(fmt.Sprintf("group %s: the command was interrupted: %s", r.Name, err)), nil
		}
		req.id = resumption.Token
	}
	if err := d.authorizeRollout(ctx, members, existing); err != nil {
		return member.GroupFailure(r, err), nil
	}
	if resumption.SendToken != nil {
		req.onRecorded = func() { resumption.SendToken(req.id) }
	} else if opts.OnRolloutStarted != nil {
		req.onRecorded = func() { opts.OnRolloutStarted(req.id) }
	}
	p, err := plan.New([]*linkv1.Operation{op}, req.id, member.CallerOf(ctx))
	if err != nil {
		return member.FailedOutcome(fmt.Sprintf("group %s: %s; this command was not started", r.Name, err)), nil
	}
	if !p.IsEmpty() {
		var target string
		if target, req.targetKey = describePlan(ctx, p); len(p.Steps) > 1 {
			req.target = target
		}
	}
	if op.GetRolloutUndo() == nil && (existing == nil || existing.IsUnfinished()) {
		switch req.earlierStages, err = d.Journal.LoadPipelineState(ctx, r.Name, req.id); {
		case err != nil && existing == nil:
			return nil, call.NotStarted(fmt.Errorf("group %s: %w; this command was not started", r.Name, err))
		case err != nil:
			return nil, fmt.Errorf("group %s: the command was interrupted: %w", r.Name, err)
		}
	}
	req.Members = journal.WithoutExcluded(members, req.earlierStages.ExcludedMembers)
	req.SetSharedPlan(p, existing)
	// Clouddriver has read the source capacity and a Service's selector from one member, which may have its own values.
	if r.Substitute && req.resumable && existing == nil && slices.ContainsFunc(p.Steps, copiesLiveFields) {
		err = errors.New("with substitution, traffic management and use-source-capacity need the plugin's " +
			"rollout feature; run \"fairlead doctor\"")
	} else if req.resumable && req.HasVerification() {
		// Clouddriver sends each manifest separately, so the Job could not stop the rollout of the others.
		err = errors.New(`annotation fairlead.io/verify needs the plugin's rollout feature; run "fairlead doctor"`)
	} else {
		err = req.Substitute(ctx, d.Directory, existing)
	}
	if err != nil {
		return member.FailedOutcome(fmt.Sprintf("group %s: %s; this command was not started", r.Name, err)), nil
	}
	warnings := req.SubstitutionWarnings()
	e := d.newCoordinator(ctx, req)
	res, err := e.run(ctx, existing)
	changed := slices.ContainsFunc(res.state.Members, func(m rollout.Member) bool { return m.Changed })
	switch {
	case err != nil && existing == nil && !e.saver.inJournal:
		return nil, call.NotStarted(fmt.Errorf("group %s: %w; this command was not started", r.Name, err))
	case err != nil:
		return nil, fmt.Errorf("group %s: %w", r.Name, err)
	case res.errorMessage != "" && !changed && (e.tracker.anyMemberDisconnected.Load() || e.saveFailed):
		return nil, call.NotStarted(errors.New(res.errorMessage))
	case res.errorMessage != "" && changed && op.GetDelete().GetIgnoreNotFound():
		// Return call.NotStarted, because only that error fails the stage. This command may be the delete that
		// precedes the recreation of a Job. Clouddriver ignores an ordinary failure of such a delete, and the following
		// apply would succeed without running the Job again. The delete is safe to retry.
		return nil, call.NotStarted(errors.New(res.errorMessage))
	case res.errorMessage != "":
		outcome := member.FailedOutcome(res.errorMessage)
		outcome.Warnings = warnings
		return outcome, nil
	}
	if res.outputs != nil && !req.Plans[res.outputs.Member].PlanningFailed() {
		p = req.Plans[res.outputs.Member].Plan // A manifest that stands in for a missing output must have values.
	}
	outcome, printed := res.outputs.ForCommand(p, 0)
	outcome.Warnings = slices.Concat(outcome.Warnings, warnings, res.warnings)
	_, _ = output.Write(printed) // A write error means that the caller has disconnected.
	return outcome, nil
}

// copiesLiveFields reports whether Clouddriver has copied fields of live objects into a step's manifest.
func copiesLiveFields(step plan.Step) bool {
	return plan.UsesSourceCapacity(step) || len(diff.TrafficServices(step.Manifest)) > 0
}

// findRolloutToResume returns the rollout with the given ID if it belongs to the same group and command. It retries
// database errors until ctx is done, because the database may have restarted together with the bridge.
func (d *Deployer) findRolloutToResume(ctx context.Context, req rolloutRequest, id string) (*journal.Record, error) {
	for {
		r, err := d.Journal.FindRecord(ctx, id)
		switch {
		case err != nil && backoff.Sleep(ctx, member.RetryInterval) == nil:
			continue
		case err != nil:
			return nil, err
		case r != nil && r.Row.Group == req.Spec.Name && d.Journal.HasCommand(r.Row, req.commandID):
			return r, nil
		}
		return nil, journal.ErrNotRecorded
	}
}

// CommandHash identifies a command regardless of its caller.
func CommandHash(op *linkv1.Operation) []byte {
	anonymous := proto.CloneOf(op)
	anonymous.Caller = nil
	// A parsed command can always be marshaled.
	content, _ := proto.MarshalOptions{Deterministic: true}.Marshal(anonymous)
	sum := sha256.Sum256(content)
	return sum[:]
}
