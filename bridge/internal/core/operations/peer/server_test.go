package peer_test

import (
	"slices"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	peerv1 "github.com/fairlead/fairlead/proto/gen/fairlead/peer/v1"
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
	} {
		remote.openSession(session, session)
		stream, err := peerv1.NewPeerServiceClient(connection).Relay(must.Context(t, waitTimeout))
		must.NoError(t, err)
		for _, request := range c.requests {
			_ = stream.Send(request) // Recv returns the reason for a failure.
		}
		response, err := stream.Recv()
		if response.GetOpened() != nil {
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
