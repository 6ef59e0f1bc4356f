package handovercheck

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	peerv1 "github.com/fairlead/fairlead/proto/gen/fairlead/peer/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// peerServer implements fairlead.peer.v1.HandoverService. It never forwards a check to a third bridge.
type peerServer struct {
	peerv1.UnimplementedHandoverServiceServer

	checker *Checker
}

// Register registers the service that accepts checks from other bridges. The server must admit only bridges.
func (c *Checker) Register(server grpc.ServiceRegistrar) {
	peerv1.RegisterHandoverServiceServer(server, peerServer{checker: c})
}

// CheckHandover implements peerv1.HandoverServiceServer.
func (p peerServer) CheckHandover(ctx context.Context,
	request *peerv1.CheckHandoverRequest) (*peerv1.CheckHandoverResponse, error) {
	if request.GetCheck() == nil {
		return nil, status.Error(codes.FailedPrecondition, "the request has no check")
	}
	result, err := p.checker.checkLocally(ctx, request.GetSession(), request.GetCheck())
	if err != nil {
		return nil, status.Error(codes.FailedPrecondition, err.Error())
	}
	return &peerv1.CheckHandoverResponse{Result: result}, nil
}

// checkOnPeer forwards a check to the bridge that has the agent's session.
func (c *Checker) checkOnPeer(ctx context.Context, agent store.Agent,
	check *linkv1.HandoverCheck) (*linkv1.HandoverCheckResult, error) {
	bridges := c.OtherBridges()
	i := slices.IndexFunc(bridges, func(b store.Bridge) bool { return b.Name == agent.BridgeName })
	if i < 0 {
		return nil, fmt.Errorf("bridge %s is not running; retry after the agent has reconnected", agent.BridgeName)
	}
	bridge := bridges[i]
	if bridge.Address == "" {
		return nil, fmt.Errorf("bridge %s has no peer address; set its peers.address or peers.advertise", bridge.Name)
	}

	connection, release, err := c.Peers.Connect(bridge)
	if err != nil {
		return nil, fmt.Errorf("cannot connect to bridge %s: %w", bridge.Name, err)
	}
	defer release()

	ctx, cancel := context.WithTimeout(ctx, link.MaxHandoverCheckTimeout)
	defer cancel()
	request := &peerv1.CheckHandoverRequest{Session: agent.SessionID, Check: check}
	response, err := peerv1.NewHandoverServiceClient(connection).CheckHandover(ctx, request)
	switch status.Code(err) {
	case codes.OK:
		return response.GetResult(), nil
	case codes.FailedPrecondition:
		return nil, errors.New(status.Convert(err).Message())
	default:
		return nil, fmt.Errorf("bridge %s did not respond: %s", bridge.Name, status.Convert(err).Message())
	}
}
