package desired

import (
	"context"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
)

// This file reads the live objects that a rollout has recorded for its rollback.

// maxResults limits the members whose objects are read, so that a commit takes no longer in a large group.
const maxResults = 20

// memberResults has what a rollout did to the live objects, by member and then by the key of a step.
type memberResults map[string]map[string]journal.ObjectChange

// loadResults returns the results of the first members that have succeeded, or nil if the commit needs none.
func (u *Update) loadResults(ctx context.Context) (memberResults, error) {
	isNeeded, err := u.needsResults(ctx)
	if err != nil || !isNeeded {
		return nil, err
	}

	results := memberResults{}
	for _, m := range u.Rollout.Members {
		if !m.HasSucceeded() || len(results) == maxResults {
			continue
		}
		results[m.Name], err = u.State.Journal.Previous.LoadChanges(ctx, u.RolloutID, m.Name)
		if err != nil {
			return nil, err
		}
	}
	return results, nil
}

// needsResults reports whether the rollout is a patch, or deploys an object that was patched or scaled.
func (u *Update) needsResults(ctx context.Context) (bool, error) {
	if u.Action != history.Deploy {
		return u.Action == history.Modify, nil
	}
	ctx, cancel := context.WithTimeout(ctx, journal.QueryTimeout)
	defer cancel()
	rows, err := u.State.FindGroupObjects(ctx, u.Spec.Name, u.keys())
	return slices.ContainsFunc(rows, func(row store.GroupObject) bool {
		return row.Replicas != nil || u.State.releaseOf(row).hasPatches()
	}), err
}
