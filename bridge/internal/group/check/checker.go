package check

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/planset"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/readiness"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/health"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/redact"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	// WatchTimeout is how long an agent waits for an object to change before it responds to a read. It is short,
	// because the read counts toward the agent's limit of concurrent operations.
	WatchTimeout = 5 * time.Second
	// minJobTimeout is the minimum time that a Job may run, even if the group's timeout is shorter. It matches Orca's
	// timeout for a task.
	minJobTimeout = time.Hour
)

// Checker checks one member during one action of a rollout.
type Checker struct {
	Client     member.Client
	MemberName string
	Policy     readiness.PolicyFunc
	Plan       planset.MemberPlan
	// Detail is the caller's copy of the member's detail, which a check updates.
	Detail *history.MemberDetail
	// IsNewRevision reports whether the workload with the given key has a pod template that has yet to prove itself.
	IsNewRevision func(key string) bool
	// ProgressResetsTimeout is true if the timeout counts only the time since a workload last made progress.
	ProgressResetsTimeout bool
	// OnEarlyFailure is called for a failure that Clouddriver would not have reported yet.
	OnEarlyFailure, OnSoakFailure func()

	// steps contains one step for each object: the last step of the plan that changes the object.
	steps  []checkedStep
	budget rollout.Budget
}

// checkedStep is a step whose object a health check reads.
type checkedStep struct {
	plan.Step

	// needsHealthCheck is true if the object is a workload, or a custom resource that has opted in to health checks.
	needsHealthCheck bool
}

// objectStatus is the health of one object at the time it was read. Its result is nil while the object is progressing.
type objectStatus struct {
	result *rollout.Result
	// live is nil if the object could not be read or does not exist.
	live plan.Object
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
}

func (o objectStatus) hasFailed() bool { return o.result != nil && o.result.Code != rollout.Success }

func (o objectStatus) isHealthy() bool { return o.result != nil && o.result.Code == rollout.Success }

// failsBefore reports whether fail-after expires for the object before t. A zero t means never.
func (o objectStatus) failsBefore(t time.Time) bool {
	return !o.failsAt.IsZero() && (t.IsZero() || o.failsAt.Before(t))
}

// WaitUntilHealthy waits until every awaited object in a member is healthy and every object still has the rollout's
// change.
func (c *Checker) WaitUntilHealthy(ctx context.Context, a rollout.HealthCheck,
	report func(rollout.Problem)) (result rollout.Result) {
	defer func() {
		c.Detail.WasHealthy = c.Detail.WasHealthy || result.Code == rollout.Success
		result.UptimeWasShortened = c.hasShortenedUptime()
	}()
	c.budget = a.Budget
	if c.Detail.FirstCheckAt.IsZero() {
		c.Detail.FirstCheckAt = time.Now()
	}
	p, timeout := c.Plan, a.Timeout
	if p.PlanningFailed() {
		return rollout.Result{Problem: p.Problem}
	}
	c.steps = c.selectSteps(ctx, p.Steps)
	if slices.ContainsFunc(c.steps, func(s checkedStep) bool { return s.Ref.HasKind("job") }) {
		timeout = max(timeout, minJobTimeout)
	}
	// Keep the reads out of the history, which already has the dry run and the change of each object.
	c.Client = c.Client.ForPolling().WithRepeatedReads()
	c.OnEarlyFailure = sync.OnceFunc(c.OnEarlyFailure) // Several concurrent reads can find a failure.
	problem, since := rollout.Problemf(reasoncode.Timeout, "the resource could not be read"), time.Now()
	for verify := a.VerifyAllObjects; ctx.Err() == nil && time.Since(since) < timeout; verify = true {
		if r := c.checkObjects(ctx, since.Add(timeout), verify, func(p rollout.Problem) {
			if p != problem {
				problem = p
				report(p)
			}
		}); r != nil {
			return *r
		}
		for _, t := range c.Detail.Objects {
			if c.ProgressResetsTimeout && t.ProgressedAt.After(since) {
				since = t.ProgressedAt
			}
		}
	}
	prefix := "not healthy after " + timeout.String()
	if c.ProgressResetsTimeout {
		prefix += " without progress"
	}
	return rollout.Result{Problem: problem.WithPrefix(prefix + " (readinessTimeout): ")}
}

// checkObjects reads the objects, and watches the progressing ones in turn for up to WatchTimeout. It returns nil if
// the objects must be read again.
func (c *Checker) checkObjects(ctx context.Context, deadline time.Time, verifyAll bool,
	report func(rollout.Problem)) *rollout.Result {
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	pending, o := c.readWorstStatus(ctx, slices.DeleteFunc(slices.Clone(c.steps), func(s checkedStep) bool {
		return !verifyAll && !s.needsHealthCheck || c.Detail.Objects[s.Ref.Key()].RanToCompletion
	}))
	for until := time.Now().Add(WatchTimeout); o.result == nil && ctx.Err() == nil; {
		if report(o.problem); !time.Now().Before(until) {
			break
		}
		if o = c.awaitChange(ctx, pending[0].Step, o, until); o.isHealthy() {
			pending, o = c.readWorstStatus(ctx, pending[1:])
		}
		if o.isHealthy() && len(c.steps) > 1 { // The other objects may have changed during the wait.
			return nil
		}
	}
	return o.result
}

// recordProgress records when a workload has more updated, available pods than ever before. A pod that becomes ready
// again, or a new pod that crashes, is therefore not progress.
func recordProgress(t *history.TrackedObject, live plan.Object) {
	count := live.NestedObject("status").IntField
	// No status has that number, so assume that all old pods are available.
	pods := count("availableReplicas") - (count("replicas") - count("updatedReplicas"))
	switch {
	case live.UnobservedVersion() != "":
		return
	case t.Ref.HasKind("daemonSet"):
		pods = count("numberAvailable") - (count("currentNumberScheduled") - count("updatedNumberScheduled"))
	case t.Ref.HasKind("replicaSet", "job"): // They have no old pods.
		pods = count("availableReplicas") + count("succeeded")
	}
	if t.MaxUpdatedPods == nil || pods > *t.MaxUpdatedPods {
		t.MaxUpdatedPods, t.ProgressedAt = &pods, time.Now()
	}
}

// selectSteps returns the steps whose objects the health check reads.
func (c *Checker) selectSteps(ctx context.Context, steps []plan.Step) []checkedStep {
	var selected []checkedStep
	for _, step := range steps {
		if awaited := c.needsHealthCheck(ctx, step); awaited || plan.NeedsFingerprint(step) {
			selected = slices.DeleteFunc(selected, func(s checkedStep) bool { return s.Ref.Key() == step.Ref.Key() })
			selected = append(selected, checkedStep{Step: step, needsHealthCheck: awaited})
		}
	}
	return selected
}

// needsHealthCheck reports whether the member's policy waits for the object that a step leaves behind.
func (c *Checker) needsHealthCheck(ctx context.Context, step plan.Step) bool {
	policy := c.Policy.For(c.MemberName)
	switch {
	case step.IsTrafficPatch || step.Op.GetDelete() != nil:
		return false
	case step.Ref.IsWorkload():
		return true
	case step.Manifest != nil:
		return policy.ShouldWaitFor(step.Manifest)
	case step.Ref.IsNativeKind():
		return false
	}
	// A patch or a scale has no manifest, so only the live object shows whether it has opted in. If the object cannot
	// be read, assume that it has.
	live, a := c.Client.Get(ctx, c.MemberName, step.Ref)
	return !a.OK() || policy.ShouldWaitFor(live)
}

// readCurrentStatus reads and assesses a step's object. The first read after a change waits briefly for the object's
// controller, because the object cannot be healthy before the controller has seen the change.
func (c *Checker) readCurrentStatus(ctx context.Context, step plan.Step) objectStatus {
	t := c.Detail.Objects[step.Ref.Key()]
	version := t.UnobservedVersion
	if version == "" {
		return c.readHealth(ctx, step, "", 0)
	}
	t.UnobservedVersion = ""
	c.Detail.Objects[step.Ref.Key()] = t
	// Count from the start of the check, so that the waits for several objects do not add up. Leave half of the
	// remaining time, so that a short timeout still reports the object's status.
	wait := WatchTimeout - time.Since(c.Detail.FirstCheckAt)
	if deadline, hasDeadline := ctx.Deadline(); hasDeadline {
		wait = min(wait, time.Until(deadline)/2)
	}
	return c.readHealth(ctx, step, version, wait)
}

// awaitChange returns an object's latest status when the object changes, when its fail-after limit expires, or at the
// given time.
func (c *Checker) awaitChange(ctx context.Context, step plan.Step, last objectStatus,
	until time.Time) objectStatus {
	if last.failsBefore(until) {
		until = last.failsAt
	}
	if !last.healthyAt.IsZero() && last.healthyAt.Before(until) {
		until = last.healthyAt
	}
	start := time.Now()
	o := c.readHealth(ctx, step, last.resourceVersion, time.Until(until))
	if o.result == nil && (o.resourceVersion == last.resourceVersion || o.resourceVersion == "") {
		// Sleep to avoid a busy loop. The read returns immediately if the agent is disconnected or too old to support
		// watching.
		_ = backoff.Sleep(ctx, member.RetryInterval-time.Since(start)) // The caller checks ctx.
	}
	return o
}

// readHealth is like readObjectStatus, but also compares the object with the time when its member became healthy.
func (c *Checker) readHealth(ctx context.Context, step plan.Step, afterVersion string,
	wait time.Duration) objectStatus {
	key, o := step.Ref.Key(), c.readObjectStatus(ctx, step, afterVersion, wait)
	switch isHealthy := o.isHealthy(); {
	case o.live == nil || !isHealthy && (o.result != nil || !c.Detail.WasHealthy):
		return o
	case !c.Detail.WasHealthy: // A container may restart until all of the member's objects are healthy.
		c.updateSoak(key, func(s *history.SoakedObject) { s.Restarts = nil })
	case !isHealthy && !o.problem.IsDegraded && isOnlyScaling(c.Detail.Objects[key].Soak, o.live):
		o.result = &rollout.Result{Code: rollout.Success}
	}
	if !c.IsNewRevision(key) {
		return o
	}
	switch r := c.checkRestarts(ctx, key, o); r.Code {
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
	t, tracked := c.Detail.Objects[key]
	if !tracked {
		t.Ref = step.Ref
	}
	get := member.NewGet(t.Ref)
	get.Diagnose, get.ManagedFields = t.Ref.IsWorkload(), !t.Ref.IsWorkload()
	get.WaitAfterVersion = t.JobVersion
	if afterVersion != "" && wait > 0 && (t.JobVersion != "" || !t.Ref.HasKind("job")) {
		// Round up, so that the agent does not respond just before a fail-after limit expires.
		get.WaitAfterVersion, get.WaitMs = afterVersion, uint32((wait + time.Millisecond - 1).Milliseconds())
	}
	live, a := c.Client.GetObject(ctx, c.MemberName, get)
	if !a.OK() {
		// Near the deadline, wait for ctx to end. The agent can abort the read slightly earlier, and that error must
		// not replace the reason why the object is unhealthy.
		if deadline, _ := ctx.Deadline(); time.Until(deadline) < member.RetryInterval {
			<-ctx.Done()
		}
		reason := t.Ref.String() + ": " + a.ToProblem(nil, step.MayTouchSecret).Reason
		return objectStatus{problem: rollout.Problem{ReasonCode: a.ReasonCode(), Reason: reason}}
	}
	defer func() { c.Detail.Objects[key] = t }()
	current := a.Decoder.ContentFingerprint(live)
	if t.FingerprintAfter == nil { // Release 0.2.0 stored no fingerprint after a change, so use the current one.
		t.FingerprintAfter = new(live.Fingerprint())
	}
	finalResult := func(verdict rollout.ResultCode, format string, args ...any) objectStatus {
		result := &rollout.Result{Code: verdict}
		if verdict != rollout.Success {
			result.Problem = rollout.Problemf(reasoncode.ConcurrentChange, format, args...)
		}
		return objectStatus{result: result, live: live, restartCount: a.Outcome.RestartCount}
	}
	switch {
	case live == nil && t.Ref.IsJobOrPod():
		return finalResult(rollout.Failure, "%s was deleted before its result was known", t.Ref)
	case live == nil:
		return finalResult(rollout.Conflict, "%s was deleted", t.Ref)
	case !t.FingerprintAfter.Matches(current) && !c.isRoutine(key) && !diff.IsOnlyFilledIn(step.Manifest, live):
		return finalResult(rollout.Conflict, "%s no longer has this change", t.Ref)
	case current.Replicas < t.FingerprintAfter.Replicas && (current.Replicas == 0 || step.Op.GetScale() != nil):
		// Treat a scale-down as a conflict, because a broken workload looks healthy once its pods are gone.
		return finalResult(rollout.Conflict, "%s was scaled down to %d replicas", t.Ref, current.Replicas)
	case step.Op.GetRolloutPause() != nil:
		return finalResult(rollout.Success, "")
	}
	recordProgress(&t, live)
	// A cause that is older than the rollout gets the full fail-after limit, even if no pipeline started the rollout.
	for _, cause := range a.Outcome.GetCauses() {
		cause.AgeMs = min(cause.GetAgeMs(), uint64(time.Since(c.Detail.FirstCheckAt).Milliseconds()))
	}
	status := c.Policy.For(c.MemberName).Assess(live, a.Outcome.GetCauses())
	if status.TimeUntilHealthy > 0 {
		status.TimeUntilHealthy = c.limitUptimeWait(&t, a.Outcome, status.TimeUntilHealthy)
		if status.TimeUntilHealthy <= 0 {
			status = c.Policy.For(c.MemberName).Assess(live, nil)
		}
	}
	// The status of a custom resource and the causes of a workload can quote any part of the manifest.
	mayQuoteSecret := step.MayTouchSecret && (!t.Ref.IsWorkload() || len(a.Outcome.GetCauses()) > 0)
	if mayQuoteSecret && status.Reason != "" {
		// Drop the end of a truncated reason, because it can start within a value, which redaction does not recognize.
		status.Reason = redact.Text(step.Op, strings.SplitAfter(status.Reason, "…")[0])
	}
	problem := member.HealthProblem(status, mayQuoteSecret).WithPrefix(t.Ref.String() + ": ")
	problem.IsDegraded = status.IsDegraded
	switch status.State {
	case health.Healthy:
		t.RanToCompletion = t.Ref.HasKind("job") || t.Ref.HasKind("pod") &&
			live.NestedObject("status").StringField("phase") == "Succeeded"
		t.Soak = withHealthyState(t.Soak, live)
		return finalResult(rollout.Success, "")
	case health.Failed:
		if status.OverridesClouddriver {
			c.OnEarlyFailure()
		}
		return objectStatus{result: &rollout.Result{Code: rollout.Failure, Problem: problem}}
	}
	o := objectStatus{live: live, problem: problem, restartCount: a.Outcome.RestartCount,
		resourceVersion: live.ResourceVersion()}
	if status.TimeUntilFailure > 0 {
		o.failsAt = time.Now().Add(status.TimeUntilFailure)
	}
	o.namesProbe = slices.ContainsFunc(a.Outcome.GetCauses(), func(cause *linkv1.Cause) bool {
		return cause.GetType() == linkv1.Cause_TYPE_PROBE_FAILURE
	})
	if status.TimeUntilHealthy > 0 {
		o.healthyAt = time.Now().Add(status.TimeUntilHealthy)
	}
	return o
}

// isRoutine reports whether the plan only scales or restarts an object, so that its version may change meanwhile.
func (c *Checker) isRoutine(key string) bool {
	return !slices.ContainsFunc(c.Plan.Steps, func(s plan.Step) bool { return s.Ref.Key() == key && !s.IsRoutine() })
}
