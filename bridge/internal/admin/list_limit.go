package admin

import (
	"context"
	"fmt"
	"sync"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
)

const (
	// maxConcurrentLists lets the lists of a console page wait for a slow database together.
	maxConcurrentLists = 3
	// maxConcurrentStatuses is a separate limit, so that slow lists cannot delay the report of their cause.
	maxConcurrentStatuses = 2
	// maxConcurrentDiagnoses is a separate limit, because the doctor can wait a minute for other services.
	maxConcurrentDiagnoses = 2
	listQueueTimeout       = 30 * time.Second
)

// ListLimiter limits the concurrent requests that hold a copy of the fleet, which takes about 1 kB for each account.
// Its capacity is the limit.
type ListLimiter chan struct{}

// Acquire waits for a slot. release may be called more than once.
func (l ListLimiter) Acquire(ctx context.Context) (release func(), err error) {
	select {
	case l <- struct{}{}:
		return sync.OnceFunc(func() { <-l }), nil
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-time.After(listQueueTimeout):
		return nil, connect.NewError(connect.CodeUnavailable, fmt.Errorf(
			"the bridge is busy with other requests that list the fleet (waited %s); retry later", listQueueTimeout))
	}
}

// limitLists returns an interceptor that queues the procedures that copy the fleet. A slow client holds no slot,
// because an interceptor runs after the request is read and before the response is written.
func limitLists() connect.UnaryInterceptorFunc {
	lists := make(ListLimiter, maxConcurrentLists)
	limiters := map[string]ListLimiter{
		adminv1connect.AdminServiceGetStatusProcedure:    make(ListLimiter, maxConcurrentStatuses),
		adminv1connect.AdminServiceGetAccountProcedure:   lists,
		adminv1connect.AdminServiceListAccountsProcedure: lists,
		adminv1connect.AdminServiceListAgentsProcedure:   lists,
		adminv1connect.AdminServiceDiagnoseProcedure:     make(ListLimiter, maxConcurrentDiagnoses),
		// This procedure waits as long as the database does, which must not delay the status.
		adminv1connect.AdminServiceListTokensProcedure: make(ListLimiter, 1),
	}
	return func(next connect.UnaryFunc) connect.UnaryFunc {
		return func(ctx context.Context, r connect.AnyRequest) (connect.AnyResponse, error) {
			limiter, isLimited := limiters[r.Spec().Procedure]
			if !isLimited {
				return next(ctx, r)
			}
			release, err := limiter.Acquire(ctx)
			if err != nil {
				return nil, err
			}
			defer release()
			return next(ctx, r)
		}
	}
}
