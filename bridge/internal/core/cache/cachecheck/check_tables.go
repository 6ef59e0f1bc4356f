package cachecheck

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/proto/cats"
)

// checkTables makes row groups due in all accounts if they have lost their last row, or if their rows must move after a
// change of customResources.
func (s *Scheduler) checkTables(ctx context.Context, b budget) {
	isDue := len(s.takeAll(depthTables)) > 0
	needsFirstRead := s.populatedGroups == nil && b.periods[depthTables] > 0
	var suspects []cats.Group
	if isDue || needsFirstRead {
		var err error
		suspects, err = s.findEmptiedGroups(ctx)
		if err != nil && isDue && ctx.Err() == nil { // A failing first read is retried on every tick.
			s.opts.Log.Warn("failed to check for emptied cache tables; will retry", "error", err.Error())
		}
	}
	suspects = append(suspects, s.findRelocatedGroups()...)

	s.withPlanner(func(p *planner) {
		for _, group := range suspects {
			p.suspectGroup(time.Now(), group)
		}
	})
}

// findEmptiedGroups returns the row groups that have lost their last row since the previous call. The samples miss a
// rare kind unless they know an account that has it.
func (s *Scheduler) findEmptiedGroups(ctx context.Context) (emptied []cats.Group, err error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	populated, err := s.opts.Cache.PopulatedGroups(ctx)
	if err != nil {
		return nil, err
	}

	for group := range s.populatedGroups {
		if !populated[group] {
			emptied = append(emptied, group)
		}
	}
	s.populatedGroups = populated
	return emptied, nil
}

func (s *Scheduler) findRelocatedGroups() []cats.Group {
	relocated := s.opts.Cache.TakeRelocatedTypes()
	if len(relocated) == 0 {
		return nil
	}
	known := slices.AppendSeq(slices.Collect(maps.Keys(s.populatedGroups)), maps.Keys(s.sampler.samples))
	return slices.DeleteFunc(known, func(g cats.Group) bool { return !relocated[g.Type] && !relocated[g.RelType] })
}
