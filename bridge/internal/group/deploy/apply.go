package deploy

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/capture"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/planset"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// applier runs one Apply action.
type applier struct {
	*planset.Set
	tracker     *tracker
	pool        *member.Pool
	lease       *journal.Lease
	rolloutID   string
	recorder    *capture.Recorder
	admitMember func(ctx context.Context, account string) rollout.Result

	// client is already admitted on the member.
	client member.Client
	// waitCtx ends when the rollout stops or is suspended. It limits the waits for an agent before the first change.
	waitCtx context.Context
	// mayResend is set while the member is unchanged. It reports whether a failed write is still allowed.
	mayResend func() bool
}

// applyToMember runs the plan of one member. It calls mayChange just before the first change, and changes nothing if
// mayChange returns false.
func (ap applier) applyToMember(ctx context.Context, a rollout.Apply, mayChange func() bool) rollout.Result {
	account, p, detail := a.Member, ap.Plans[a.Member], ap.tracker.memberDetail(a.Member)
	defer ap.tracker.setMemberDetail(account, detail)
	if r := ap.admitMember(ctx, account); r.Code != rollout.Success {
		return r
	}
	if p.PlanningFailed() {
		return rollout.Result{Problem: p.Problem, NothingChanged: true}
	}
	if r := ap.verifyInheritedChange(ctx, account, detail); detail.AppliedByEarlierAttempt {
		return r
	}
	hasLedger := a.Resumed && ap.waitForOriginalAgent(ap.waitCtx, account, detail)
	if r := ap.checkForConcurrentChanges(ap.waitCtx, a, detail, ap.recorder.Before); ap.waitCtx.Err() != nil {
		return rollout.Result{Code: rollout.Deferred}
	} else if r.Code != rollout.Success {
		r.NothingChanged = true
		return r
	}
	if r := ap.recorder.StorePreviousState(ctx, detail, mayChange); r.Code != rollout.Success {
		return r
	}
	if !mayChange() {
		return rollout.Result{Code: rollout.Deferred}
	}
	if r := ap.admitMember(ctx, account); r.Code != rollout.Success { // The reads may have waited for the agent.
		return r
	}
	defer ap.recorder.StoreOutcomes(ctx, detail)
	detail.PlanDigest = p.Digest
	results := &journal.Outputs{Member: account}
	for next := 0; next < len(p.Steps); {
		var batch []member.Result
		if a.Resumed {
			batch = append(batch, ap.resumeStep(ctx, account, next, detail, hasLedger))
		} else {
			if ap.mayResend = nil; next == 0 {
				ap.mayResend = func() bool {
					r := ap.checkForConcurrentChanges(ap.waitCtx, a, detail.Clone(), map[string]capture.ObjectRead{})
					return r.Code == rollout.Success && mayChange()
				}
			}
			batch = ap.runSteps(ctx, account, p.IndependentSteps(next))
		}
		first, nothingChanged := rollout.Result{Code: rollout.Success}, next == 0
		for _, result := range batch { // Record all results, because the steps after a failed one may have run.
			r := ap.recordStep(ctx, next, result, detail, results)
			next++
			nothingChanged = nothingChanged && r.NothingChanged
			if first.Code == rollout.Success {
				first = r
			}
		}
		if first.Code != rollout.Success {
			first.NothingChanged = nothingChanged
			return first
		}
	}
	ap.tracker.mu.Lock()
	defer ap.tracker.mu.Unlock()
	if ap.tracker.outputs == nil {
		ap.tracker.outputs = results
	}
	return rollout.Result{Code: rollout.Success, NothingChanged: len(p.Steps) == 0 && !p.IsEmpty()}
}

// runSteps sends independent steps together. It returns the results of the steps that started, which include the first.
func (ap applier) runSteps(ctx context.Context, account string, indexes []int) []member.Result {
	var started atomic.Int64
	resultOf := member.RunTogether(ctx, ap.client, account, indexes,
		func(_ member.Client, i int) (member.Result, bool) {
			started.Add(1)
			result := ap.runStep(ctx, account, i, "")
			return result, result.OK()
		})
	results := make([]member.Result, started.Load())
	for i := range results {
		results[i] = resultOf(i)
	}
	return results
}

// recordStep records the result of step i.
func (ap applier) recordStep(ctx context.Context, i int, result member.Result, detail *history.MemberDetail,
	outputs *journal.Outputs) rollout.Result {
	account, step := ap.recorder.Member, ap.recorder.Steps[i]
	if step.IsTrafficPatch && result.IsNotFound() { // The pod has terminated since it was listed.
		result = member.Success(account)
	}
	if !result.OK() {
		ap.tracker.recordDisconnected(result)
		r := ap.tracker.stepFailure(account, step, result.ToProblem(step.Op, step.MayTouchSecret))
		r.NothingChanged = result.ChangedNothing(step)
		if result.Outcome.GetState() == linkv1.Outcome_STATE_UNKNOWN {
			detail.AddUnconfirmed(step.Ref.Key())
		}
		ap.recorder.RecordFailure(i, r.NothingChanged)
		return r
	}
	after, failed := ap.recordFingerprint(ctx, step, detail, result)
	if !failed.OK() {
		ap.recorder.RecordFailure(i, false)
		problem := failed.ToProblem(nil, step.MayTouchSecret)
		return ap.tracker.stepFailure(account, step, rollout.Problemf(problem.ReasonCode,
			"the change was applied, but the result cannot be read: %s", problem.Reason))
	}
	ap.recorder.RecordSuccess(ctx, step, result, after)
	outputs.Add(step, result)
	return rollout.Result{Code: rollout.Success}
}

// checkForConcurrentChanges reads a member's objects again just before they are changed, and returns a conflict if
// someone else has changed them. A user may have deployed directly to the member since the dry run, and the rollout
// must not overwrite that newer change. It adds the objects that it reads to reads.
func (ap applier) checkForConcurrentChanges(ctx context.Context, a rollout.Apply, detail *history.MemberDetail,
	reads map[string]capture.ObjectRead) rollout.Result {
	ap.tracker.mu.Lock()
	overlapped := ap.tracker.detail.ConflictingMembers[a.Member]
	ap.tracker.mu.Unlock()
	steps := slices.DeleteFunc(slices.Clone(ap.Plans[a.Member].Steps), func(step plan.Step) bool {
		return detail.Objects[step.Ref.Key()].FingerprintBefore == nil || step.Op.GetDelete() != nil
	})
	objectOf := member.RunTogether(ctx, ap.client, a.Member, steps,
		func(c member.Client, step plan.Step) (member.ObjectResult, bool) {
			live, res := c.InVersionOf(step.Manifest).Get(ctx, a.Member, detail.Objects[step.Ref.Key()].Ref)
			return member.ObjectResult{Live: live, Result: res}, res.OK()
		})
	for i, step := range steps {
		t, live, res := detail.Objects[step.Ref.Key()], objectOf(i).Live, objectOf(i).Result
		if !res.OK() {
			ap.tracker.recordDisconnected(res)
			return ap.tracker.stepFailure(a.Member, step, res.ToProblem(nil, step.MayTouchSecret))
		}
		reads[step.Ref.Key()] = capture.ObjectRead{Object: live, Content: res.Output}
		current := res.Decoder.Fingerprint(live)
		unchanged := step.IsRoutine() || t.IsAsBefore(step, live, current) ||
			t.ExpectedFingerprint != nil && t.ExpectedFingerprint.HasSameVersion(current)
		if t.ExpectedFingerprint == nil && step.Manifest != nil && live != nil {
			// The dry run returned no expected object, so compare with the manifest. Another rollout may have applied
			// the same manifest since the dry run.
			unchanged = unchanged || diff.HasContent(live, step.Manifest)
		}
		// In a resumed rollout, the difference may be a change that the previous owner made.
		maybeOwnChange := a.Resumed && (t.ExpectedFingerprint == nil || step.IsRecreate)
		switch {
		case ap.HasVersionCollision(step, live):
			return rollout.Result{Code: rollout.Conflict, Problem: versionCollisionProblem(step)}
		case step.Ref.IsController() && !unchanged && !maybeOwnChange && !overlapped:
			return rollout.Result{Code: rollout.Conflict,
				Problem: rollout.Problemf(reasoncode.ConcurrentChange, "%s was changed after the rollout started", step.Ref)}
		case !a.Resumed:
			if current != *t.FingerprintBefore {
				t.WrittenBefore = diff.WrittenHash(step, live)
			}
			t.FingerprintBefore = &current
			detail.Objects[step.Ref.Key()] = t
		}
	}
	return rollout.Result{Code: rollout.Success}
}

// runStep sends step i to a member. The operation ID is derived from the rollout ID, the member, the step and the
// attempt argument. A step that is sent twice with the same attempt therefore has the same ID, and the agent runs it
// only once.
func (ap applier) runStep(ctx context.Context, account string, i int, attempt string) member.Result {
	op := ap.Plans[account].Steps[i].Op
	if i > 0 {
		attempt += fmt.Sprint("step", i)
	}
	a := ap.runOp(ctx, account, op, attempt)
	// Like Clouddriver, create the object if there is nothing to replace.
	if op.GetReplace() != nil && a.FailedWith("NotFound") {
		return ap.runOp(ctx, account, plan.AsCreate(op), attempt+"create")
	}
	return a
}

// runOp repeats an operation that has certainly changed nothing. A retry after a failure needs its own ID, because the
// agent would otherwise return the stored failure. An operation that no agent has picked up keeps its ID, by which a
// resumed rollout finds out whether it ran.
func (ap applier) runOp(ctx context.Context, account string, op *linkv1.Operation, attempt string) member.Result {
	var last member.Result
	ap.client.WithAgentDeadline(time.Time{}).Retry(ctx, func(retries int) member.Result {
		if retries > 0 && ap.mayResend != nil && !ap.mayResend() {
			return member.Result{} // This ends the retries.
		}
		last = ap.sendOp(ctx, account, op, attempt)
		if !last.IsDisconnected() {
			attempt += "+"
		}
		return last
	})
	return last
}

func (ap applier) sendOp(ctx context.Context, account string, op *linkv1.Operation, attempt string) member.Result {
	ctx, cancel := context.WithTimeout(ctx, member.StepTimeout)
	defer cancel()
	sum := sha256.Sum256([]byte(ap.rolloutID + "/" + attempt + "/" + account))
	for {
		if ap.lease.IsLost() {
			return member.Result{Member: account, Err: journal.ErrTakenOver}
		}
		// Retry on link.ErrDuplicate. It means that the rollout's previous owner runs in this process and is still
		// waiting for the operation with this ID.
		a := ap.client.Write(ctx, account, op, hex.EncodeToString(sum[:16]))
		if !errors.Is(a.Err, link.ErrDuplicate) || backoff.Sleep(ctx, rollout.TickInterval) != nil {
			return a
		}
	}
}

// recordFingerprint records the fingerprint of an object that a step has just changed, and returns the object if it
// needs a fingerprint. If the object cannot be read, it returns the failed result.
func (ap applier) recordFingerprint(ctx context.Context, step plan.Step, detail *history.MemberDetail,
	result member.Result) (capture.ObjectRead, member.Result) {
	if !plan.NeedsFingerprint(step) {
		return capture.ObjectRead{}, member.Success(result.Member)
	}
	live, err := result.DecodeObject()
	if err != nil { // The output has no object, because only apply, create and replace print one.
		if live, result = ap.client.Get(ctx, result.Member, step.Ref); !result.OK() {
			return capture.ObjectRead{}, result
		}
	}
	t := detail.Objects[step.Ref.Key()]
	if t.Ref, t.FingerprintAfter = step.Ref, new(result.Decoder.Fingerprint(live)); live != nil {
		t.Ref, t.Application = live.Ref(), live.Application()
	}
	t.WrittenAfter = diff.WrittenHash(step, live)
	t.GenerationAfter, t.UnobservedVersion = live.Generation(), live.UnobservedVersion()
	if t.Ref.HasKind("job") && !live.IsTerminating() {
		t.JobVersion = live.ResourceVersion()
	}
	detail.Objects[step.Ref.Key()] = t
	return capture.ObjectRead{Object: live, Content: result.Output}, member.Success(result.Member)
}
