package operationsapi

import (
	"context"
	"testing"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// fakeHistory records the last filter. The real implementation is tested with a database.
type fakeHistory struct {
	lastFilter store.OperationFilter
	list       []store.Operation
	err        error
}

func (h *fakeHistory) Operations(_ context.Context, f store.OperationFilter) ([]store.Operation, error) {
	h.lastFilter = f
	return h.list, h.err
}

func (h *fakeHistory) OperationModes(context.Context) ([]store.OperationMode, error) {
	return nil, h.err
}

// finishedOperation returns an operation that succeeded. abandonedOperation returns one whose bridge died.
func finishedOperation() store.Operation {
	return store.Operation{ID: "7f", Account: "prod", Verb: "apply", Target: "web/Deployment x", Mutation: true,
		User: "ada", Bridge: "bridge-0", Agent: "i", Started: 1_800_000_000_000,
		Waited: 2 * time.Millisecond, Begun: 5 * time.Millisecond, Ended: 45 * time.Millisecond,
		Duration: 50 * time.Millisecond, Server: 30 * time.Millisecond, Outcome: "succeeded"}
}

func abandonedOperation() store.Operation {
	return store.Operation{ID: "8a", Account: "prod", Verb: "scale", Bridge: "bridge-0", Started: 1_800_000_000_000,
		Waited: -1, Begun: -1, Ended: -1, Duration: -1, Outcome: "running"}
}

func TestListOperations_OmitsUnknownTimes(t *testing.T) {
	h := &fakeHistory{list: []store.Operation{finishedOperation(), abandonedOperation()}}
	o := &OperationsHandler{History: h}
	response, err := o.ListOperations(t.Context(),
		connect.NewRequest(&adminv1.ListOperationsRequest{Account: "prod", SinceSeconds: 1 << 63, Mutations: true,
			Offset: 5}))
	if err != nil {
		t.Fatal(err)
	}
	list := response.Msg.GetOperations()
	if first := list[0]; first.GetStarted().AsTime().Sub(first.GetReceived().AsTime()) != 5*time.Millisecond ||
		first.GetServerMs() != 30 || first.GetUser() != "ada" {
		t.Errorf("%v", first)
	}
	if second := list[1]; second.GetSent() != nil || second.GetStarted() != nil || second.GetFinished() != nil ||
		second.GetAnswered() != nil {
		t.Errorf("%v", second)
	}
	if h.lastFilter.MaxAge <= 0 || h.lastFilter.Offset != 5 || !h.lastFilter.MutationsOnly ||
		h.lastFilter.Limit != defaultPageSize {
		t.Errorf("filter: %+v", h.lastFilter)
	}
	if _, err := o.ListOperations(t.Context(),
		connect.NewRequest(&adminv1.ListOperationsRequest{
			Limit: maxPageSize + 1})); connect.CodeOf(err) != connect.CodeInvalidArgument {
		t.Error(err)
	}
	for _, r := range []*adminv1.SetOperationsModeRequest{{Pattern: "prod-*", Mode: "sometimes"},
		{Pattern: "", Mode: "failover"}} {
		if _, err := o.SetOperationsMode(t.Context(),
			connect.NewRequest(r)); connect.CodeOf(err) != connect.CodeInvalidArgument {
			t.Errorf("%v: %v", r, err)
		}
	}
}
