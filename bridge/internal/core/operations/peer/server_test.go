package peer_test

import (
	"io"
	"slices"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	peerv1 "github.com/fairlead/fairlead/proto/gen/fairlead/peer/v1"
	"github.com/fairlead/fairlead/proto/link"
)

func testServerEndsRelay(t *testing.T, local, remote *testBridge) {
	connection, release, err := local.client.Connect(store.Bridge{Name: remote.name, Address: remote.address})
	must.NoError(t, err)
	defer release()
	open := func(session string) *peerv1.RelayRequest {
		return &peerv1.RelayRequest{Request: &peerv1.RelayRequest_Open{Open: &peerv1.OpenRelay{Session: session}}}
	}
	cancel := func(id string) *peerv1.RelayRequest {
		return &peerv1.RelayRequest{Request: &peerv1.RelayRequest_Frame{Frame: &linkv1.OperationDown{Id: id,
			Frame: &linkv1.OperationDown_Cancel{Cancel: &linkv1.Cancel{}}}}}
	}
	type requests = []*peerv1.RelayRequest
	flood := append(requests{open("stuck")}, slices.Repeat(requests{cancel("op")}, 5000)...)

	for session, c := range map[string]struct {
		requests requests
		want     codes.Code
	}{
		"unopened": {requests{cancel("op")}, codes.InvalidArgument},
		"other":    {requests{open("unknown")}, codes.NotFound},
		"invalid":  {requests{open("invalid"), cancel("")}, codes.Unknown},
		"stuck":    {flood, codes.ResourceExhausted},
		"ending":   {requests{open("ending")}, codes.NotFound},
	} {
		agent := remote.openSession(session, session)
		stream, err := peerv1.NewPeerServiceClient(connection).Relay(must.Context(t, waitTimeout))
		must.NoError(t, err)
		for _, request := range c.requests {
			_ = stream.Send(request) // Recv returns the reason for a failure.
		}
		response, err := stream.Recv()
		if response.GetOpened() != nil {
			if session == "ending" {
				agent.disconnect() // A peer that did not set TakesClosing gets only the error.
			}
			response, err = stream.Recv()
		}
		if status.Code(err) != c.want {
			t.Errorf("%s: got %v, %v, want the code %s", session, response, err, c.want)
		}
	}

	// Without the announcement, the operations in transit would have an unknown outcome.
	agent, request := remote.openSession("announced", "i"), open("announced")
	request.GetOpen().TakesClosing = true
	stream, err := peerv1.NewPeerServiceClient(connection).Relay(must.Context(t, waitTimeout))
	must.NoError(t, err)
	must.NoError(t, stream.Send(request))
	_, err = stream.Recv()
	must.NoError(t, err)
	agent.disconnect()
	if response, err := stream.Recv(); response.GetClosing() == nil {
		t.Errorf("got %v, %v, want the announcement that the relay closes", response, err)
	}
	must.NoError(t, stream.CloseSend())
}

// An agent that ignored the precondition would delete an object that has replaced the intended object.
func testRelayKeepsAgentCapability(t *testing.T, local, remote *testBridge) {
	agent := fakeAgent{remote.router.OpenStream("s", "i", link.DeletePreconditions-1), remote, "s",
		&linkv1.Agent{Name: "agent", Instance: "i"}, map[string]bool{}}
	remote.directory.AddSession("s", agent.info, identity.Identity{}, func(string) {})
	agent.serve("a")
	current := remote.connect("current", "j", "b")
	must.Eventually(t, waitTimeout, "the accounts are known here", func() bool {
		_, foundA := local.registry.Get("a")
		_, foundB := local.registry.Get("b")
		return foundA && foundB
	})
	op := &linkv1.Operation{Operation: &linkv1.Operation_Delete{Delete: &linkv1.Delete{Kind: "pod", Uid: "1"}}}
	outcome, err := local.router.Run(must.Context(t, waitTimeout), "a", op, asMutation, io.Discard)
	if outcome.GetState() != linkv1.Outcome_STATE_NOT_STARTED || agent.NextFrame() != nil {
		t.Errorf("got %v, %v, want an operation that was not sent", outcome, err)
	}

	result := make(chan runResult, 1)
	go func() {
		outcome, err := local.router.Run(t.Context(), "b", op, asMutation, io.Discard)
		result <- runResult{outcome, err}
	}()
	id, _ := current.expectStart("the delete")
	current.complete(id)
	expectSuccess(t, "the delete", result)
}
