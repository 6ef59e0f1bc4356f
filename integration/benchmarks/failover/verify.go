package failover

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/fairlead/fairlead/integration/internal/measurement"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/proto/cats"
)

// This file compares the cache tables with the clusters, row by row.

// cachedKinds maps each cached kind to its plural resource name.
var cachedKinds = map[cats.Type]string{"deployment": "deployments", "replicaSet": "replicasets", "pod": "pods",
	"service": "services"}

// versionsByID maps row IDs to resource versions.
type versionsByID map[string]int64

// clusterSnapshot holds the resources of all clusters, and each cluster's resource version, at one point in time.
type clusterSnapshot struct {
	objects  versionsByID
	versions map[string]int64
}

// snapshotClusters returns the current state of the clusters.
func (b *bench) snapshotClusters() clusterSnapshot {
	m := clusterSnapshot{objects: versionsByID{}, versions: map[string]int64{}}
	for _, c := range b.clusters {
		// Read the version before the resources, so that concurrent changes are newer than the snapshot.
		m.versions[c.Name] = c.Version()
		for kind, plural := range cachedKinds {
			for key, version := range c.Versions(plural) {
				m.objects["kubernetes.v2:infrastructure:"+string(kind)+":"+c.Name+":"+strings.ReplaceAll(key, "/",
					":")] = version
			}
		}
	}
	return m
}

// cachedVersions returns the cached resource versions of all accounts.
func (b *bench) cachedVersions(ctx context.Context) (versionsByID, error) {
	all := versionsByID{}
	for kind := range cachedKinds {
		if err := b.readCachedVersions(ctx, kind, all); err != nil {
			return nil, err
		}
	}
	return all, nil
}

func (b *bench) readCachedVersions(ctx context.Context, kind cats.Type, into versionsByID) error {
	rows, err := b.db.QueryContext(ctx,
		"SELECT id, CAST(JSON_VALUE(body, '$.attributes.manifest.metadata.resourceVersion') AS UNSIGNED) FROM "+
			cats.TableName("", kind, false))
	if err != nil {
		return err
	}
	defer func() { _ = rows.Close() }()
	for rows.Next() {
		var id string
		var version int64
		if err := rows.Scan(&id, &version); err != nil {
			return err
		}
		into[id] = version
	}
	return rows.Err()
}

// checkCaughtUp returns an error unless the cache has every change up to the snapshot m. Later changes are allowed.
// Each resource must be cached at its version in m or newer, unless it was deleted since. No row may remain for a
// resource that was deleted before m.
func (b *bench) checkCaughtUp(ctx context.Context, m clusterSnapshot) error {
	rows, err := b.cachedVersions(ctx)
	if err != nil {
		return err
	}
	after := b.snapshotClusters().objects
	missing, stale, orphaned := 0, 0, 0
	for id, version := range m.objects {
		row, cached := rows[id]
		_, exists := after[id]
		switch {
		case !cached && exists:
			missing++
		case cached && row < version:
			stale++
		}
	}
	for id, version := range rows {
		account := strings.Split(id, ":")[3]
		if _, existed := m.objects[id]; !existed && version <= m.versions[account] {
			orphaned++
		}
	}
	return mismatchError(len(m.objects), missing, stale, orphaned)
}

// checkInSync returns an error unless the cache matches the clusters exactly. The clusters must not change during the
// check.
func (b *bench) checkInSync(ctx context.Context) error {
	rows, err := b.cachedVersions(ctx)
	if err != nil {
		return err
	}
	objects := b.snapshotClusters().objects
	missing, stale, orphaned := 0, 0, 0
	for id, version := range objects {
		switch row, cached := rows[id]; {
		case !cached:
			missing++
		case row != version:
			stale++
		}
	}
	for id := range rows {
		if _, exists := objects[id]; !exists {
			orphaned++
		}
	}
	return mismatchError(len(objects), missing, stale, orphaned)
}

func mismatchError(objects, missing, stale, orphaned int) error {
	if missing+stale+orphaned == 0 {
		return nil
	}
	return fmt.Errorf("of %d objects %d have no row and %d an old one; %d rows have no object", objects, missing, stale,
		orphaned)
}

// pollUntil calls check until it succeeds or the timeout expires. It retries on all errors, because the database may be
// unavailable.
func pollUntil(ctx context.Context, timeout time.Duration, check func(ctx context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for {
		last := check(ctx)
		if last == nil {
			return nil
		}
		if backoff.Sleep(ctx, 250*time.Millisecond) != nil {
			return fmt.Errorf("no agreement after %s: %w", timeout, last)
		}
	}
}

// recordRecovery waits until the cache has every change up to the snapshot m, and records the time elapsed since the
// start or end of a fault.
func (b *bench) recordRecovery(ctx context.Context, what string, since time.Time, m clusterSnapshot,
	targetSeconds float64) error {
	if err := pollUntil(ctx, 10*time.Minute, func(ctx context.Context) error {
		return b.checkCaughtUp(ctx, m)
	}); err != nil {
		return err
	}
	took := time.Since(since).Seconds()
	line := measurement.Measurement{Description: what, Value: took, Unit: "s"}
	if targetSeconds > 0 {
		line.Target, line.Met = fmt.Sprintf("≤ %g s", targetSeconds), measurement.AtMost(took, targetSeconds)
	}
	b.Record(line)
	return nil
}

// awaitInSync changes one resource in each cluster and waits until every row matches its resource. Nothing else may
// change the clusters.
func (b *bench) awaitInSync(ctx context.Context) error {
	for i, c := range b.clusters {
		a := b.applications[2*i]
		c.Touch("deployments", a.Namespace, a.Name)
	}
	return pollUntil(ctx, 10*time.Minute, b.checkInSync)
}
