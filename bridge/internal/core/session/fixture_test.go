package session_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/goleak"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/rejected"
	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/operations"
	"github.com/fairlead/fairlead/bridge/internal/core/session"
	"github.com/fairlead/fairlead/bridge/internal/core/session/directory"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/grpctest"
	"github.com/fairlead/fairlead/internal/testing/logbuffer"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/cats"
	agentv1 "github.com/fairlead/fairlead/proto/gen/fairlead/agent/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// waitTimeout bounds every wait for a condition.
const waitTimeout = 2 * time.Minute

// checkInterval is short, so that tests can wait for periodic checks.
const checkInterval = 200 * time.Millisecond

// sleepThroughChecks sleeps for several check intervals, so that a test can verify that the checks change nothing.
func (w *fixture) sleepThroughChecks() { time.Sleep(5 * checkInterval) }

// sharedTokenAccount is by default the only account whose policy binds it to an agent's key.
const sharedTokenAccount = "edge"

func (w *fixture) policyFor(account string) accounts.Policy {
	if account != sharedTokenAccount && !w.bindAllAccounts.Load() {
		return accounts.Policy{}
	}
	return accounts.Policy{ReplaceAfter: time.Hour}
}

// fixture is a session service with a real database, registry, token manager, cache and router.
type fixture struct {
	// notifyRemovals notifies sessions of removed and released accounts, as a real bridge does.
	notifyRemovals atomic.Bool
	// bindAllAccounts gives every account the policy of sharedTokenAccount.
	bindAllAccounts atomic.Bool

	t         *testing.T
	db        *storetest.DB
	tokens    *identity.TokenManager
	registry  *accounts.Registry
	directory *directory.Directory
	router    *operations.Router
	store     *store.Store
	cache     *cache.Writer
	service   *session.Service
	log       *logbuffer.Buffer
	metrics   *prometheus.Registry
	// authority issues the certificates of agents and of the bridge.
	authority       *identity.Authority
	externalIssuers []externalIssuer
	conn            *grpc.ClientConn
	// token is an enrollment token for all accounts, and tokenID is its ID.
	token, tokenID string
	// openAuthenticated opens a session stream with the current credentials, which default to token.
	openAuthenticated func() *fakeAgent
	// metadata is added to the sessions that request a challenge.
	metadata metadata.MD
}

func newFixture(t *testing.T, d *storetest.DB, name string, cacheOpts cache.Options) *fixture {
	t.Helper()
	return newFixtureWith(t, d, name, cacheOpts, func(*session.Config) {})
}

func newFixtureWith(t *testing.T, d *storetest.DB, name string, cacheOpts cache.Options,
	configure func(*session.Config)) *fixture {
	t.Helper()
	w := &fixture{t: t, db: d, log: &logbuffer.Buffer{}, metrics: prometheus.NewRegistry()}
	log := slog.New(slog.NewTextHandler(w.log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	s := d.Open(t)
	w.store = s
	w.loadAuthority(s)
	cacheOpts.Store, cacheOpts.Log = s, log
	writer := cache.New(cacheOpts)
	w.cache = writer
	w.directory = directory.New(directory.Options{Store: s, BridgeName: name, Version: "1", Log: log})
	w.registry = accounts.New(accounts.Options{Store: s, Directory: w.directory, Cache: writer,
		ApplicationsTable: "cats_v1_applications", ClustersTable: "cats_v1_clusters", Log: log,
		LoadGroups: loadProdGroup, CachedGroups: prodGroups, PolicyFor: w.policyFor,
		GroupNames: func() []string { return nil }})
	w.tokens = identity.NewTokenManager(s, log)
	history := operations.NewHistory(s, name, time.Hour, log)
	var err error
	w.router, err = operations.New(operations.Config{AgentWaitTimeout: time.Hour, Accounts: w.registry,
		History: history, Log: log})
	if err != nil {
		t.Fatal(err)
	}
	cfg := session.Config{BridgeName: name, Authenticator: identity.NewAgentAuthenticator(w.agentAuthConfig(log)),
		InStreamAuthCertificate: w.proofCertificate,
		Accounts:                w.registry, Directory: w.directory, Fences: s, Cache: writer, Metrics: w.metrics,
		Router:             w.router,
		RejectionTracker:   rejected.New(s, name, log),
		CacheCheckInterval: checkInterval, IsCacheCheckIntervalFixed: true,
		ReconnectGracePeriod: 50 * time.Millisecond, TakeoverDelay: 3 * time.Second, Log: log}
	configure(&cfg)
	w.service = session.New(cfg)
	w.registry.SetRemovalListener(func(account string) {
		if w.notifyRemovals.Load() {
			w.service.RemoveAccount(account)
		}
	})
	w.run(writer.Run, w.service.Run, w.directory.Run, w.registry.Run, w.tokens.Run, history.Run, w.router.RunTimers)
	w.serve()
	w.waitFor("the registry is complete", w.registry.IsComplete)
	w.tokenID, w.token, err = w.tokens.Create(t.Context(), []string{"*"}, 0, "test")
	if err != nil {
		t.Fatal(err)
	}
	w.openAuthenticated = func() *fakeAgent {
		a := w.open("Bearer " + w.token)
		a.listen()
		return a
	}
	t.Cleanup(func() {
		if strings.Contains(w.log.String(), w.token) {
			t.Error("the token is in the log")
		}
		if t.Failed() {
			t.Log(w.log.String())
		}
	})
	return w
}

func (w *fixture) run(parts ...func(context.Context) error) {
	ctx, stop := context.WithCancel(context.WithoutCancel(w.t.Context()))
	var running sync.WaitGroup
	for _, part := range parts {
		running.Go(func() {
			if err := part(ctx); err != nil {
				w.t.Error(err)
			}
		})
	}
	w.t.Cleanup(func() {
		stop()
		running.Wait()
	})
}

func (w *fixture) serve() {
	w.t.Helper()
	listener, err := (&net.ListenConfig{}).Listen(w.t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		w.t.Fatal(err)
	}
	server := grpc.NewServer(grpc.WaitForHandlers(true))
	w.service.Register(server)
	stopServer := grpctest.Serve(w.t, server, listener)
	w.conn, err = grpc.NewClient(listener.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(func() {
		if err := w.conn.Close(); err != nil {
			w.t.Error(err)
		}
		stopServer()
		w.service.Close()
		if list := w.service.Sessions(); len(list) != 0 {
			w.t.Errorf("sessions are left: %v", list)
		}
	})
}

func (w *fixture) waitFor(what string, f func() bool) {
	w.t.Helper()
	must.Eventually(w.t, waitTimeout, what, f)
}

// fakeAgent is a raw client that sends whatever frames a test needs, valid or not.
type fakeAgent struct {
	t      *testing.T
	w      *fixture
	stream agentv1.AgentService_SessionClient
	down   chan *linkv1.SessionDown
	// sendMu serializes sends.
	sendMu sync.Mutex
	// lastHeartbeat is the number of the last heartbeat that was sent.
	lastHeartbeat atomic.Uint64
	// err is the final error of the session stream. Read it only after down is closed.
	err        error
	disconnect context.CancelFunc
	secret     string
	// pendingAttaches holds the attaches that arrived while the test was waiting for another frame.
	pendingAttaches map[string]*linkv1.Attached
	// epochs holds the epoch of each attached account, according to the frames consumed so far.
	epochs map[string]uint64
}

// open opens a session stream without sending a frame.
func (w *fixture) open(token string) *fakeAgent {
	w.t.Helper()
	ctx, cancel := context.WithCancel(context.WithoutCancel(w.t.Context()))
	w.t.Cleanup(cancel)
	if token != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, "authorization", token)
	}
	stream, err := agentv1.NewAgentServiceClient(w.conn).Session(ctx)
	if err != nil {
		w.t.Fatal(err)
	}
	return &fakeAgent{t: w.t, w: w, stream: stream, disconnect: cancel, down: make(chan *linkv1.SessionDown, 10_000),
		pendingAttaches: map[string]*linkv1.Attached{}, epochs: map[string]uint64{}}
}

// listen starts reading the session stream into a.down.
func (a *fakeAgent) listen() {
	go func() {
		defer close(a.down)
		for {
			frame, err := a.stream.Recv()
			if err != nil {
				a.err = err
				return
			}
			a.down <- frame
		}
	}()
}

func (a *fakeAgent) mustSend(frame *linkv1.SessionUp) {
	a.t.Helper()
	if err := a.send(frame); err != nil {
		a.t.Fatal(err)
	}
}

func (a *fakeAgent) send(frame *linkv1.SessionUp) error {
	a.sendMu.Lock()
	defer a.sendMu.Unlock()
	return a.stream.Send(frame)
}

// sendHeartbeats sends heartbeats until the stream ends. On a slow machine, a test can take longer than the bridge's
// heartbeat timeout.
func (a *fakeAgent) sendHeartbeats() {
	for ticker := time.NewTicker(5 * time.Second); ; {
		select {
		case <-a.stream.Context().Done():
			ticker.Stop()
			return
		case <-ticker.C:
			// The stream may be closing.
			_ = a.send(heartbeatFrame(a.lastHeartbeat.Add(1)))
		}
	}
}

// awaitHeartbeatReply returns when the bridge has handled the session frames sent so far, and their replies were read.
func (a *fakeAgent) awaitHeartbeatReply() {
	a.t.Helper()
	number := a.lastHeartbeat.Add(1)
	a.mustSend(heartbeatFrame(number))
	a.awaitFrame("the heartbeat", func(f *linkv1.SessionDown) bool { return f.GetHeartbeat().GetNumber() >= number })
}

func heartbeatFrame(number uint64) *linkv1.SessionUp {
	return &linkv1.SessionUp{Frame: &linkv1.SessionUp_Heartbeat{Heartbeat: &linkv1.Heartbeat{Number: number}}}
}

func helloFrame(instance string, resumes []*linkv1.Resume, names ...string) *linkv1.SessionUp {
	h := &linkv1.Hello{Capability: uint32(link.Current), MinimumCapability: uint32(link.Oldest),
		CatsFormat: cats.Format, Agent: &linkv1.Agent{Instance: instance, Name: "agent-" + instance}, Resumes: resumes}
	for _, n := range names {
		h.Accounts = append(h.Accounts, &linkv1.Account{Name: n})
	}
	return &linkv1.SessionUp{Frame: &linkv1.SessionUp_Hello{Hello: h}}
}

// connect opens a session and waits for its Welcome.
func (w *fixture) connect(instance string, names ...string) *fakeAgent {
	w.t.Helper()
	return w.resume(instance, nil, names...)
}

func (w *fixture) resume(instance string, resumes []*linkv1.Resume, names ...string) *fakeAgent {
	w.t.Helper()
	a := w.openAuthenticated()
	a.mustSend(helloFrame(instance, resumes, names...))
	a.secret = a.awaitFrame("welcome", func(f *linkv1.SessionDown) bool {
		return f.GetWelcome() != nil
	}).GetWelcome().GetSessionSecret()
	go a.sendHeartbeats()
	return a
}

// awaitFrame consumes frames from the session stream until one matches, and returns that frame.
func (a *fakeAgent) awaitFrame(what string, matches func(*linkv1.SessionDown) bool) *linkv1.SessionDown {
	a.t.Helper()
	return must.ReceiveFirst(a.t, waitTimeout, what, a.down, func(f *linkv1.SessionDown) bool {
		a.recordFrame(f)
		return matches(f)
	})
}

func (a *fakeAgent) recordFrame(f *linkv1.SessionDown) {
	if at := f.GetAttached(); at != nil {
		a.pendingAttaches[at.GetAccount()], a.epochs[at.GetAccount()] = at, at.GetEpoch()
	}
	if detached := f.GetDetached(); detached != nil {
		delete(a.epochs, detached.GetAccount())
	}
}

// attachedAccounts returns the currently attached accounts and their epochs.
func (a *fakeAgent) attachedAccounts() map[string]uint64 {
	for {
		select {
		case f, open := <-a.down:
			if !open {
				return nil
			}
			a.recordFrame(f)
		default:
			return a.epochs
		}
	}
}

// awaitAttached waits for the account's next attach and consumes it.
func (a *fakeAgent) awaitAttached(account string) *linkv1.Attached {
	a.t.Helper()
	if a.pendingAttaches[account] == nil {
		a.awaitFrame("attached", func(*linkv1.SessionDown) bool { return a.pendingAttaches[account] != nil })
	}
	at := a.pendingAttaches[account]
	delete(a.pendingAttaches, account)
	return at
}

func (a *fakeAgent) awaitStandby(account string) {
	a.t.Helper()
	a.awaitFrame("standing by", func(f *linkv1.SessionDown) bool {
		return f.GetDetached().GetAccount() == account && f.GetDetached().GetEpoch() == 0
	})
}

func (a *fakeAgent) awaitClose(code linkv1.Close_Code) string {
	a.t.Helper()
	c := a.awaitFrame("close", func(f *linkv1.SessionDown) bool { return f.GetClose() != nil }).GetClose()
	if c.GetCode() != code {
		a.t.Fatalf("closed with %s: %s; want %s", c.GetCode(), c.GetReason(), code)
	}
	_ = a.awaitEnd() // The Close frame has the reason.
	return c.GetReason()
}

// awaitEnd waits for the session stream to end and returns its error.
func (a *fakeAgent) awaitEnd() error {
	a.t.Helper()
	timeout := time.After(waitTimeout)
	for {
		select {
		case _, ok := <-a.down:
			if !ok {
				return a.err
			}
		case <-timeout:
			a.t.Fatal("the session's stream does not end")
		}
	}
}

// testStream is the inventory or operations stream of a session.
type testStream[U, D any] struct {
	t    *testing.T
	down chan *D
	send func(*U) error
}

func newTestStream[U, D any](t *testing.T, send func(*U) error, recv func() (*D, error)) *testStream[U, D] {
	w := &testStream[U, D]{t: t, down: make(chan *D, 10_000), send: send}
	go func() {
		defer close(w.down)
		for {
			frame, err := recv()
			if err != nil {
				return
			}
			w.down <- frame
		}
	}()
	return w
}

func (w *testStream[U, D]) mustSend(frame *U) {
	w.t.Helper()
	if err := w.send(frame); err != nil && err != io.EOF { //nolint:errorlint // gRPC's own word for a stream that ended
		w.t.Fatal(err)
	}
}

func (a *fakeAgent) streamContext(secret string) context.Context {
	return metadata.AppendToOutgoingContext(a.stream.Context(), "fairlead-session", secret)
}

func (a *fakeAgent) openInventory() *testStream[linkv1.InventoryUp, linkv1.InventoryDown] {
	a.t.Helper()
	stream, err := agentv1.NewAgentServiceClient(a.w.conn).Inventory(a.streamContext(a.secret))
	if err != nil {
		a.t.Fatal(err)
	}
	return newTestStream(a.t, stream.Send, stream.Recv)
}

func (a *fakeAgent) openOperations() *testStream[linkv1.OperationUp, linkv1.OperationDown] {
	a.t.Helper()
	stream, err := agentv1.NewAgentServiceClient(a.w.conn).Operations(a.streamContext(a.secret))
	if err != nil {
		a.t.Fatal(err)
	}
	return newTestStream(a.t, stream.Send, stream.Recv)
}

// podBatch returns a batch that stores one pod with a body of about the given size.
func podBatch(account string, epoch, seq uint64, name string, bytes int) *linkv1.InventoryUp {
	body := fmt.Sprintf(
		`{"attributes":{"apiVersion":"v1","fullResourceName":"pod %[2]s","kind":"pod","manifest":{"apiVersion":"v1","kind":"Pod","metadata":{"name":"%[2]s","namespace":"n"},"note":"%[3]s"},"moniker":{},"name":"%[2]s","namespace":"n"},"id":"kubernetes.v2:infrastructure:pod:%[1]s:n:%[2]s","relationships":{},"ttlSeconds":-1}`,
		account, name, strings.Repeat("x", bytes))
	return &linkv1.InventoryUp{Account: account, Epoch: epoch, Seq: seq,
		Step: &linkv1.InventoryUp_Batch{Batch: &linkv1.Batch{Changes: []*linkv1.Change{
			{Change: &linkv1.Change_PutRow{PutRow: &linkv1.Row{Key: &linkv1.Key{Type: "pod", Scope: "n", Name: name},
				Body: []byte(body)}}}}}}}
}

func isAckFor(seq uint64) func(*linkv1.InventoryDown) bool {
	return func(f *linkv1.InventoryDown) bool { return f.GetAck().GetSeq() >= seq }
}
