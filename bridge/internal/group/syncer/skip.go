package syncer

import (
	"cmp"

	"github.com/fairlead/fairlead/bridge/internal/group/compare"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file skips the items that no sync can apply, whichever change is newer.

// findObstacle returns why not even a sync that overwrites can apply an object.
func findObstacle(d compare.Difference) rollout.Problem {
	switch {
	case d.Action == diff.Unknown:
		return rollout.Problemf(d.ReasonCode, "%s", d.Note)
	case d.IsTerminating:
		return rollout.Problemf(reasoncode.Terminating, "skipped: it is being deleted; sync again when it is gone")
	case d.HasEarlierValues && d.Step.Manifest.IsVersioned(): // Running pods may use the version.
		return rollout.Problemf(reasoncode.VersionConflict,
			"the values have changed since this version was deployed; deploy again to create a new version")
	case d.IsOtherVersion:
		return rollout.Problemf(reasoncode.VersionConflict,
			"this version already exists with different content; deploy again to create a new version")
	case len(d.Unrepaired) > 0 && len(d.Unrepaired) >= len(d.Writes):
		return unrepairedProblem(d.Unrepaired[0].Field)
	}
	return rollout.Problem{}
}

func unrepairedProblem(field string) rollout.Problem {
	return rollout.Problemf(reasoncode.Mismatch,
		"an apply does not repair %s; edit the resource in the cluster, or delete it there and sync again", field)
}

// skipUsersOfOtherVersions skips the items of one member that would use a version with the wrong content.
func skipUsersOfOtherVersions(items []*item) {
	for _, version := range items {
		if !version.IsOtherVersion {
			continue
		}
		for _, it := range items {
			if it.uses(version) {
				it.problem = cmp.Or(it.problem, rollout.Problemf(reasoncode.Blocked,
					"skipped: it uses %s; deploy again", formatKey(version.Object.Key)))
			}
		}
	}
}
