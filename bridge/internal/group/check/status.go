package check

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/related"
	"github.com/fairlead/fairlead/bridge/internal/core/readiness"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/health"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/redact"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file reads one object, and assesses its health.

// objectStatus is the health of one object at the time it was read. Its result is nil while the object is progressing.
type objectStatus struct {
	result *rollout.Result
	// live is nil if the object could not be read or does not exist.
	live kube.Object
	// restartCount is the agent's count of container restarts in a workload, or nil.
	restartCount *uint64
	// The remaining fields are set only for a progressing object. resourceVersion is empty if the object could not be
	// read.
	problem         rollout.Problem
	resourceVersion string
	// failsAt is when fail-after expires for a current cause. It is zero if there is no such cause.
	failsAt time.Time
	// healthyAt is when the containers will have stayed up for long enough. It is zero if there is another problem.
	healthyAt time.Time
	// namesProbe is true if the problem names a failed probe.
	namesProbe bool
	// mayBeRoutine is readiness.Assessment.MayBeRoutine.
	mayBeRoutine bool
}

func (o objectStatus) hasFailed() bool { return o.result != nil && o.result.Code != rollout.Success }

func (o objectStatus) isHealthy() bool { return o.result != nil && o.result.Code == rollout.Success }

// isProgressing is also true if the object could not be read.
func (o objectStatus) isProgressing() bool { return o.result == nil }

// failsBefore reports whether fail-after expires for the object before t. A zero t means never.
func (o objectStatus) failsBefore(t time.Time) bool {
	if o.failsAt.IsZero() {
		return false
	}
	return t.IsZero() || o.failsAt.Before(t)
}

// readHealth is like readObjectStatus, but also compares the object with the time when its member became healthy.
func (c *Checker) readHealth(ctx context.Context, step plan.Step, afterVersion string,
	wait time.Duration) objectStatus {
	o := c.readObjectStatus(ctx, step, afterVersion, wait)
	if o.live == nil || o.hasFailed() {
		return o
	}
	if o.isProgressing() && !c.Detail.WasHealthy {
		return o
	}

	key := step.Ref.Key()
	if !c.Detail.WasHealthy { // A container may restart until all of the member's objects are healthy.
		c.updateSoak(key, func(s *history.SoakedObject) { s.Restarts = nil })
	}
	// A workload that was healthy stays healthy while it is only being scaled.
	if o.isProgressing() && !o.problem.IsDegraded && isOnlyScaling(c.Detail.Objects[key].Soak, o.live) {
		o.result = &rollout.Result{Code: rollout.Success}
	}
	if !c.IsNewRevision(key) {
		return o
	}

	r := c.checkRestarts(ctx, key, o)
	switch r.Code {
	case rollout.Success:
		return o
	case rollout.Unknown:
		return objectStatus{problem: r.Problem}
	default:
		return objectStatus{result: &r}
	}
}

// readObjectStatus reads and assesses a step's object. If afterVersion is set, the agent first waits for up to wait
// for the object to have a different resourceVersion.
func (c *Checker) readObjectStatus(ctx context.Context, step plan.Step, afterVersion string,
	wait time.Duration) objectStatus {
	key := step.Ref.Key()
	t, isTracked := c.Detail.Objects[key]
	if !isTracked {
		t.Ref = step.Ref
	}

	live, a := c.Client.GetObject(ctx, c.MemberName, newStatusGet(t, afterVersion, wait))
	if !a.OK() {
		// Near the deadline, wait for ctx to end. The agent can abort the read slightly earlier, and that error must
		// not replace the reason why the object is unhealthy.
		deadline, _ := ctx.Deadline()
		if time.Until(deadline) < member.RetryInterval {
			<-ctx.Done()
		}
		reason := t.Ref.String() + ": " + a.ToPollProblem(step.MayTouchSecret).Reason
		return objectStatus{problem: rollout.Problem{ReasonCode: a.ReasonCode(), Reason: reason}}
	}

	if t.FingerprintAfter == nil { // Release 0.2.0 stored no fingerprint after a change, so use the current one.
		t.FingerprintAfter = new(live.Fingerprint())
	}
	o := c.assessObject(ctx, step, &t, live, a)
	c.Detail.Objects[key] = t
	return o
}

func newStatusGet(t history.TrackedObject, afterVersion string, wait time.Duration) *linkv1.Get {
	get := member.NewGet(t.Ref)
	get.Diagnose = t.Ref.IsWorkload()
	get.ManagedFields = !t.Ref.IsWorkload()
	get.WaitAfterVersion = t.JobVersion
	if afterVersion == "" || wait <= 0 {
		return get
	}
	if t.Ref.HasKind("job") && t.JobVersion == "" {
		return get // The agent could return the result of an earlier run.
	}

	get.WaitAfterVersion = afterVersion
	// Round up, so that the agent does not respond just before a fail-after limit expires.
	get.WaitMs = uint32((wait + time.Millisecond - 1).Milliseconds())
	return get
}

// assessObject returns the status of an object that was read, and updates t. live is nil if the object does not exist.
func (c *Checker) assessObject(ctx context.Context, step plan.Step, t *history.TrackedObject, live kube.Object,
	a member.Result) objectStatus {
	o := objectStatus{live: live, restartCount: a.Outcome.RestartCount}
	o.result = c.findConcurrentChange(step, *t, live, a.Decoder.ContentFingerprint(live))
	if o.result != nil {
		return o
	}
	r := c.checkReplicas(ctx, step, t, live)
	switch r.Code {
	case rollout.Conflict:
		return objectStatus{result: &r}
	case rollout.Unknown:
		return objectStatus{problem: r.Problem}
	}
	if step.Op.GetRolloutPause() != nil { // A paused workload makes no progress.
		o.result = &rollout.Result{Code: rollout.Success}
		return o
	}

	recordProgress(t, live)
	status := c.applyPolicy(ctx, step, live, a.Outcome)
	problem := healthProblem(step, t.Ref, status, a.Outcome)
	if status.IsUnknown {
		return objectStatus{problem: problem}
	}
	switch status.State {
	case health.Healthy:
		if status.HasNoPods && c.IsNewRevision(step.Ref.Key()) {
			t.WasEmpty = true
		}
		t.RanToCompletion = hasCompleted(t.Ref, live)
		t.Soak = withHealthyState(t.Soak, live)
		o.result = &rollout.Result{Code: rollout.Success}
		return o
	case health.Failed:
		if status.OverridesClouddriver {
			c.OnEarlyFailure()
		}
		return objectStatus{result: &rollout.Result{Code: rollout.Failure, Problem: problem}}
	}

	o.problem = problem
	o.mayBeRoutine = status.MayBeRoutine
	o.resourceVersion = live.ResourceVersion()
	o.namesProbe = slices.ContainsFunc(a.Outcome.GetCauses(), func(cause *linkv1.Cause) bool {
		return cause.GetType() == linkv1.Cause_TYPE_PROBE_FAILURE
	})
	if status.TimeUntilFailure > 0 {
		o.failsAt = time.Now().Add(status.TimeUntilFailure)
	}
	if status.TimeUntilHealthy > 0 {
		o.healthyAt = time.Now().Add(status.TimeUntilHealthy)
	}
	return o
}

// findConcurrentChange returns a result if an object no longer is as the rollout left it, or else nil.
func (c *Checker) findConcurrentChange(step plan.Step, t history.TrackedObject, live kube.Object,
	current kube.Fingerprint) *rollout.Result {
	result := func(code rollout.ResultCode, format string, args ...any) *rollout.Result {
		return &rollout.Result{Code: code, Problem: rollout.Problemf(reasoncode.ConcurrentChange, format, args...)}
	}
	if live == nil && t.Ref.IsJobOrPod() {
		return result(rollout.Failure, "%s was deleted before its result was known", t.Ref)
	}
	if live == nil {
		return result(rollout.Conflict, "%s was deleted", t.Ref)
	}

	if !t.StillHasChange(step, live, current) && !c.isRoutine(step.Ref.Key()) {
		return result(rollout.Conflict, "%s no longer has this change", t.Ref)
	}
	return nil
}

// isRoutine reports whether the plan only scales or restarts an object, so that its version may change meanwhile.
func (c *Checker) isRoutine(key string) bool {
	return !slices.ContainsFunc(c.Plan.Steps, func(s plan.Step) bool { return s.Ref.Key() == key && !s.IsRoutine() })
}

// applyPolicy assesses a live object with the member's policy.
func (c *Checker) applyPolicy(ctx context.Context, step plan.Step, live kube.Object,
	outcome *linkv1.Outcome) readiness.Assessment {
	// A cause that is older than the rollout gets the full fail-after limit, even if no pipeline started the rollout.
	for _, cause := range outcome.GetCauses() {
		cause.AgeMs = min(cause.GetAgeMs(), uint64(time.Since(c.Detail.FirstCheckAt).Milliseconds()))
	}

	policy, cluster := c.Policy.For(c.MemberName), c.Client.Related(ctx, c.MemberName)
	if c.IsNewRevision(step.Ref.Key()) { // A resource that the agent cannot list may run the new pod template.
		return policy.AssessIn(related.StrictReader{Reader: cluster}, live, outcome.GetCauses())
	}
	return policy.AssessIn(cluster, live, outcome.GetCauses())
}

// healthProblem describes a status without quoting a Secret.
func healthProblem(step plan.Step, ref kube.Ref, status readiness.Assessment,
	outcome *linkv1.Outcome) rollout.Problem {
	// The status of a custom resource, which can also decide the health of a workload, and the causes of a workload can
	// quote any part of the manifest.
	mayQuoteManifest := !ref.IsWorkload() || status.OverridesClouddriver || len(outcome.GetCauses()) > 0
	mayQuoteSecret := step.MayTouchSecret && mayQuoteManifest
	if mayQuoteSecret && status.Reason != "" {
		// Drop the end of a truncated reason, because it can start within a value, which redaction does not recognize.
		status.Reason = redact.Text(step.Op, strings.SplitAfter(status.Reason, "…")[0])
	}

	problem := member.HealthProblem(status, mayQuoteSecret).WithPrefix(ref.String() + ": ")
	problem.IsDegraded = status.IsDegraded
	return problem
}

// hasCompleted reports whether a healthy object has run to completion.
func hasCompleted(ref kube.Ref, live kube.Object) bool {
	if ref.HasKind("pod") {
		return live.NestedObject("status").StringField("phase") == "Succeeded"
	}
	return ref.HasKind("job")
}
