package check

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file runs the SoakCheck action: it verifies that one member stays healthy for a few seconds.

// MaxSoakWatches limits the objects that one check watches, because each watch counts toward the agent's limit of
// concurrent operations. An object beyond the limit is read once in each check instead.
const MaxSoakWatches = 8

// withHealthyState returns s with the pod counts of a healthy object.
func withHealthyState(s history.SoakedObject, live kube.Object) history.SoakedObject {
	ready, desired := live.CountPods()
	s.DesiredPods = desired
	if live.Ref().IsController() || ready > 0 {
		s.ReadyPods = &ready
	}
	return s
}

// isOnlyScaling reports whether a progressing object has a new size, and has lost no ready pod that it still needs.
func isOnlyScaling(s history.SoakedObject, live kube.Object) bool {
	ready, desired := live.CountPods()
	if desired == s.DesiredPods {
		return false
	}
	return s.ReadyPods == nil || ready >= min(*s.ReadyPods, desired)
}

// Soak checks that the awaited objects of a member are healthy during all of a.Duration.
func (c *Checker) Soak(ctx context.Context, a rollout.SoakCheck) rollout.Result {
	p := c.Plan
	if p.PlanningFailed() {
		return rollout.Result{Problem: p.Problem}
	}
	c.Client = c.Client.ForPolling().WithRepeatedReads()
	readCtx, cancel := context.WithTimeout(ctx, a.Duration+member.ReadTimeout)
	defer cancel()
	c.steps = slices.DeleteFunc(c.selectSteps(readCtx, p.Steps), func(s checkedStep) bool {
		return c.Detail.Objects[s.Ref.Key()].RanToCompletion
	})
	start := time.Now()
	result := c.soakObjects(readCtx, a)
	result.IsUnproven = c.isUnproven()
	result.IsAgentExpected = !c.Client.AgentExpectedAt().IsZero()
	switch {
	case result.Code == rollout.Unknown:
		_ = backoff.Sleep(ctx, member.RetryInterval-time.Since(start)) // Avoid a busy loop if reads fail immediately.
	case result.Code != rollout.Success && ctx.Err() == nil:
		c.OnSoakFailure()
		result.Problem = result.WithPrefix("failed during the soak: ")
	}
	return result
}

// soakObjects watches the awaited objects concurrently, and then reads the objects that it could not watch. It returns
// the worst result.
func (c *Checker) soakObjects(ctx context.Context, a rollout.SoakCheck) rollout.Result {
	watched, polled := c.splitSoaked(a.IsLast)
	end := time.Now().Add(a.Duration)
	result := c.watchObjects(ctx, watched, end, a.IsLast)
	if result.Code != rollout.Success {
		return result
	}
	if err := backoff.Sleep(ctx, time.Until(end)); err != nil {
		return interruptedCheck()
	}

	for _, batch := range splitAwaited(polled) {
		resultOf := readEach(ctx, c, batch, func(c *Checker, s checkedStep) (rollout.Result, bool) {
			r := c.soakObject(ctx, s.Step, 0, a.IsLast)
			return r, r.Code == rollout.Success
		})
		for i := range batch {
			result = resultOf(i)
			if result.Code != rollout.Success {
				return result
			}
		}
	}
	return result
}

// splitSoaked returns the objects that one check of a soak watches, and those that it reads once.
func (c *Checker) splitSoaked(isLast bool) (watched []plan.Step, polled []checkedStep) {
	// Read the objects without a health check only at the end of the soak, unless they are the only objects.
	readAll := isLast || !slices.ContainsFunc(c.steps, func(s checkedStep) bool { return s.needsHealthCheck })
	for _, s := range c.steps {
		switch {
		case s.needsHealthCheck && len(watched) < MaxSoakWatches:
			watched = append(watched, s.Step)
		case s.needsHealthCheck || readAll:
			polled = append(polled, s)
		}
	}
	return watched, polled
}

// watchObjects runs soakObject for all steps concurrently, and returns the worst result.
func (c *Checker) watchObjects(ctx context.Context, steps []plan.Step, end time.Time,
	isLast bool) rollout.Result {
	results := make([]rollout.Result, len(steps))
	checkers := make([]*Checker, len(steps))
	var wg sync.WaitGroup
	for i, step := range steps {
		checkers[i] = c.forObject(step.Ref.Key())
		wg.Go(func() { results[i] = checkers[i].soakObject(ctx, step, time.Until(end), isLast) })
	}
	wg.Wait()

	worst := rollout.Result{Code: rollout.Success}
	for i := range steps {
		maps.Copy(c.Detail.Objects, checkers[i].Detail.Objects)
		if isWorse(results[i], worst) {
			worst = results[i]
		}
	}
	return worst
}

// isWorse reports whether a result takes precedence over an earlier one. The order is the first failure, replaced pods,
// any other unknown result, and success.
func isWorse(r, earlier rollout.Result) bool {
	switch {
	case r.Code == rollout.Success:
		return false
	case earlier.Code == rollout.Success:
		return true
	case earlier.Code == rollout.Unknown:
		return r.Code != rollout.Unknown || r.PodsWereReplaced
	}
	return false
}

// soakObject assesses every version of an object during the given time, or only the current version if that time is
// zero. It then checks that the object's containers have not restarted.
func (c *Checker) soakObject(ctx context.Context, step plan.Step, duration time.Duration,
	isLast bool) rollout.Result {
	key := step.Ref.Key()
	end := time.Now().Add(duration)
	version := c.Detail.Objects[key].Soak.HealthyVersion
	c.updateSoak(key, func(s *history.SoakedObject) { s.HealthyVersion = "" })
	for {
		start := time.Now()
		o := c.readObjectStatus(ctx, step, version, time.Until(end))
		if r := c.assessSoakStatus(ctx, key, o); r.Code != rollout.Success {
			return r
		}

		previous := version
		version = o.live.ResourceVersion()
		done := !time.Now().Before(end) || c.Detail.Objects[key].RanToCompletion
		if r := c.checkSoakedPods(ctx, key, o, done && isLast); r.Code != rollout.Success {
			return r
		}
		if done {
			c.updateSoak(key, func(s *history.SoakedObject) { s.HealthyVersion = version })
			return rollout.Result{Code: rollout.Success}
		}

		// Avoid a busy loop if the read returned the same version immediately.
		if version == previous {
			if err := backoff.Sleep(ctx, min(member.RetryInterval-time.Since(start), time.Until(end))); err != nil {
				return interruptedCheck()
			}
		}
	}
}

// assessSoakStatus returns what the status of an object means for a soak.
func (c *Checker) assessSoakStatus(ctx context.Context, key string, o objectStatus) rollout.Result {
	if !o.isProgressing() {
		return *o.result
	}
	if o.live == nil {
		return unknownHealth(o.problem)
	}
	pods, r := c.readPods(ctx, key, o)
	if r.Code != rollout.Success {
		return r
	}
	c.updateSoak(key, func(s *history.SoakedObject) { s.PodsListedAt = time.Time{} })

	if o.mayBeRoutine && pods == nil {
		return unknownHealth(o.problem)
	}
	// An autoscaler, a new node or a drain is neither a failure nor proof of health.
	s := c.Detail.Objects[key].Soak
	if isOnlyScaling(s, o.live) || keepsReadyPods(s, o.live, pods) {
		return unknownHealth(o.problem)
	}
	return rollout.Result{Problem: o.problem}
}

// keepsReadyPods reports whether the pods that were ready, still exist and are still needed can all be ready. pods is
// nil if the object has no list of pods.
func keepsReadyPods(s history.SoakedObject, live kube.Object, pods []kube.Object) bool {
	if s.ReadyPods == nil {
		return false
	}
	ready, needed := live.CountPods()
	if pods != nil {
		needed = min(needed, countRemainingPods(s.ReadyPodUIDs, pods))
	}
	return ready >= min(*s.ReadyPods, needed)
}

func interruptedCheck() rollout.Result {
	return unknownHealth(rollout.Problemf(reasoncode.Interrupted, "the check was interrupted"))
}

func unknownHealth(problem rollout.Problem) rollout.Result {
	return rollout.Result{Code: rollout.Unknown, Problem: problem}
}

// updateSoak modifies what the rollout remembers about a tracked object.
func (c *Checker) updateSoak(key string, update func(*history.SoakedObject)) {
	if t, tracked := c.Detail.Objects[key]; tracked {
		update(&t.Soak)
		c.Detail.Objects[key] = t
	}
}
