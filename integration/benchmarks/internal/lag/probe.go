// Package lag measures the time from a change in a cluster until it is readable in Clouddriver's tables.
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
	probe := Probe{
		Interval:     max(minInterval, accountProbeInterval/time.Duration(len(apps))),
		PollInterval: PollInterval,
		AddPod: func(_ context.Context, n int) (Pod, error) {
			a := apps[n%len(apps)]
			return Pod{Account: a.Cluster.Name, Namespace: a.Namespace, Name: a.AddPod()}, nil
		},
	}
	return probe.Measure(ctx, db, end)
}

// Pod identifies a pod in a fleet.
type Pod struct{ Account, Namespace, Name string }

// Probe measures the lag of any clusters.
type Probe struct {
	// Interval is the time between two pods, and PollInterval is the time between two queries for missing pods.
	Interval, PollInterval time.Duration
	// AddPod creates the nth pod.
	AddPod func(ctx context.Context, n int) (Pod, error)
}

// Measure creates pods until end, and returns the seconds until each pod could be read from the database.
func (p Probe) Measure(ctx context.Context, db *sql.DB, end time.Time) ([]float64, error) {
	ctx, cancel := context.WithDeadline(ctx, end.Add(drainTimeout))
	defer cancel()
	var lags []float64
	var missing []any
	createdAt, next := map[string]time.Time{}, time.Now().Add(p.PollInterval)
	for range wake.Every(ctx, p.PollInterval) {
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
			pod, err := p.AddPod(ctx, len(createdAt))
			if err != nil {
				return nil, err
			}
			id, err := cats.MySQL.ID(cats.Key{Type: "pod", Scope: pod.Namespace, Name: pod.Name}, pod.Account)
			if err != nil {
				return nil, err
			}
			createdAt[id], missing, next = next, append(missing, id), next.Add(p.Interval)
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
