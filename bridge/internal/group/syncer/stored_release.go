package syncer

import (
	"context"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/delivery"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// storedRelease says what an automatic sync would lack to repeat the deploy of an object.
type storedRelease struct {
	lacksValues bool
	mayLackJobs bool
}

// explainWait describes a member whose automatic sync is delayed. It promises that sync only if the missed releases
// were stored completely.
func (a advisor) explainWait(ctx context.Context, record *cachedRecord, gaps []delivery.Gap, wait Lag) Lag {
	if err := a.loadReleases(ctx, record, gaps); err != nil {
		wait.Fix = `the stored release cannot be read; see "` + a.command + ` --dry-run"`
		return wait
	}

	lag := wait
	for _, gap := range gaps {
		value, _ := record.releases.Load(gap.Key)
		release, _ := value.(storedRelease)
		if release.lacksValues {
			return a.explainBlocker(delivery.Blocker{Code: reasoncode.ValuesNotDeployed}, record.Lease)
		}
		if release.mayLackJobs {
			lag.Fix = "if the release had verification Jobs, deploy again; otherwise, " + wait.Fix
		}
	}
	return lag
}

// loadReleases adds the objects of gaps to record.releases.
func (a advisor) loadReleases(ctx context.Context, record *cachedRecord, gaps []delivery.Gap) error {
	var keys []string
	for _, gap := range gaps {
		if _, isLoaded := record.releases.Load(gap.Key); !isLoaded {
			keys = append(keys, gap.Key)
		}
	}
	if len(keys) == 0 {
		return nil
	}

	rows, err := a.desiredState.FindGroupObjects(ctx, a.spec.Name, keys)
	if err != nil {
		return err
	}
	releases := map[string]storedRelease{}
	for _, row := range rows {
		object, err := a.desiredState.Decode(ctx, a.spec, row)
		if err != nil {
			return err
		}
		releases[row.Object] = storedRelease{
			lacksValues: !object.HasKnownValues(),
			mayLackJobs: object.RolloutID() == "",
		}
	}
	for _, key := range keys { // A deleted object has no row.
		record.releases.Store(key, releases[key])
	}
	return nil
}
