package group

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/rollout"
	"github.com/fairlead/fairlead/bridge/internal/operations"
	"github.com/fairlead/fairlead/internal/backoff"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// This file runs the Apply action: it changes one member.

// applier runs one Apply action.
type applier struct {
	*execution

	// client is already admitted on the member.
	client Client
}

// applyToMember runs the plan of one member. It calls mayChange just before the first change, and changes nothing if
// mayChange returns false.
func (ap applier) applyToMember(ctx context.Context, a rollout.Apply, mayChange func() bool) rollout.Result {
	member, p, detail := a.Member, ap.plans[a.Member], ap.memberDetail(a.Member)
	defer ap.setMemberDetail(member, detail)
	if detail.AppliedByEarlierAttempt {
		return rollout.Result{Code: rollout.Success}
	}
	if p.planningFailed() {
		return rollout.Result{Problem: p.problem, NothingChanged: true}
	}
	// The member's restrictions and permissions may have changed since the dry run.
	if err := cmp.Or(ap.Directory.validateScope(ctx, member, p.Plan),
		ap.Directory.authorize(ctx, actionWrite, member)); err != nil {
		return rollout.Result{Problem: problemf("%s", err), NothingChanged: true}
	}
	hasLedger := a.Resumed && ap.waitForOriginalAgent(ctx, member, detail)
	recorder := ap.newStateRecorder(ap.client, member, a.Resumed)
	if r := ap.checkForConcurrentChanges(ctx, a, detail, recorder.before); r.Code != rollout.Success {
		r.NothingChanged = true
		return r
	}
	if r := recorder.storePreviousState(ctx, detail, mayChange); r.Code != rollout.Success {
		return r
	}
	if !mayChange() {
		return rollout.Result{Code: rollout.Deferred}
	}
	defer recorder.storeOutcomes(ctx, detail)
	detail.PlanDigest = p.Digest
	results := &planOutputs{member: member}
	for i, step := range p.Steps {
		var result memberResult
		if a.Resumed {
			result = ap.resumeStep(ctx, member, i, detail, hasLedger)
		} else {
			result = ap.runStep(ctx, member, i, "")
		}
		if step.IsTrafficPatch && result.isNotFound() { // The pod has terminated since it was listed.
			result = successResult(member)
		}
		if !result.ok() {
			ap.recordDisconnected(result)
			r := ap.stepFailure(member, step, result.toProblem(step.Op, step.MayTouchSecret))
			r.NothingChanged = i == 0 && result.changedNothing(step)
			recorder.recordFailure(i, result.changedNothing(step))
			return r
		}
		after, failed := ap.recordFingerprint(ctx, step, detail, result)
		if !failed.ok() {
			recorder.recordFailure(i, false)
			problem := failed.toProblem(nil, step.MayTouchSecret)
			return ap.stepFailure(member, step, problemf("the change was applied, but the result cannot be read: %s", problem.Reason))
		}
		recorder.recordSuccess(ctx, step, result, after)
		results.add(step, result)
	}
	ap.mu.Lock()
	defer ap.mu.Unlock()
	if ap.outputs == nil {
		ap.outputs = results
	}
	return rollout.Result{Code: rollout.Success}
}

// changedNothing reports whether a failed step certainly had no effect.
func (a *memberResult) changedNothing(step plan.Step) bool {
	failures := a.outcome.GetFailures()
	rejected := len(failures) == 1 && failures[0].GetCode() >= 400 && failures[0].GetCode() < 500
	var frozen *operations.FrozenError
	return a.isDisconnected() || errors.As(a.err, &frozen) || rejected && step.Ref.Name != ""
}

// checkForConcurrentChanges reads a member's objects again just before they are changed, and returns a conflict if
// someone else has changed them. A user may have deployed directly to the member since the dry run, and the rollout
// must not overwrite that newer change. It adds the objects that it reads to reads.
func (ap applier) checkForConcurrentChanges(ctx context.Context, a rollout.Apply, detail *memberDetail,
	reads map[string]objectRead) rollout.Result {
	ap.mu.Lock()
	overlapped := ap.detail.ConflictingMembers[a.Member]
	ap.mu.Unlock()
	for _, step := range ap.plans[a.Member].Steps {
		t, tracked := detail.Objects[step.Ref.Key()]
		if !tracked || t.FingerprintBefore == nil || step.Op.GetDelete() != nil {
			continue
		}
		live, res := ap.client.getObjectWithRetry(ctx, time.Now().Add(reconnectTimeout),
			a.Member, t.Ref)
		if !res.ok() {
			ap.recordDisconnected(res)
			return ap.stepFailure(a.Member, step, res.toProblem(nil, step.MayTouchSecret))
		}
		reads[step.Ref.Key()] = objectRead{object: live, content: res.output}
		current := res.decoder.Fingerprint(live)
		unchanged := t.FingerprintBefore.ContentHash == current.ContentHash || t.ExpectedFingerprint != nil &&
			t.ExpectedFingerprint.ContentHash == current.ContentHash
		if t.ExpectedFingerprint == nil && step.Manifest != nil && live != nil {
			// The dry run returned no expected object, so compare with the manifest. Another rollout may have applied
			// the same manifest since the dry run.
			unchanged = unchanged || live.HasContent(step.Manifest)
		}
		// In a resumed rollout, the difference may be a change that the previous owner made.
		maybeOwnChange := a.Resumed && (t.ExpectedFingerprint == nil || step.IsRecreate)
		switch {
		case hasVersionCollision(step, live):
			return rollout.Result{Code: rollout.Conflict, Problem: versionCollisionProblem(step)}
		case step.Ref.IsController() && !unchanged && !maybeOwnChange && !overlapped:
			return rollout.Result{Code: rollout.Conflict,
				Problem: problemf("%s was changed after the rollout started", step.Ref)}
		case !a.Resumed:
			t.FingerprintBefore = &current
			detail.Objects[step.Ref.Key()] = t
		}
	}
	return rollout.Result{Code: rollout.Success}
}

// runStep sends step i to a member. The operation ID is derived from the rollout ID, the member, the step and the
// attempt argument. A step that is sent twice with the same attempt therefore has the same ID, and the agent runs it
// only once.
func (ap applier) runStep(ctx context.Context, member string, i int, attempt string) memberResult {
	op := ap.plans[member].Steps[i].Op
	if i > 0 {
		attempt += fmt.Sprint("step", i)
	}
	a := ap.runOp(ctx, member, op, attempt)
	// Like Clouddriver, create the object if there is nothing to replace.
	if op.GetReplace() != nil && a.failedWith("NotFound") {
		return ap.runOp(ctx, member, plan.AsCreate(op), attempt+"create")
	}
	return a
}

func (ap applier) runOp(ctx context.Context, member string, op *linkv1.Operation, attempt string) memberResult {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	sum := sha256.Sum256([]byte(ap.id + "/" + attempt + "/" + member))
	for {
		if ap.lease.IsLost() {
			return memberResult{member: member, err: errTakenOver}
		}
		// Retry on link.ErrDuplicate. It means that the rollout's previous owner runs in this process and is still
		// waiting for the operation with this ID.
		a := ap.client.Write(ctx, member, op, hex.EncodeToString(sum[:16]))
		if !errors.Is(a.err, link.ErrDuplicate) || backoff.Sleep(ctx, rollout.TickInterval) != nil {
			return a
		}
	}
}

// needsFingerprint reports whether the rollout records the fingerprint of a step's object after the change.
func needsFingerprint(step plan.Step) bool {
	return !step.IsTrafficPatch && step.Op.GetDelete() == nil &&
		(step.Manifest != nil || !step.IsIdempotent() || step.Ref.IsWorkload() ||
			step.Ref.HasKind("configMap", "secret"))
}

// recordFingerprint records the fingerprint of an object that a step has just changed, and returns the object if it
// needs a fingerprint. If the object cannot be read, it returns the failed result.
func (ap applier) recordFingerprint(ctx context.Context, step plan.Step, detail *memberDetail,
	result memberResult) (objectRead, memberResult) {
	if !needsFingerprint(step) {
		return objectRead{}, successResult(result.member)
	}
	live, err := result.decodeObject()
	if err != nil { // The output has no object, because only apply, create and replace print one.
		if live, result = ap.client.getObjectWithRetry(ctx, time.Now().Add(reconnectTimeout), result.member,
			step.Ref); !result.ok() {
			return objectRead{}, result
		}
	}
	t := detail.Objects[step.Ref.Key()]
	if t.Ref, t.FingerprintAfter = step.Ref, new(result.decoder.Fingerprint(live)); live != nil {
		t.Ref = live.Ref()
	}
	t.unobservedVersion = live.UnobservedVersion()
	detail.Objects[step.Ref.Key()] = t
	return objectRead{object: live, content: result.output}, successResult(result.member)
}
