package builtin

import (
	"context"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

const (
	// replicaTimeout is how long a replica counts as running without renewing its report. It outlasts a restart of the
	// replica's bridge.
	replicaTimeout = 30 * time.Second
	// oldReplicaTimeout is the same for a plugin that only reports once a minute.
	oldReplicaTimeout = 90 * time.Second
)

// replica is the last report of a Clouddriver replica. Its times are those of the database.
type replica struct {
	Report

	reportedAt time.Time
	readAt     time.Time
}

func (r replica) isRunningAt(t time.Time) bool {
	if r.hasOwners() {
		return t.Sub(r.reportedAt) < replicaTimeout
	}
	return t.Sub(r.reportedAt) < oldReplicaTimeout
}

// lastRunning returns the replicas that were running at the time of the latest report.
func lastRunning(replicas []replica) []replica {
	if len(replicas) == 0 {
		return nil
	}
	latest := slices.MaxFunc(replicas, func(a, b replica) int { return a.reportedAt.Compare(b.reportedAt) })
	return slices.DeleteFunc(slices.Clone(replicas), func(r replica) bool { return !r.isRunningAt(latest.reportedAt) })
}

type replicaQuery func(ctx context.Context, withAccounts bool) ([]store.BuiltInReplica, error)

// replicaReader lets concurrent callers share their queries, and reads the accounts only after a change.
type replicaReader struct {
	query replicaQuery

	// lock is a channel so that waiting for it can be canceled. It guards the fields below.
	lock      chan struct{}
	queriedAt time.Time
	replicas  []replica
	reports   map[string]Report // by digest
}

func newReplicaReader(query replicaQuery) *replicaReader {
	return &replicaReader{query: query, lock: make(chan struct{}, 1)}
}

// read returns the result of a query that began at most maxAge before the call. Callers must not modify the result.
func (r *replicaReader) read(ctx context.Context, maxAge time.Duration) ([]replica, error) {
	oldest := time.Now().Add(-maxAge)
	select {
	case r.lock <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	defer func() { <-r.lock }()
	if r.queriedAt.After(oldest) {
		return r.replicas, nil
	}
	if err := r.refresh(ctx); err != nil {
		return nil, err
	}
	return r.replicas, nil
}

func (r *replicaReader) refresh(ctx context.Context) error {
	queriedAt := time.Now()
	rows, err := r.query(ctx, false)
	if err == nil && slices.ContainsFunc(rows, r.isNewReport) {
		rows, err = r.query(ctx, true)
	}
	if err != nil {
		return err
	}

	var replicas []replica
	reports := map[string]Report{}
	for _, row := range rows {
		report, isKnown := r.reports[row.Digest]
		if !isKnown {
			if report, err = decodeReport(row.AccountsJSON); err != nil {
				return err
			}
		}
		reports[row.Digest] = report
		replicas = append(replicas, replica{Report: report, reportedAt: row.ReportedAt, readAt: row.ReadAt})
	}
	r.queriedAt = queriedAt
	r.replicas = replicas
	r.reports = reports
	return nil
}

func (r *replicaReader) isNewReport(row store.BuiltInReplica) bool {
	_, isKnown := r.reports[row.Digest]
	return !isKnown
}
