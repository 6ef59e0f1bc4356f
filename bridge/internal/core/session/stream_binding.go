package session

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	peerv1 "github.com/fairlead/fairlead/proto/gen/fairlead/peer/v1"
)

// This file binds inventory and operations streams to their session.
//
// A session's secret has the form "RANDOM.ROUTE", where ROUTE identifies the bridge that owns the session. Any bridge
// can therefore locate the session without a database query. Agents of all versions support this, because they treat
// the secret as opaque. Knowing the route grants no access, because the owning bridge compares the whole secret.

const (
	secretMetadataKey = "fairlead-session"
	routeSeparator    = "."
)

var (
	errNoSecret = status.Error(codes.Unauthenticated,
		"metadata fairlead-session: expected the secret from the session's Welcome message")
	errNoRoute = status.Error(codes.Unauthenticated,
		"metadata fairlead-session: the secret does not name a bridge; open a Session stream first")
	errNoSession = status.Error(codes.Unauthenticated,
		"metadata fairlead-session: the session does not exist or has ended; open a Session stream first")
	errStreamAlreadyOpen = status.Error(codes.AlreadyExists, "this stream is already open for the session")
)

// routeForBridge returns the ROUTE part of the session secrets that a bridge issues. It is a hash of the bridge's name,
// because a name may contain characters that gRPC metadata does not allow.
func routeForBridge(bridge string) string {
	sum := sha256.Sum256([]byte(bridge))
	return hex.EncodeToString(sum[:8])
}

// streamKind describes one of the two streams that an agent opens after its Session stream.
type streamKind[Up, Down any] struct {
	// openFlag returns a pointer to the session field that records whether this stream is open. session.mu guards
	// that field.
	openFlag func(*session) *bool
	// open prepares the stream on the bridge that owns the session.
	open func(*session, grpc.BidiStreamingServer[Up, Down]) streamLoop
	// dial opens the stream from a relaying bridge to the bridge that owns the session.
	dial func(peerv1.StreamServiceClient, context.Context,
		...grpc.CallOption) (grpc.BidiStreamingClient[Up, Down], error)
}

func inventoryStream() streamKind[linkv1.InventoryUp, linkv1.InventoryDown] {
	return streamKind[linkv1.InventoryUp, linkv1.InventoryDown]{
		openFlag: func(sess *session) *bool { return &sess.inventoryOpen },
		open:     (*session).openInventory,
		dial:     peerv1.StreamServiceClient.Inventory,
	}
}

func operationsStream() streamKind[linkv1.OperationUp, linkv1.OperationDown] {
	return streamKind[linkv1.OperationUp, linkv1.OperationDown]{
		openFlag: func(sess *session) *bool { return &sess.operationsOpen },
		open:     (*session).openOperations,
		dial:     peerv1.StreamServiceClient.Operations,
	}
}

// openStream returns the loop that serves an agent's stream, or relays it if its session is on another bridge.
func openStream[Up, Down any](s *Service, stream grpc.BidiStreamingServer[Up, Down],
	kind streamKind[Up, Down]) (streamLoop, error) {
	ctx := stream.Context()
	secret := metadataValue(ctx, secretMetadataKey)
	_, route, routed := strings.Cut(secret, routeSeparator)
	switch {
	case secret == "":
		return nil, s.rejectStream(ctx, errNoSecret)
	case !routed:
		return nil, s.rejectStream(ctx, errNoRoute)
	case route != s.routeID:
		return func() error { return relayStream(s, stream, kind, secret, route) }, nil
	}
	sess, err := s.bindStream(secret, kind.openFlag)
	if err != nil {
		return nil, s.rejectStream(ctx, err)
	}
	s.unauthenticatedConns.markAuthenticated(ctx) // A proxy may have opened a new connection for this stream.
	loop := kind.open(sess, stream)
	return func() error {
		defer s.streamWG.Done()
		return loop()
	}, nil
}

// bindStream returns the session that has the secret, and marks one of its streams as open. On success, the caller
// must call s.streamWG.Done when the stream ends.
func (s *Service) bindStream(secret string, openFlag func(*session) *bool) (*session, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	sess := s.sessionsBySecret[secret]
	if sess == nil {
		return nil, errNoSession
	}
	sess.mu.Lock()
	defer sess.mu.Unlock()
	if *openFlag(sess) {
		return nil, errStreamAlreadyOpen
	}
	*openFlag(sess) = true
	// Add the stream to streamWG, so that Service.Close also waits for streams that other bridges relay to this bridge.
	// This Add cannot race with the Wait in Close. The session is still registered, so its handler has not returned,
	// and Close is called only after all session handlers have returned.
	s.streamWG.Add(1)
	return sess, nil
}
