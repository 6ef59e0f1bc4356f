package check

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/readiness"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/planset"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

const (
	// WatchTimeout is how long an agent waits for an object to change before it responds to a read. It is short,
	// because the read counts toward the agent's limit of concurrent operations.
	WatchTimeout = 5 * time.Second
	// minJobTimeout is the minimum time that a Job may run, even if the group's timeout is shorter. It matches Orca's
	// timeout for a task.
	minJobTimeout = time.Hour
	// returnedAgentTimeout is the least time that a check has left when its agent returns.
	returnedAgentTimeout = 15 * time.Second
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
	// HasStageTimeout is true if the stage has set the timeout, which then also limits Jobs.
	HasStageTimeout bool
	// OnEarlyFailure is called for a failure that Clouddriver would not have reported yet.
	OnEarlyFailure, OnSoakFailure func()

	// steps contains one step for each object: the last step of the plan that changes the object.
	steps []checkedStep
}

// checkedStep is a step whose object a health check reads.
type checkedStep struct {
	plan.Step

	// needsHealthCheck is true if the object is a workload, or another resource that the policy waits for.
	needsHealthCheck bool
}

// WaitUntilHealthy waits until every awaited object in a member is healthy and every object still has the rollout's
// change.
func (c *Checker) WaitUntilHealthy(ctx context.Context, a rollout.HealthCheck,
	report func(rollout.Problem)) rollout.Result {
	if c.Detail.FirstCheckAt.IsZero() {
		c.Detail.FirstCheckAt = time.Now()
	}

	result := c.awaitObjects(ctx, a, report)
	if result.Code == rollout.Success {
		c.Detail.WasHealthy = true
	}
	result.IsUnproven = c.isUnproven()
	return result
}

func (c *Checker) awaitObjects(ctx context.Context, a rollout.HealthCheck,
	report func(rollout.Problem)) rollout.Result {
	if c.Plan.PlanningFailed() {
		return rollout.Result{Problem: c.Plan.Problem}
	}
	c.steps = c.selectSteps(ctx, c.Plan.Steps)
	timeout := a.Timeout
	hasJob := slices.ContainsFunc(c.steps, func(s checkedStep) bool { return s.Ref.HasKind("job") })
	if hasJob && !c.HasStageTimeout {
		timeout = max(timeout, minJobTimeout)
	}
	// Keep the reads out of the history, which already has the dry run and the change of each object.
	c.Client = c.Client.ForPolling().WithRepeatedReads()
	c.OnEarlyFailure = sync.OnceFunc(c.OnEarlyFailure) // Several concurrent reads can find a failure.

	problem := rollout.Problemf(reasoncode.Timeout, "the resource could not be read")
	reportIfNew := func(p rollout.Problem) {
		if p != problem {
			problem = p
			report(p)
		}
	}
	verifyAll := a.VerifyAllObjects
	since := time.Now()
	deadline := since.Add(timeout)
	for ctx.Err() == nil && time.Now().Before(deadline) {
		if result := c.checkObjects(ctx, deadline, verifyAll, reportIfNew); result != nil {
			return *result
		}
		verifyAll = true // Any object may have changed during the wait.
		if c.ProgressResetsTimeout {
			since = c.lastProgressSince(since)
		}
		deadline = since.Add(timeout)
		if afterReturn := c.Client.AgentExpectedAt().Add(returnedAgentTimeout); afterReturn.After(deadline) {
			deadline = afterReturn
		}
	}

	prefix := "not healthy after " + timeout.String()
	if c.ProgressResetsTimeout {
		prefix += " without progress"
	}
	setting := "readinessTimeout"
	if c.HasStageTimeout {
		setting = "stableManifestTimeoutMinutes"
	}
	return rollout.Result{Problem: problem.WithPrefix(prefix + " (" + setting + "): ")}
}

// checkObjects reads the objects, and watches the progressing ones in turn for up to WatchTimeout. It returns nil if
// the objects must be read again.
func (c *Checker) checkObjects(ctx context.Context, deadline time.Time, verifyAll bool,
	report func(rollout.Problem)) *rollout.Result {
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	steps := slices.DeleteFunc(slices.Clone(c.steps), func(s checkedStep) bool {
		isNeeded := verifyAll || s.needsHealthCheck
		return !isNeeded || c.Detail.Objects[s.Ref.Key()].RanToCompletion
	})
	pending, o := c.readWorstStatus(ctx, steps)

	until := time.Now().Add(WatchTimeout)
	for o.isProgressing() && ctx.Err() == nil {
		report(o.problem)
		if !time.Now().Before(until) {
			break
		}

		o = c.awaitChange(ctx, pending[0].Step, o, until)
		if o.isHealthy() {
			pending, o = c.readWorstStatus(ctx, pending[1:])
		}
		if o.isHealthy() && len(c.steps) > 1 { // The other objects may have changed during the wait.
			return nil
		}
	}
	return o.result
}

// selectSteps returns the steps whose objects the health check reads.
func (c *Checker) selectSteps(ctx context.Context, steps []plan.Step) []checkedStep {
	var selected []checkedStep
	for _, step := range steps {
		isAwaited := c.needsHealthCheck(ctx, step)
		if !isAwaited && !plan.NeedsFingerprint(step) {
			continue
		}
		selected = slices.DeleteFunc(selected, func(s checkedStep) bool { return s.Ref.Key() == step.Ref.Key() })
		selected = append(selected, checkedStep{Step: step, needsHealthCheck: isAwaited})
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
	case !readiness.MayHaveHealth(step.Ref):
		return false
	}
	// A patch or a scale has no manifest, so only the live object shows whether it has opted out. If the object cannot
	// be read, assume that it has not.
	live, a := c.Client.Get(ctx, c.MemberName, step.Ref)
	return !a.OK() || live == nil || policy.ShouldWaitFor(live)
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
	hasNewVersion := o.resourceVersion != "" && o.resourceVersion != last.resourceVersion
	if o.isProgressing() && !hasNewVersion {
		// Sleep to avoid a busy loop. The read returns immediately if the agent is disconnected.
		_ = backoff.Sleep(ctx, member.RetryInterval-time.Since(start)) // The caller checks ctx.
	}
	return o
}
