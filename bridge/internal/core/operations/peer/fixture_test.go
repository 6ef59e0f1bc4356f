package peer_test

import (
	"context"
	"crypto/tls"
	"io"
	"log/slog"
	"maps"
	"net"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/operations"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/peer"
	"github.com/fairlead/fairlead/bridge/internal/core/session/directory"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/grpctest"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	peerv1 "github.com/fairlead/fairlead/proto/gen/fairlead/peer/v1"
	"github.com/fairlead/fairlead/proto/link"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// waitTimeout limits every wait for a condition.
const waitTimeout = 30 * time.Second

// malformedAddress is rejected before any connection attempt or DNS query.
const malformedAddress = "127.0.0.1:%zz"

// testBridge has the parts of a bridge that handle operations: a registry, a router, and the peer client and server, on
// a real database. Tests play the agents by sending frames on their streams.
type testBridge struct {
	t          *testing.T
	name       string
	store      *store.Store
	registry   *accounts.Registry
	directory  *directory.Directory
	router     *operations.Router
	client     *peer.Client
	authority  *identity.Authority
	address    string
	stopServer func()
	// distributed enables the distributed operation mode.
	distributed atomic.Bool
	// onStartFrame, if set, is called when a peer's Start frame arrives, before the server handles the frame.
	onStartFrame atomic.Pointer[func()]
}

// observedStream calls testBridge.onStartFrame.
type observedStream struct {
	grpc.ServerStream

	bridge *testBridge
}

func (s observedStream) RecvMsg(m any) error {
	err := s.ServerStream.RecvMsg(m)
	request, _ := m.(*peerv1.RelayRequest)
	if hook := s.bridge.onStartFrame.Load(); hook != nil && request.GetFrame().GetStart() != nil {
		(*hook)()
	}
	return err
}

type allowAll struct{}

func (allowAll) AgentKey() identity.AgentKey { return identity.AgentKey{} }
func (allowAll) ManagerPatterns() []string   { return nil }
func (allowAll) TeamPatterns() []string      { return nil }
func (allowAll) DenialReason(string) string  { return "" }

func (allowAll) Subject() string { return "everyone" }

// newKey creates the encryption key that all bridges of a test share.
func newKey(t *testing.T) *identity.Keyring {
	t.Helper()
	file := filepath.Join(t.TempDir(), "key")
	if err := identity.CreateKeyFile(file); err != nil {
		t.Fatal(err)
	}
	k, err := identity.ReadKeyring(file)
	if err != nil {
		t.Fatal(err)
	}
	return k
}

func newTestBridge(t *testing.T, d *storetest.DB, k *identity.Keyring, name string,
	agentWaitTimeout time.Duration) *testBridge {
	t.Helper()
	n := &testBridge{t: t, name: name, store: d.Open(t)}
	log := slog.New(slog.NewTextHandler(t.Output(), nil)).With("at", name)
	var err error
	if n.authority, err = identity.LoadOrCreateAuthority(t.Context(), n.store, k); err != nil {
		t.Fatal(err)
	}
	n.directory = directory.New(directory.Options{Store: n.store, BridgeName: name, Version: "1", Log: log})
	n.registry = accounts.New(accounts.Options{Store: n.store, Directory: n.directory,
		ApplicationsTable: "cats_v1_applications", ClustersTable: "cats_v1_clusters", Log: log})
	history := operations.NewHistory(n.store, name, time.Hour, log)
	if n.router, err = operations.New(operations.Config{AgentWaitTimeout: agentWaitTimeout, Accounts: n.registry,
		History: history, IsDistributed: func(string) bool {
			return n.distributed.Load()
		}, Log: log}); err != nil {
		t.Fatal(err)
	}
	n.client = peer.NewClient(peer.Options{Router: n.router, Directory: n.directory,
		TLSConfig: func(other string) *tls.Config { return n.authority.PeerClientConfig(name, other) }, Log: log})
	n.listen("127.0.0.1:0")
	n.directory.SetPeerAddress(n.address)
	runInBackground(t, n.directory.Run, n.registry.Run, history.Run, n.router.RunTimers, n.client.Run)
	must.Eventually(t, waitTimeout, "the registry is complete", n.registry.IsComplete)
	return n
}

// listen serves other bridges until stopServer is called or the test ends.
func (n *testBridge) listen(address string) {
	n.t.Helper()
	listener, err := (&net.ListenConfig{}).Listen(n.t.Context(), "tcp", address)
	if err != nil {
		n.t.Fatal(err)
	}
	n.address = listener.Addr().String()
	server := grpc.NewServer(grpc.Creds(credentials.NewTLS(n.authority.PeerServerConfig(n.name))),
		grpc.WaitForHandlers(true), grpc.StreamInterceptor(
			func(service any, stream grpc.ServerStream, _ *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
				return handle(service, observedStream{stream, n})
			}))
	relays := peer.NewServer(n.router, n.directory, func(string) (live, pending []string) { return nil, nil },
		nil, nil, nil)
	peerv1.RegisterPeerServiceServer(server, relays)
	stop := grpctest.Serve(n.t, server, listener)
	n.stopServer = sync.OnceFunc(func() {
		stop()
		relays.Close()
	})
	n.t.Cleanup(n.stopServer)
}

// runInBackground runs the components until the test ends.
func runInBackground(t *testing.T, components ...func(context.Context) error) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
	var wg sync.WaitGroup
	for _, run := range components {
		wg.Go(func() {
			if err := run(ctx); err != nil {
				t.Error(err)
			}
		})
	}
	t.Cleanup(func() {
		cancel()
		wg.Wait()
	})
}

// fakeAgent plays the agent on one session's stream.
type fakeAgent struct {
	*operations.Stream

	bridge   *testBridge
	session  string
	info     *linkv1.Agent
	accounts map[string]bool
}

// connect opens a session that serves the accounts, or "a" by default, and waits until the directory lists it.
func (n *testBridge) connect(session, instance string, accounts ...string) fakeAgent {
	n.t.Helper()
	a := n.openSession(session, instance, accounts...)
	must.Eventually(n.t, waitTimeout, "the directory has the session", func() bool {
		found, err := n.store.AgentsForAccounts(n.t.Context(), slices.Collect(maps.Keys(a.accounts)))
		if err != nil {
			n.t.Fatal(err)
		}
		listed := 0
		for _, s := range found {
			if s.SessionID == session && s.BridgeName == n.name && s.BridgeAddress == n.address {
				listed += len(s.Accounts)
			}
		}
		return listed == len(a.accounts)
	})
	return a
}

// openSession is like connect, but does not wait for the directory.
func (n *testBridge) openSession(session, instance string, accounts ...string) fakeAgent {
	n.t.Helper()
	a := fakeAgent{n.router.OpenStream(session, instance, link.Current), n, session,
		&linkv1.Agent{Name: "agent", Instance: instance},
		map[string]bool{}}
	n.directory.AddSession(session, a.info, identity.Identity{}, func(string) {})
	if len(accounts) == 0 {
		accounts = []string{"a"}
	}
	for _, account := range accounts {
		a.serve(account)
	}
	return a
}

// serve adds an account to the session.
func (a fakeAgent) serve(account string) {
	n := a.bridge
	n.t.Helper()
	if _, err := n.registry.Declare(n.t.Context(), a.info, allowAll{}, nil,
		[]*linkv1.Account{{Name: account}}); err != nil {
		n.t.Fatal(err)
	}
	n.router.AddRoute(a.session, account, true)
	n.directory.AddSessionAccount(a.session, account)
	a.accounts[account] = true
}

// disconnect ends the session.
func (a fakeAgent) disconnect() {
	a.bridge.router.CloseStream(a.session)
	a.bridge.directory.RemoveSession(a.session)
}

// nextFrame waits for the next frame.
func (a fakeAgent) nextFrame(what string) *linkv1.OperationDown {
	a.bridge.t.Helper()
	timeout := time.After(waitTimeout)
	for {
		if f := a.NextFrame(); f != nil {
			return f
		}
		select {
		case <-a.FrameReady:
		case <-timeout:
			a.bridge.t.Fatalf("timed out waiting for %s", what)
		}
	}
}

func (a fakeAgent) expectStart(what string) (id string, start *linkv1.Start) {
	a.bridge.t.Helper()
	f := a.nextFrame(what)
	if f.GetStart() == nil {
		a.bridge.t.Fatalf("got %v instead of %s", f, what)
	}
	return f.GetId(), f.GetStart()
}

func (a fakeAgent) sendOutput(id string, offset uint64, text string) {
	a.bridge.t.Helper()
	a.send(&linkv1.OperationUp{Id: id,
		Frame: &linkv1.OperationUp_Output{Output: &linkv1.Output{Offset: offset, Data: []byte(text)}}})
}

func (a fakeAgent) send(f *linkv1.OperationUp) {
	a.bridge.t.Helper()
	if err := a.HandleFrame(f); err != nil {
		a.bridge.t.Fatal(err)
	}
}

// complete sends a successful outcome and waits until the requesting bridge acknowledges it.
func (a fakeAgent) complete(id string) {
	a.bridge.t.Helper()
	a.send(&linkv1.OperationUp{Id: id,
		Frame: &linkv1.OperationUp_Outcome{Outcome: &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE}}})
	for {
		f := a.nextFrame("received")
		if f.GetOutputCredit() > 0 {
			continue
		}
		if f.GetId() != id || f.GetReceived() == nil {
			a.bridge.t.Errorf("after the outcome of %s: %v", id, f)
		}
		return
	}
}

// runResult holds the return values of Run.
type runResult struct {
	outcome *linkv1.Outcome
	err     error
}

// runAsync runs an operation on account "a" in a new goroutine.
func (n *testBridge) runAsync(ctx context.Context, opts call.Options, output io.Writer) <-chan runResult {
	return n.runAsyncOn(ctx, "a", opts, output)
}

func (n *testBridge) runAsyncOn(ctx context.Context, account string, opts call.Options,
	output io.Writer) <-chan runResult {
	resultCh := make(chan runResult, 1)
	op := &linkv1.Operation{Operation: &linkv1.Operation_Get{Get: &linkv1.Get{Kind: "pod", Namespace: "n", Name: "x"}}}
	go func() {
		outcome, err := n.router.Run(ctx, account, op, opts, output)
		resultCh <- runResult{outcome, err}
	}()
	return resultCh
}

func expectSuccess(t *testing.T, what string, resultCh <-chan runResult) {
	t.Helper()
	if r := must.Receive(t, waitTimeout, what, resultCh); r.err != nil ||
		r.outcome.GetState() != linkv1.Outcome_STATE_DONE {
		t.Errorf("%s: %v, %v", what, r.outcome, r.err)
	}
}

// asRead and asMutation are the options of ordinary operations.
var asRead, asMutation = call.Options{}, call.Options{IsMutation: true}
