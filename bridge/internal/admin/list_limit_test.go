package admin

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
)

type statusRequest struct{ connect.AnyRequest }

func (statusRequest) Spec() connect.Spec {
	return connect.Spec{Procedure: adminv1connect.AdminServiceGetStatusProcedure}
}

func TestLimitLists_QueuesRequestsUntilTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var started, rejected atomic.Int32
		handle := limitLists()(func(context.Context, connect.AnyRequest) (connect.AnyResponse, error) {
			started.Add(1)
			time.Sleep(listQueueTimeout - time.Second)
			return nil, nil
		})
		for range 2*maxConcurrentStatuses + 1 {
			go func() {
				if _, err := handle(t.Context(), statusRequest{}); connect.CodeOf(err) == connect.CodeUnavailable {
					rejected.Add(1)
				}
			}()
		}

		time.Sleep(2 * listQueueTimeout)
		if started.Load() != 2*maxConcurrentStatuses || rejected.Load() != 1 {
			t.Errorf("%d requests started, and %d were rejected", started.Load(), rejected.Load())
		}
	})
}

type accountsRequest struct{ connect.AnyRequest }

func (accountsRequest) Spec() connect.Spec {
	return connect.Spec{Procedure: adminv1connect.AdminServiceListAccountsProcedure}
}

func TestLimitLists_ServesStatusWhileListsAreBlocked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		handle := limitLists()(func(ctx context.Context, r connect.AnyRequest) (connect.AnyResponse, error) {
			if _, isList := r.(accountsRequest); isList {
				<-ctx.Done()
			}
			return nil, nil
		})
		for range maxConcurrentLists {
			go func() { _, _ = handle(t.Context(), accountsRequest{}) }()
		}
		synctest.Wait()

		if _, err := handle(t.Context(), statusRequest{}); err != nil {
			t.Error(err)
		}
	})
}
