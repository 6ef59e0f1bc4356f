package session

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/fairlead/fairlead/internal/testing/grpctest"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/cats"
	agentv1 "github.com/fairlead/fairlead/proto/gen/fairlead/agent/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
	"github.com/fairlead/fairlead/proto/proof"
)

// waitTimeout limits how long a test waits for a condition.
const waitTimeout = 30 * time.Second

// fakeBridge is a scripted bridge that serves real gRPC on loopback. Tests choose the frames of each session, including
// invalid ones.
type fakeBridge struct {
	agentv1.UnimplementedAgentServiceServer

	t           *testing.T
	address     string
	newSessions chan *fakeSession
	// token, if set, is the only token that is accepted.
	token string
	// enroll, if set, responds to enrollment requests.
	enroll func(*agentv1.EnrolRequest) (*agentv1.EnrolResponse, error)

	mu           sync.Mutex
	sessionCount int
	peers        map[string]*fakeSession
}

// fakeSession is the bridge's side of one agent session.
type fakeSession struct {
	t          *testing.T
	secret     string
	stream     agentv1.AgentService_SessionServer
	up         chan *linkv1.SessionUp
	inventory  chan *fakeStream[linkv1.InventoryUp, linkv1.InventoryDown]
	operations chan *fakeStream[linkv1.OperationUp, linkv1.OperationDown]
	done       chan struct{}
	endOnce    sync.Once
	err        error // err is the status with which the session stream closes.
}

// fakeStream is the inventory or operations stream of a session.
type fakeStream[U, D any] struct {
	t    *testing.T
	up   chan *U
	send func(*D) error
}

func newFakeBridge(t *testing.T) *fakeBridge {
	t.Helper()
	listener, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	b := &fakeBridge{t: t, address: listener.Addr().String(), newSessions: make(chan *fakeSession, 100),
		peers: map[string]*fakeSession{}}
	server := grpc.NewServer(grpc.WaitForHandlers(true), grpc.MaxRecvMsgSize(link.MaxFrameBytes))
	agentv1.RegisterAgentServiceServer(server, b)
	grpctest.Serve(t, server, listener)
	return b
}

// readIntoChannel returns a channel and a function that copies a stream into it. The channel is closed when the stream
// closes.
func readIntoChannel[U any](recv func() (*U, error)) (chan *U, func()) {
	up := make(chan *U, 10_000)
	return up, func() {
		defer close(up)
		for {
			frame, err := recv()
			if err != nil {
				return
			}
			up <- frame
		}
	}
}

func (b *fakeBridge) Enrol(ctx context.Context, request *agentv1.EnrolRequest) (*agentv1.EnrolResponse, error) {
	if b.enroll == nil {
		return b.UnimplementedAgentServiceServer.Enrol(ctx, request)
	}
	return b.enroll(request)
}

func (b *fakeBridge) Session(stream agentv1.AgentService_SessionServer) error {
	md, _ := metadata.FromIncomingContext(stream.Context())
	if b.token != "" && strings.Join(md.Get(proof.TokenMetadata), ",") != b.token {
		return status.Error(codes.Unauthenticated, "the token is not known")
	}
	p := &fakeSession{t: b.t, stream: stream, inventory: make(chan *fakeStream[linkv1.InventoryUp,
		linkv1.InventoryDown], 1),
		operations: make(chan *fakeStream[linkv1.OperationUp, linkv1.OperationDown], 1), done: make(chan struct{})}
	b.mu.Lock()
	p.secret = fmt.Sprintf("secret-%d", b.sessionCount)
	b.sessionCount++
	b.peers[p.secret] = p
	b.mu.Unlock()
	var read func()
	p.up, read = readIntoChannel(stream.Recv)
	var reading sync.WaitGroup
	reading.Go(read)
	b.newSessions <- p
	select {
	case <-p.done:
	case <-stream.Context().Done():
	}
	return p.err
}

// removeSession releases a closed session, so that a test with many sessions does not retain all their frames.
func (b *fakeBridge) removeSession(p *fakeSession) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.peers, p.secret)
}

func (b *fakeBridge) findSession(ctx context.Context) (*fakeSession, error) {
	md, _ := metadata.FromIncomingContext(ctx)
	b.mu.Lock()
	defer b.mu.Unlock()
	if p := b.peers[strings.Join(md.Get("fairlead-session"), ",")]; p != nil {
		return p, nil
	}
	return nil, status.Error(codes.Unauthenticated, "no such session")
}

func (b *fakeBridge) Inventory(stream agentv1.AgentService_InventoryServer) error {
	p, err := b.findSession(stream.Context())
	if err != nil {
		return err
	}
	up, read := readIntoChannel(stream.Recv)
	go read()
	p.inventory <- &fakeStream[linkv1.InventoryUp, linkv1.InventoryDown]{t: b.t, up: up, send: stream.Send}
	return p.wait(stream.Context())
}

func (b *fakeBridge) Operations(stream agentv1.AgentService_OperationsServer) error {
	p, err := b.findSession(stream.Context())
	if err != nil {
		return err
	}
	up, read := readIntoChannel(stream.Recv)
	go read()
	p.operations <- &fakeStream[linkv1.OperationUp, linkv1.OperationDown]{t: b.t, up: up, send: stream.Send}
	return p.wait(stream.Context())
}

func (p *fakeSession) wait(ctx context.Context) error {
	select {
	case <-p.done:
		return status.Error(codes.Unavailable, "the session is over")
	case <-ctx.Done():
		return ctx.Err()
	}
}

// end closes the session's streams.
func (p *fakeSession) end() { p.endOnce.Do(func() { close(p.done) }) }

// nextSession waits for the agent's next session. Test cleanup closes the session before it stops the agent.
func (b *fakeBridge) nextSession() *fakeSession {
	b.t.Helper()
	p := must.Receive(b.t, waitTimeout, "a session", b.newSessions)
	b.t.Cleanup(p.end)
	return p
}

func (p *fakeSession) send(frames ...*linkv1.SessionDown) {
	p.t.Helper()
	for _, f := range frames {
		if err := p.stream.Send(f); err != nil {
			p.t.Fatal(err)
		}
	}
}

func (p *fakeSession) receiveHello() *linkv1.Hello {
	p.t.Helper()
	return must.ReceiveFirst(p.t, waitTimeout, "hello", p.up,
		func(f *linkv1.SessionUp) bool { return f.GetHello() != nil }).GetHello()
}

func (p *fakeSession) sendWelcome(credit uint64) {
	p.t.Helper()
	p.receiveHello()
	p.send(p.welcomeFrame(credit))
}

func (p *fakeSession) welcomeFrame(credit uint64) *linkv1.SessionDown {
	return &linkv1.SessionDown{Frame: &linkv1.SessionDown_Welcome{Welcome: &linkv1.Welcome{
		Capability: uint32(link.Current), MaximumFrameBytes: link.MaxFrameBytes,
		CatsFormat: cats.Format, Bridge: "scripted", Session: "s",
		SessionSecret:       p.secret,
		HeartbeatIntervalMs: 15_000, SilenceMs: 60_000, InventoryCredit: credit, MaximumBodyBytes: 1 << 20}}}
}

func (p *fakeSession) sendAttached(epoch uint64) {
	p.t.Helper()
	p.send(&linkv1.SessionDown{Frame: &linkv1.SessionDown_Verdict{Verdict: &linkv1.AccountVerdict{Account: "a",
		Accepted: true}}},
		&linkv1.SessionDown{Frame: &linkv1.SessionDown_Attached{Attached: &linkv1.Attached{Account: "a",
			Epoch: epoch}}})
}

func (p *fakeSession) sendClose(code linkv1.Close_Code, reason string) {
	p.t.Helper()
	p.send(&linkv1.SessionDown{Frame: &linkv1.SessionDown_Close{Close: &linkv1.Close{Code: code, Reason: reason}}})
	p.end()
}

func (w *fakeStream[U, D]) mustSend(frame *D) {
	w.t.Helper()
	if err := w.send(frame); err != nil {
		w.t.Fatal(err)
	}
}
