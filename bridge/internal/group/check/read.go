package check

import (
	"context"
	"maps"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
)

// This file reads the objects of one member concurrently.

// readWorstStatus returns the status of the first failed object, or else of the progressing object that will fail
// first, or else a success. pending has the progressing objects, starting with that one.
func (c *Checker) readWorstStatus(ctx context.Context, steps []checkedStep) (pending []checkedStep,
	worst objectStatus) {
	worst.result = &rollout.Result{Code: rollout.Success}
	for _, batch := range splitAwaited(steps) {
		statusOf := readEach(ctx, c, batch, func(c *Checker, s checkedStep) (objectStatus, bool) {
			o := c.readCurrentStatus(ctx, s.Step)
			return o, !o.hasFailed()
		})
		for i, s := range batch {
			o := statusOf(i)
			if o.hasFailed() {
				return nil, o
			}
			if o.isHealthy() {
				continue
			}

			if worst.isHealthy() || o.failsBefore(worst.failsAt) {
				pending = slices.Insert(pending, 0, s)
				worst = o
			} else {
				pending = append(pending, s)
			}
		}
	}
	return pending, worst
}

// splitAwaited returns the awaited objects and then the others, which is the order in which they must be read.
// Otherwise, someone could repair a ConfigMap by hand just after it was verified, and the workload would look healthy
// with a change that is not the rollout's.
func splitAwaited(steps []checkedStep) [2][]checkedStep {
	return [2][]checkedStep{
		slices.DeleteFunc(slices.Clone(steps), func(s checkedStep) bool { return !s.needsHealthCheck }),
		slices.DeleteFunc(slices.Clone(steps), func(s checkedStep) bool { return s.needsHealthCheck }),
	}
}

// readEach is like member.RunTogether. Each read gets its own checker, whose changes c receives with the result.
func readEach[R any](ctx context.Context, c *Checker, steps []checkedStep,
	read func(*Checker, checkedStep) (R, bool)) func(index int) R {
	type reading struct {
		result  R
		checker *Checker
	}
	readingOf := member.RunTogether(ctx, c.Client, c.MemberName, steps,
		func(client member.Client, s checkedStep) (reading, bool) {
			own := c.forObject(s.Ref.Key())
			own.Client = client
			result, ok := read(own, s)
			return reading{result, own}, ok
		})
	return func(i int) R {
		r := readingOf(i)
		maps.Copy(c.Detail.Objects, r.checker.Detail.Objects)
		return r.result
	}
}

// forObject returns a checker with its own copy of what the member's detail has for one object, which a read modifies.
func (c *Checker) forObject(key string) *Checker {
	detail := *c.Detail
	detail.Objects = map[string]history.TrackedObject{}
	if t, tracked := c.Detail.Objects[key]; tracked {
		detail.Objects[key] = t
	}

	own := *c
	own.Detail = &detail
	return &own
}
