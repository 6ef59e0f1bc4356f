package session_test

import (
	"context"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/session"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/invariant"
	"github.com/fairlead/fairlead/internal/testing/must"
	agentv1 "github.com/fairlead/fairlead/proto/gen/fairlead/agent/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	peerv1 "github.com/fairlead/fairlead/proto/gen/fairlead/peer/v1"
)

func TestRelay(t *testing.T) {
	t.Parallel()
	server := storetest.Start(t)
	for name, run := range map[string]func(*testing.T, *relayPair){
		"CarriesInventoryAndOperations":        relayCarriesBothStreams,
		"RequiresTheWholeSecret":               relayRequiresSecret,
		"OpensEachStreamOnce":                  relayOpensStreamOnce,
		"NeverRelaysTwice":                     relayNeverLoops,
		"EndsWhenTokenIsRevoked":               relayEndsWithSession,
		"EndsSessionWhenAgentClosesStream":     relayEndsSessionOnClose,
		"ResumesOperationAfterPeerFailure":     relayResumesOperation,
		"DrainWaitsForRunningOperation":        relayDrainWaits,
		"DrainClosesStreamsAtDeadline":         relayDrainDeadline,
		"DrainingBridgeStillRelaysNewStreams":  relayWhileDraining,
		"ExplainsWhySessionBridgeIsNotReached": relayExplainsFailure,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			run(t, newRelayPair(t, server.NewMigratedDatabase(t)))
		})
	}
}

// relayPair is two bridges on one database. Sessions are opened on home, and their other streams on relay.
type relayPair struct {
	db          *storetest.DB
	home, relay *fixture
	peers       *plaintextPeers
}

// plaintextPeers connects to bridges without TLS. Package peer tests the authentication between bridges.
type plaintextPeers struct {
	open atomic.Int32
	// redirect replaces the address from the directory.
	redirect atomic.Pointer[string]
	// stop stops the peer server that was started last.
	stop func()
}

func (p *plaintextPeers) Connect(bridge store.Bridge) (*grpc.ClientConn, func(), error) {
	if address := p.redirect.Load(); address != nil {
		bridge.Address = *address
	}
	conn, err := grpc.NewClient(bridge.Address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return nil, nil, err
	}
	p.open.Add(1)
	return conn, func() {
		_ = conn.Close()
		p.open.Add(-1)
	}, nil
}

func listenOnLoopback(t *testing.T) net.Listener {
	t.Helper()
	listener, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	must.NoError(t, err)
	return listener
}

// serve runs a peer server until p.stop is called or the test ends.
func (p *plaintextPeers) serve(t *testing.T, listener net.Listener, register func(grpc.ServiceRegistrar)) {
	server := grpc.NewServer(grpc.WaitForHandlers(true))
	register(server)
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(listener) }) // Serve fails if Stop is called first.
	p.stop = func() {
		server.Stop()
		serving.Wait()
	}
	t.Cleanup(p.stop)
}

// replace sends further connections to a new peer server.
func (p *plaintextPeers) replace(t *testing.T, register func(grpc.ServiceRegistrar)) {
	listener := listenOnLoopback(t)
	p.serve(t, listener, register)
	p.redirect.Store(new(listener.Addr().String()))
}

func newRelayPair(t *testing.T, d *storetest.DB) *relayPair {
	p, listener := &relayPair{db: d, peers: &plaintextPeers{}}, listenOnLoopback(t)
	t.Cleanup(func() {
		if n := p.peers.open.Load(); n != 0 {
			t.Errorf("%d peer connections were not released", n)
		}
	})
	p.home = newFixtureWith(t, d, "home", cache.Options{}, func(cfg *session.Config) {
		cfg.Peers = p.peers
		cfg.Directory.SetPeerAddress(listener.Addr().String())
	})
	p.peers.serve(t, listener, p.home.service.RegisterPeer)
	p.relay = newFixtureWith(t, d, "relay", cache.Options{}, func(cfg *session.Config) { cfg.Peers = p.peers })
	return p
}

// connect opens a session for account "a". The agent's further streams go to the relay.
func (p *relayPair) connect() *fakeAgent {
	a := p.home.connect("i", "a")
	a.w = p.relay
	return a
}

func (p *relayPair) awaitRelayed(t *testing.T, want float64) {
	t.Helper()
	must.Eventually(t, waitTimeout, "the number of relayed streams", func() bool {
		families, err := p.relay.metrics.Gather()
		must.NoError(t, err)
		for _, family := range families {
			if family.GetName() == "fairlead_bridge_relayed_streams" {
				return family.GetMetric()[0].GetGauge().GetValue() == want
			}
		}
		return false
	})
}

type operationsTestStream = testStream[linkv1.OperationUp, linkv1.OperationDown]

func awaitStart(t *testing.T, operations *operationsTestStream) *linkv1.OperationDown {
	t.Helper()
	return must.ReceiveFirst(t, waitTimeout, "an operation", operations.down,
		func(f *linkv1.OperationDown) bool { return f.GetStart() != nil })
}

// completeOperation sends the result of an operation, and checks that the caller receives it.
func completeOperation(t *testing.T, operations *operationsTestStream, id string, result <-chan string) {
	t.Helper()
	operations.mustSend(&linkv1.OperationUp{Id: id,
		Frame: &linkv1.OperationUp_Output{Output: &linkv1.Output{Data: []byte("done")}}})
	operations.mustSend(&linkv1.OperationUp{Id: id,
		Frame: &linkv1.OperationUp_Outcome{Outcome: &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE}}})
	if got := must.Receive(t, waitTimeout, "the result", result); got != "done" {
		t.Errorf("the caller received %q", got)
	}
}

// expectRejection opens an inventory stream and checks its status.
func expectRejection(t *testing.T, a *fakeAgent, client agentv1.AgentServiceClient, secret string, code codes.Code,
	text string) {
	t.Helper()
	stream, err := client.Inventory(a.streamContext(secret))
	must.NoError(t, err)
	if _, err := stream.Recv(); status.Code(err) != code || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want %s with %q", err, code, text)
	}
}

func awaitClosed[F any](t *testing.T, frames <-chan F) {
	t.Helper()
	must.Eventually(t, waitTimeout, "the stream to close", func() bool {
		select {
		case _, open := <-frames:
			return !open
		default:
			return false
		}
	})
}

func relayCarriesBothStreams(t *testing.T, p *relayPair) {
	a := p.connect()
	inventory, operations := a.openInventory(), a.openOperations()
	epoch := a.awaitAttached("a").GetEpoch()
	for i, name := range []string{"p", "q", "r"} {
		inventory.mustSend(podBatch("a", epoch, uint64(i+1), name, 200<<10))
	}
	must.ReceiveFirst(t, waitTimeout, "the acknowledgement", inventory.down, isAckFor(3))
	if n := p.db.CountRows(t, "cats_v1_pod", "TRUE"); n != 3 {
		t.Errorf("%d rows are cached, want 3", n)
	}
	result := p.home.startOperation(t, "a")
	completeOperation(t, operations, awaitStart(t, operations).GetId(), result)
	p.awaitRelayed(t, 2)
	if n := p.relay.rejectionCount(t, "stream"); n != 0 || len(p.relay.service.Sessions()) != 0 {
		t.Errorf("the relay has %v rejections and the sessions %v", n, p.relay.service.Sessions())
	}
	a.disconnect()
	p.awaitRelayed(t, 0)
}

func relayRequiresSecret(t *testing.T, p *relayPair) {
	a := p.connect()
	random, route, _ := strings.Cut(a.secret, ".")
	for _, secret := range []string{strings.Repeat("0", len(random)) + "." + route, "." + route} {
		expectRejection(t, a, p.relay.client(), secret, codes.Unauthenticated, "the session does not exist")
	}
	expectRejection(t, a, p.relay.client(), random, codes.Unauthenticated, "does not name a bridge")
	if relay, home := p.relay.rejectionCount(t, "stream"), p.home.rejectionCount(t, "stream"); relay != 3 || home != 0 {
		t.Errorf("the relay counted %v rejections and the session's bridge %v, want 3 and 0", relay, home)
	}
	conn, release, err := p.peers.Connect(p.relay.directory.OtherBridges()[0])
	must.NoError(t, err)
	defer release()
	_, err = peerv1.NewStreamServiceClient(conn).Drain(a.streamContext("."+route), &peerv1.DrainRequest{})
	if status.Code(err) != codes.Unauthenticated {
		t.Errorf("Drain without the secret: %v", err)
	}
	inventory := a.openInventory()
	inventory.mustSend(podBatch("a", a.awaitAttached("a").GetEpoch(), 1, "p", 10))
	must.ReceiveFirst(t, waitTimeout, "the session to survive the rejections", inventory.down, isAckFor(1))
	if p.relay.log.Contains(random) || p.home.log.Contains(random) {
		t.Error("the secret is in a log")
	}
}

func relayOpensStreamOnce(t *testing.T, p *relayPair) {
	a := p.connect()
	inventory := a.openInventory()
	p.awaitRelayed(t, 1)
	for _, w := range []*fixture{p.relay, p.home} {
		expectRejection(t, a, w.client(), a.secret, codes.AlreadyExists, "already open")
	}
	inventory.mustSend(podBatch("a", a.awaitAttached("a").GetEpoch(), 1, "p", 10))
	must.ReceiveFirst(t, waitTimeout, "the first stream to continue", inventory.down, isAckFor(1))
}

func relayNeverLoops(t *testing.T, p *relayPair) {
	// The address of the session's bridge now leads back to the relay.
	p.peers.replace(t, p.relay.service.RegisterPeer)
	a := p.connect()
	expectRejection(t, a, p.relay.client(), a.secret, codes.Unauthenticated, "the session does not exist")
}

func relayEndsWithSession(t *testing.T, p *relayPair) {
	a := p.connect()
	// The stream does not share the context of the Session stream, so only the bridges can end it.
	stream, err := p.relay.client().Inventory(context.WithoutCancel(a.streamContext(a.secret)))
	must.NoError(t, err)
	inventory := newTestStream(t, stream.Send, stream.Recv)
	p.awaitRelayed(t, 1)
	must.NoError(t, p.home.tokens.Revoke(t.Context(), p.home.tokenID))
	a.awaitClose(linkv1.Close_CODE_REFUSED)
	awaitClosed(t, inventory.down)
	p.awaitRelayed(t, 0)
}

func relayEndsSessionOnClose(t *testing.T, p *relayPair) {
	a := p.connect()
	stream, err := p.relay.client().Operations(a.streamContext(a.secret))
	must.NoError(t, err)
	must.NoError(t, stream.CloseSend())
	_ = a.awaitEnd() // The session ends without an error status.
	p.home.waitFor("the session is removed", func() bool { return len(p.home.service.Sessions()) == 0 })
	p.awaitRelayed(t, 0)
}

func relayResumesOperation(t *testing.T, p *relayPair) {
	invariant.AtMostOnce(t)
	a := p.connect()
	operations := a.openOperations()
	a.awaitAttached("a")
	result := p.home.startOperation(t, "a")
	first := awaitStart(t, operations)

	p.peers.stop()
	_ = a.awaitEnd() // The session ends without an error status.
	awaitClosed(t, operations.down)

	p.peers.replace(t, p.home.service.RegisterPeer)
	operations = p.connect().openOperations()
	if resent := awaitStart(t, operations); resent.GetId() != first.GetId() {
		t.Fatalf("the operation was resent with ID %q, want %q", resent.GetId(), first.GetId())
	}
	completeOperation(t, operations, first.GetId(), result)
}

func relayDrainWaits(t *testing.T, p *relayPair) {
	a := p.connect()
	operations := a.openOperations()
	a.awaitAttached("a")
	result := p.home.startOperation(t, "a")
	id := awaitStart(t, operations).GetId()
	drained := make(chan bool, 1)
	go func() {
		p.relay.service.Drain(t.Context(), "test")
		drained <- true
	}()
	a.awaitFrame("the request to reconnect", func(f *linkv1.SessionDown) bool { return f.GetDrain() != nil })
	completeOperation(t, operations, id, result)
	if len(drained) > 0 {
		t.Error("the drain ended while the agent was connected")
	}
	a.disconnect()
	must.Receive(t, waitTimeout, "the end of the drain", drained)
}

func relayDrainDeadline(t *testing.T, p *relayPair) {
	a := p.connect()
	inventory := a.openInventory()
	p.awaitRelayed(t, 1)
	expired, cancel := context.WithCancel(t.Context())
	cancel()
	p.relay.service.Drain(expired, "test")
	awaitClosed(t, inventory.down)
	p.awaitRelayed(t, 0)
}

func relayWhileDraining(t *testing.T, p *relayPair) {
	p.relay.service.Drain(t.Context(), "test")
	a := p.connect()
	operations := a.openOperations()
	a.awaitAttached("a")
	result := p.home.startOperation(t, "a")
	completeOperation(t, operations, awaitStart(t, operations).GetId(), result)
}

func relayExplainsFailure(t *testing.T, p *relayPair) {
	// The relay has no peer address, so the roles cannot be reversed.
	reversed := p.relay.connect("j", "b")
	expectRejection(t, reversed, p.home.client(), reversed.secret, codes.FailedPrecondition, "set peers.address")

	a := p.connect()

	// Both cases last until the relay's timeout, so they run concurrently.
	p.peers.stop()
	var unknown sync.WaitGroup
	defer unknown.Wait()
	unknown.Go(func() {
		expectRejection(t, a, p.relay.client(), "0.unknown", codes.Unavailable, "is not running")
	})
	expectRejection(t, a, p.relay.client(), a.secret, codes.Unavailable, "allow traffic between bridges")
	if !p.relay.log.Contains("bridge=home address=127.0.0.1:") {
		t.Error("the log does not identify the unreachable bridge")
	}
}
