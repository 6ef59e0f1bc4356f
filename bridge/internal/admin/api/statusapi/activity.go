package statusapi

import (
	"context"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/admin/api/respond"
	"github.com/fairlead/fairlead/bridge/internal/core/session/agentmetrics"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

const (
	// activityPeriod is the period that GetActivity covers.
	activityPeriod = time.Hour
	// activityCacheTTL is how long a response is cached. Every open console page polls, and each query aggregates rows
	// in the database.
	activityCacheTTL = 4 * time.Second
)

// ActivityHandler serves statistics about operations and cache lag for the last hour.
type ActivityHandler struct {
	OperationCounts func(ctx context.Context, within time.Duration,
		accounts *store.AccountSet) ([]store.OperationsPerMinute, error)
	CommitLatencies func() []agentmetrics.CommitLatency
	cachedResponse  atomic.Pointer[cachedActivity]
}

// cachedActivity holds the last result of GetActivity, which is reused for activityCacheTTL.
type cachedActivity struct {
	computedAt    time.Time
	minuteBuckets []*adminv1.Minute
}

// GetActivity returns per-minute operation counts and cache lag for the last hour.
func (a *ActivityHandler) GetActivity(ctx context.Context,
	_ *connect.Request[adminv1.GetActivityRequest]) (*connect.Response[adminv1.GetActivityResponse], error) {
	now := time.Now()
	if accounts := admin.VisibilityFromContext(ctx).AccountSet(); accounts != nil {
		// The cached response and the cache lag cover all accounts.
		operations, err := a.OperationCounts(ctx, activityPeriod, accounts)
		if err != nil {
			return nil, respond.Unavailable(err)
		}
		return connect.NewResponse(&adminv1.GetActivityResponse{Minutes: bucketByMinute(now, operations, nil)}), nil
	}
	if last := a.cachedResponse.Load(); last != nil && now.Sub(last.computedAt) < activityCacheTTL {
		return connect.NewResponse(&adminv1.GetActivityResponse{Minutes: last.minuteBuckets}), nil
	}
	operations, err := a.OperationCounts(ctx, activityPeriod, nil)
	if err != nil {
		return nil, respond.Unavailable(err)
	}
	minutes := bucketByMinute(now, operations, a.CommitLatencies())
	a.cachedResponse.Store(&cachedActivity{now, minutes})
	return connect.NewResponse(&adminv1.GetActivityResponse{Minutes: minutes}), nil
}

// bucketByMinute merges operation counts and commit latencies into one bucket for each minute of the last hour.
func bucketByMinute(now time.Time, operations []store.OperationsPerMinute,
	commits []agentmetrics.CommitLatency) []*adminv1.Minute {
	const count = int(activityPeriod / time.Minute)
	first := now.Truncate(time.Minute).Add(-activityPeriod + time.Minute)
	minutes := make([]*adminv1.Minute, count)
	for i := range minutes {
		minutes[i] = &adminv1.Minute{Begins: timestamppb.New(first.Add(time.Duration(i) * time.Minute))}
	}
	bucketFor := func(start time.Time) *adminv1.Minute {
		if i := int(start.Sub(first) / time.Minute); !start.Before(first) && i < count {
			return minutes[i]
		}
		// Discard a sample outside the last hour. It is too old, or the database clock is ahead.
		return &adminv1.Minute{}
	}
	for _, o := range operations {
		m := bucketFor(time.UnixMilli(o.StartTime))
		m.Operations, m.Failed = o.TotalCount, o.FailedCount
	}
	for _, c := range commits {
		m := bucketFor(c.Minute)
		m.Changes, m.MedianMs, m.P99Ms = c.ChangeCount, uint64(c.Median.Milliseconds()), uint64(c.P99.Milliseconds())
	}
	return minutes
}
