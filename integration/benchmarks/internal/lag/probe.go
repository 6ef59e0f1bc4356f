// Package lag measures the time from a change in a fake cluster until it is readable in Clouddriver's tables.
package lag

import (
	"context"
	"database/sql"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/internal/wake"
	"github.com/fairlead/fairlead/proto/cats"
	"github.com/fairlead/fairlead/testenv/fakekube"
)

const (
	// PollInterval is how often the table is polled. Each lag is too high by up to this much.
	PollInterval = 20 * time.Millisecond
	// accountProbeInterval is the minimum time between the pods of one account, so that a quiet account stays quiet.
	accountProbeInterval = 100 * time.Millisecond
	// maxPolledPods limits a poll to the oldest missing pods, so that polling does not slow down a lagging cache.
	maxPolledPods = 100
	// drainTimeout limits the wait for the last pod.
	drainTimeout = 5 * time.Minute
)

// Measure creates pods in the applications in turn until end, at least minInterval apart, and returns the seconds until
// each pod could be read from the database. Unlike the agent's own metric, that includes the time for which an event
// waits in its watch.
func Measure(ctx context.Context, db *sql.DB, minInterval time.Duration, apps []*fakekube.Application,
	end time.Time) ([]float64, error) {
	ctx, cancel := context.WithDeadline(ctx, end.Add(drainTimeout))
	defer cancel()
	interval := max(minInterval, accountProbeInterval/time.Duration(len(apps)))
	var lags []float64
	var missing []any
	createdAt, next := map[string]time.Time{}, time.Now().Add(PollInterval)
	for range wake.Every(ctx, PollInterval) {
		stored, err := findPods(ctx, db, missing[:min(len(missing), maxPolledPods)])
		if err != nil {
			return nil, err
		}
		for _, id := range stored {
			lags = append(lags, time.Since(createdAt[id]).Seconds())
			missing = slices.DeleteFunc(missing, func(other any) bool { return other == id })
		}
		// Catch up after a slow poll. Otherwise, a stall would have too few samples.
		for len(createdAt) == 0 || next.Before(end) && next.Before(time.Now()) {
			a := apps[len(createdAt)%len(apps)]
			id, err := cats.MySQL.ID(cats.Key{Type: "pod", Scope: a.Namespace, Name: a.AddPod()}, a.Cluster.Name)
			if err != nil {
				return nil, err
			}
			createdAt[id], missing, next = next, append(missing, id), next.Add(interval)
		}
		if len(missing) == 0 && !next.Before(end) {
			return lags, nil
		}
	}
	return nil, ctx.Err()
}

// findPods returns those of the row IDs that are in the cache.
func findPods(ctx context.Context, db *sql.DB, ids []any) (stored []string, err error) {
	if len(ids) == 0 {
		return nil, nil
	}
	rows, err := db.QueryContext(ctx,
		"SELECT id FROM cats_v1_pod WHERE id IN (?"+strings.Repeat(",?", len(ids)-1)+")", ids...)
	if err != nil {
		return nil, err
	}
	defer func() { _ = rows.Close() }()
	for rows.Next() {
		var id string
		if err := rows.Scan(&id); err != nil {
			return nil, err
		}
		stored = append(stored, id)
	}
	return stored, rows.Err()
}
