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
		for range 2*maxConcurrentLists + 1 {
			go func() {
				if _, err := handle(t.Context(), statusRequest{}); connect.CodeOf(err) == connect.CodeUnavailable {
					rejected.Add(1)
				}
			}()
		}

		time.Sleep(2 * listQueueTimeout)
		if started.Load() != 2*maxConcurrentLists || rejected.Load() != 1 {
			t.Errorf("%d requests started, and %d were rejected", started.Load(), rejected.Load())
		}
	})
}
