package deploy

import (
	"context"
	"strconv"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/capture"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/planset"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// preflight runs the DryRun actions of a rollout.
type preflight struct {
	*planset.Set
	tracker          *tracker
	diff             rolloutDiff
	previous         *journal.PreviousStates
	newStateRecorder func(client member.Client, account string, isResumed bool) *capture.Recorder

	client    member.Client
	revisions *revisionFinder
	// earlierAttempts has an entry for each member that an earlier attempt of the same change has reached.
	earlierAttempts map[string]history.Attempt
	// isStrict is SyncRequest.HasStrictPreflight.
	isStrict     bool
	inconclusive inconclusiveSteps
}

// dryRun validates every step of a member's plan with a server-side dry run, and records the state of the member's
// objects and the member's diff.
func (pf *preflight) dryRun(ctx context.Context, account string) rollout.Result {
	detail := pf.tracker.memberDetail(account)
	changes := &memberDiff{client: pf.client, member: account, objects: map[string]*objectDiff{}}
	result := pf.dryRunPlan(ctx, account, detail, changes)
	if result.Code == rollout.Success {
		pf.revisions.recordNewRevisions(ctx, account, changes)
	}
	pf.tracker.recordWrites(account, detail)
	if result.Code == rollout.Success {
		result = pf.newStateRecorder(pf.client, account, false).CheckPreviousState(ctx, detail)
	}
	pf.diff.collect(func(c *diff.Collector) { changes.addTo(c, result, detail) })
	return result
}

func (pf *preflight) dryRunPlan(ctx context.Context, account string, detail *history.MemberDetail,
	changes *memberDiff) rollout.Result {
	p := pf.Plans[account]
	if p.PlanningFailed() {
		return pf.skipIfDisconnected(rollout.Result{Problem: p.Problem})
	}
	detail.PlanDigest = p.Digest
	responsesOf := member.RunTogether(ctx, pf.client, account, p.Steps,
		func(c member.Client, step plan.Step) (stepResponses, bool) {
			return pf.queryStep(ctx, c, account, step)
		})
	for i, step := range p.Steps {
		responses := responsesOf(i)
		if responses.object != nil && responses.object.OK() {
			changes.setLive(step.Ref, responses.object.Live)
		}
		if _, tracked := detail.Objects[step.Ref.Key()]; !tracked && needsBaseline(step) {
			r, ok := pf.recordBaseline(ctx, account, step, detail, *responses.object)
			if !ok || detail.AppliedByEarlierAttempt {
				return r
			}
		}
		a, expected := responses.dryRun, responses.expected
		if !a.OK() {
			a = pf.reviewFailure(ctx, step, p.Steps[:i], changes, a)
		}
		if !a.OK() {
			return pf.stepFailure(account, step, a)
		}
		pf.tracker.recordDeletions(step, a.Outcome.GetEffects())
		if t, tracked := detail.Objects[step.Ref.Key()]; tracked && expected != nil {
			t.Ref, t.ExpectedFingerprint = expected.Ref(), new(a.Decoder.Fingerprint(expected))
			detail.Objects[step.Ref.Key()] = t
		}
		changes.addStep(ctx, step, expected, a)
	}
	return pf.dryRunVerifications(ctx, account, changes)
}

// stepResponses has a member's responses for one step.
type stepResponses struct {
	// object is the live object. It is nil unless the step needs a baseline, or its diff needs the object.
	object *member.ObjectResult
	// dryRun is the failed read if the baseline cannot be read. expected is the dry run's object, or nil.
	dryRun   member.Result
	expected kube.Object
}

// queryStep reads the object of a step and dry-runs the step. It reports whether the member has responded.
//
// A dry run changes nothing, so the steps of a plan can be sent together.
func (pf *preflight) queryStep(ctx context.Context, client member.Client, account string,
	step plan.Step) (r stepResponses, ok bool) {
	if needsBaseline(step) {
		// Keep the read out of the history, which has the dry run of the same object.
		live, a := client.WithRepeatedReads().InVersionOf(step.Manifest).Get(ctx, account, step.Ref)
		if r.object = (&member.ObjectResult{Live: live, Result: a}); !a.OK() {
			r.dryRun = a
			return r, false
		}
	}
	if r.dryRun = pf.dryRunStep(ctx, client, account, step); r.dryRun.OK() && step.Manifest != nil {
		r.expected, _ = r.dryRun.DecodeObject() // A success that stands for a failure has no output.
	}
	if r.object == nil && r.expected != nil && !wasCreatedByDryRun(r.expected) {
		live, a := client.InVersionOf(r.expected).GetObject(ctx, account, member.NewGet(step.Ref))
		r.object = &member.ObjectResult{Live: live, Result: a}
	}
	return r, r.dryRun.Outcome.GetState() == linkv1.Outcome_STATE_DONE
}

// wasCreatedByDryRun reports whether the result of a dry run is a new object, which has no resourceVersion.
func wasCreatedByDryRun(expected kube.Object) bool { return expected.ResourceVersion() == "" }

func (pf *preflight) dryRunStep(ctx context.Context, client member.Client, account string,
	step plan.Step) member.Result {
	a := pf.dryRunOp(ctx, client, account, step.Op)
	switch {
	case step.Op.GetReplace() != nil && a.FailedWith("NotFound"):
		return pf.dryRunOp(ctx, client, account, plan.AsCreate(step.Op))
	case a.FailedWith("NotFound") && strings.Contains(a.ErrorMessage(nil), "error when applying patch"):
		// The object was deleted between kubectl's read and its patch, such as by the rollback of the last attempt.
		return pf.dryRunOp(ctx, client, account, step.Op)
	case step.IsRecreate && step.Manifest != nil && !a.OK() && !a.IsDisconnected():
		// Retry the dry run as a create. The dry run of the delete removed nothing, so the apply was validated as an
		// update, which fails for immutable fields. AlreadyExists counts as a success, because the API server checks
		// the name only after validation and admission.
		if a = pf.dryRunOp(ctx, client, account, plan.AsCreate(step.Op)); a.FailedWith("AlreadyExists") {
			return member.Success(account)
		}
	case step.IsTrafficPatch && a.IsNotFound(): // The pod has terminated since it was listed.
		return member.Success(account)
	}
	return a
}

func (pf *preflight) dryRunOp(ctx context.Context, client member.Client, account string,
	op *linkv1.Operation) member.Result {
	return client.WithTimeout(member.StepTimeout).Read(ctx, account, plan.AsDryRun(op))
}

// dryRunVerifications checks that each verification Job can be created after the change, and that it can be read.
func (pf *preflight) dryRunVerifications(ctx context.Context, account string, changes *memberDiff) rollout.Result {
	p := pf.Plans[account]
	for _, step := range p.Verifications {
		a := pf.dryRunOp(ctx, pf.client, account, step.Op)
		if a.OK() {
			_, a = pf.client.WithRepeatedReads().Get(ctx, account, step.Ref)
		} else {
			a = pf.reviewFailure(ctx, step, p.Steps, changes, a)
		}
		if !a.OK() {
			return pf.stepFailure(account, step, a)
		}
	}
	return rollout.Result{Code: rollout.Success}
}

// reviewFailure returns an inconclusive result instead of a failed dry run that does not predict the real change.
func (pf *preflight) reviewFailure(ctx context.Context, step plan.Step, earlier []plan.Step, changes *memberDiff,
	failure member.Result) member.Result {
	message := failure.ErrorMessage(nil)
	var pending []plan.Change
	for _, other := range earlier {
		if changes.mayChange(other.Ref) {
			isAwaited := strings.Contains(message, strconv.Quote(other.Ref.Name)+" not found")
			pending = append(pending, plan.Change{Step: other, IsUnrelated: pf.isStrict && !isAwaited})
		}
	}

	a := pf.client.ReviewDryRunFailure(ctx, step, pending, failure)
	if a.Inconclusive {
		pf.inconclusive.add(changes.member, step.Ref)
	}
	return a
}

func (pf *preflight) stepFailure(account string, step plan.Step, a member.Result) rollout.Result {
	return pf.skipIfDisconnected(pf.tracker.stepFailure(account, step, a.ToProblem(nil, step.MayTouchSecret)))
}

// skipIfDisconnected turns the failure of a disconnected member into a skip if the group allows that.
func (pf *preflight) skipIfDisconnected(r rollout.Result) rollout.Result {
	switch disconnected := r.ReasonCode == reasoncode.Disconnected; {
	case disconnected && pf.Spec.SkipDisconnected:
		r.Code = rollout.Skip
	case disconnected:
		pf.tracker.anyMemberDisconnected.Store(true)
	}
	return r
}

// needsBaseline reports whether the rollout needs the baseline of a step's object, which is its fingerprint before the
// change. A baseline costs two reads for each member, so it is recorded only for the steps that use it.
func needsBaseline(step plan.Step) bool {
	if step.IsTrafficPatch || step.Op.GetDelete() != nil && !step.IsRecreate {
		return false
	}
	isDefinition := step.Manifest != nil && step.Ref.HasKind("customResourceDefinition")
	return step.Ref.IsController() || step.IsRecreate || step.Manifest.IsVersioned() || isDefinition ||
		step.Manifest == nil && !step.IsIdempotent()
}

func (pf *preflight) recordBaseline(ctx context.Context, account string, step plan.Step,
	detail *history.MemberDetail, baseline member.ObjectResult) (_ rollout.Result, ok bool) {
	live, a := baseline.Live, baseline.Result
	if !a.OK() {
		return pf.stepFailure(account, step, a), false
	}
	if pf.HasVersionCollision(step, live) {
		return pf.tracker.stepFailure(account, step, versionCollisionProblem(step)), false
	}
	t := history.TrackedObject{Ref: step.Ref, FingerprintBefore: new(a.Decoder.Fingerprint(live)),
		WrittenBefore: diff.WrittenHash(step, live)}
	if live != nil {
		t.Ref, t.Application = live.Ref(), live.Application()
	}
	detail.Objects[step.Ref.Key()] = t
	if attempt, found := pf.earlierAttempts[account]; found {
		if err := inheritChange(ctx, pf.previous, account, step, attempt, live, detail); err != nil {
			return pf.tracker.stepFailure(account, step, rollout.ProblemOf(err)), false
		}
	}
	return rollout.Result{Code: rollout.Success}, true
}

func versionCollisionProblem(step plan.Step) rollout.Problem {
	return rollout.Problemf(reasoncode.VersionConflict,
		"version %s already exists with different content; deploy again to get a new version", step.Ref.Name)
}
