package session

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"maps"
	mathrand "math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/agent/internal/cluster"
	"github.com/fairlead/fairlead/agent/internal/identity"
	"github.com/fairlead/fairlead/proto/cats"
	"github.com/fairlead/fairlead/proto/certfile"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// Account is one account that the agent serves. Declaration is the description of the account that is sent to the
// bridge. Inventory records the rows that the cache should hold for the account.
type Account struct {
	Declaration *linkv1.Account
	Inventory   *cats.Inventory
	Cluster     Cluster
	Executor    Executor
	// IsRemote is true if the agent's key is stored apart from the account's cluster. A copy of the agent then reaches
	// the same cluster, and is a replica.
	IsRemote bool
	// ApplySettings is called with the settings of each verdict that accepts the account. It may be nil. After an
	// error, the account runs no operation and starts no watch. It returns ErrRestarting if the settings are valid.
	ApplySettings func(settings *linkv1.AccountSettings, inherited *linkv1.Account) error
	// Log is the account's logger. If it is nil, the session's logger is used.
	Log *slog.Logger
}

// Cluster is the part of cluster.Cluster that a session uses.
type Cluster interface {
	Run(ctx context.Context, sink cluster.Sink) error
	// SetCachePolicy sets what is cached. No kind is watched until it is called.
	SetCachePolicy(policy *linkv1.CachePolicy)
	Fetch(ctx context.Context, t cats.Type, keys []cats.Key, each func(cats.Key, map[string]any, error) error) error
	Status() cluster.Status
	// SetStandby(true) stops the watches until SetStandby(false) is called. ListDuration returns how long the API
	// server took to serve the last lists.
	SetStandby(standby bool)
	ListDuration() (duration time.Duration, ok bool)
	// SetOtherReplicaCaches reports whether another replica caches the account, even if the watches keep running.
	SetOtherReplicaCaches(other bool)
	// Relist lists a kind again, or every kind if t is empty. It returns what could not be listed before ctx ended.
	Relist(ctx context.Context, t cats.Type) []*linkv1.ListFailure
	// CatchUp returns once the sink has received the state of a kind as of the given time.
	CatchUp(ctx context.Context, t cats.Type, since time.Time) error
}

// Executor runs an account's operations, and always returns an outcome. execute.Executor implements it.
type Executor interface {
	Run(ctx context.Context, op *linkv1.Operation, output io.Writer) *linkv1.Outcome
}

// Config configures a Session.
type Config struct {
	// Address is the host:port of a bridge, or of a load balancer in front of several bridges.
	Address string
	Trust   TLSTrust
	// Plaintext disables TLS. The user must request this explicitly.
	Plaintext bool
	NoProxy   bool
	// EnrollmentToken returns the enrollment token. It is called for each enrollment, so the token can be rotated.
	EnrollmentToken func() (string, error)
	// Credential holds the certificate that the agent receives in exchange for its enrollment token. If Credential is
	// nil, the certificate is kept only in memory.
	Credential *identity.Credential
	// ClientCert and ServiceAccountToken are alternatives to the enrollment token: an externally issued client
	// certificate, and a function that returns a Kubernetes service account token.
	ClientCert          *certfile.Pair
	ServiceAccountToken func() (string, error)
	// ProxyTokenSource provides bearer tokens for a proxy between the agent and the bridge. It may be nil.
	ProxyTokenSource BearerTokenSource
	// Backoff configures the delays between connection attempts.
	Backoff Backoff
	// GatherMetrics returns the agent's metrics in text format, for bridges that request them. It may be nil.
	GatherMetrics func() ([]byte, error)
	AgentInfo     *linkv1.Agent
	// ListProblems returns new messages for the problems of the configuration and the accounts. If it is nil, the agent
	// sends no problem reports.
	ListProblems func() []*linkv1.Problem
	// OwnAccountsOnly asks bridges to send no dynamic accounts.
	OwnAccountsOnly bool
	// AssignmentHandler handles the dynamic accounts that bridges assign. If it is nil, assignments are ignored.
	AssignmentHandler AssignmentHandler
	// CheckHandover runs a bridge's handover check. If it is nil, every check fails.
	CheckHandover func(context.Context, *linkv1.HandoverCheck) (*linkv1.HandoverCheckResult, error)
	Log           *slog.Logger
}

// AssignmentHandler handles dynamic account assignments. Its methods must not block.
type AssignmentHandler interface {
	Assign(*linkv1.Assign)
	Drop(account string)
}

// BearerTokenSource provides tokens for a proxy between the agent and the bridge. identity.TokenCommand implements it.
type BearerTokenSource interface {
	Token(ctx context.Context) (string, error)
	// Invalidate discards the last token because it was rejected.
	Invalidate()
}

// Session keeps an agent connected to a bridge.
type Session struct {
	cfg    Config
	dialer *dialer

	// onAccountRemoved is called with the bridge's response to each account removal. It may be nil, and must be set
	// before Run.
	onAccountRemoved func(*linkv1.AccountVerdict)

	metrics         metrics
	startupGate     startupGate
	identityMonitor identityMonitor
	// lastToken is the last result of enrollmentToken.
	lastToken atomic.Pointer[string]

	wakeSessionWriter, wakeInventoryWriter, wakeOperationWriter, wakeActionLoop chan struct{}
	// wakeReplicaSync makes runStoredIdentityChecks call syncReplicas.
	wakeReplicaSync chan struct{}
	// watchWG tracks the goroutines that watch clusters, one for each account.
	watchWG sync.WaitGroup
	// handoverSlots is a semaphore that limits concurrent handover checks.
	handoverSlots chan struct{}

	mu           sync.Mutex
	stateMachine *link.Agent
	accounts     map[string]*accountSink
	// databaseMark is the last mark that a bridge sent. The next bridge needs it to detect a restored database.
	databaseMark []byte
	replicas     replicaState
	// watchCtx is the context of all watches. It is nil before and after Run.
	watchCtx context.Context
	// changed is closed whenever the state machine may have changed. That wakes the goroutines that are
	// waiting to send operation output. It is nil if none are waiting.
	changed chan struct{}
	// admissionSlots is the semaphore of accountSink.Admit. It is acquired before mu.
	admissionSlots chan struct{}
	// blockedAccounts has a channel for each account that waits for outbox space, which is closed when there is space.
	blockedAccounts map[*accountSink]chan struct{}
	// conn is the current connection, or nil while the agent is disconnected. pendingActions holds the state machine's
	// actions until runActionLoop handles them.
	conn              *connection
	pendingActions    []link.Action
	runningOperations map[string]*activeOperation
	state             State
}

// Rejection is the reason why the bridge has not accepted an account.
type Rejection struct {
	Reason string
	// IsWaiting is true if the account only waits for its handover, which is no problem.
	IsWaiting bool
}

// State is the session status that the health endpoint reports.
type State struct {
	Connected bool
	// Problem is the reason why the agent is not connected.
	Problem string
	// RejectedAccounts maps each account that the bridge has not accepted to the bridge's reason.
	RejectedAccounts map[string]Rejection
}

// RunningOperation describes an operation in progress.
type RunningOperation struct {
	link.StartOperation

	StartedAt time.Time
	Canceled  bool
}

type activeOperation struct {
	RunningOperation

	cancel context.CancelFunc
}

// maxKeysPerFetch is the maximum number of objects in one fetch. Fetching more than a few objects lists their whole
// kind, so many small fetches would list a large kind repeatedly.
const maxKeysPerFetch = 20_000

// New validates cfg and returns a session. It does not connect.
func New(cfg Config, accounts []Account) (*Session, error) {
	if cfg.Credential == nil {
		cfg.Credential = identity.NewCredential(nil, cfg.AgentInfo.GetName())
	}
	d, err := newDialer(cfg)
	if err != nil {
		return nil, err
	}
	core, err := link.NewAgent(link.AgentConfig{
		Agent:        cfg.AgentInfo,
		Format:       cats.Format,
		OldestFormat: cats.OldestFormat,
		FetchKeys:    maxKeysPerFetch,
		CatchesUp:    true,
		Native:       func(typ string) bool { return cats.Type(typ).Native() },
		Rand:         mathrand.New(mathrand.NewPCG(mathrand.Uint64(), mathrand.Uint64())),
	})
	if err != nil {
		return nil, err
	}
	s := &Session{
		admissionSlots:      make(chan struct{}, maxAdmittedResources),
		handoverSlots:       make(chan struct{}, maxConcurrentHandoverChecks),
		blockedAccounts:     map[*accountSink]chan struct{}{},
		cfg:                 cfg,
		accounts:            map[string]*accountSink{},
		dialer:              d,
		metrics:             newMetrics(),
		stateMachine:        core,
		runningOperations:   map[string]*activeOperation{},
		wakeSessionWriter:   make(chan struct{}, 1),
		wakeInventoryWriter: make(chan struct{}, 1),
		wakeOperationWriter: make(chan struct{}, 1),
		wakeActionLoop:      make(chan struct{}, 1),
		wakeReplicaSync:     make(chan struct{}, 1),
		replicas:            replicaState{unchecked: map[string]string{}},
		state: State{
			RejectedAccounts: map[string]Rejection{},
			Problem:          "not connected yet",
		},
	}
	if err := s.SetAccounts(accounts, nil); err != nil {
		return nil, err
	}
	return s, nil
}

// State returns a snapshot of the session status.
func (s *Session) State() State {
	s.mu.Lock()
	defer s.mu.Unlock()
	state := s.state
	state.RejectedAccounts = map[string]Rejection{}
	maps.Copy(state.RejectedAccounts, s.state.RejectedAccounts)
	return state
}

// Operations returns the operations in progress.
func (s *Session) Operations() []RunningOperation {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := make([]RunningOperation, 0, len(s.runningOperations))
	for _, r := range s.runningOperations {
		list = append(list, r.RunningOperation)
	}
	return list
}

// Run keeps the agent connected, watches its clusters and runs its operations until ctx is canceled. It then
// disconnects gracefully.
func (s *Session) Run(ctx context.Context) error {
	// serveCtx outlives ctx briefly, so that operations can finish during a graceful shutdown.
	serveCtx, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	var wg sync.WaitGroup
	// Stop the watches with ctx rather than serveCtx, so that this agent writes no new objects during the shutdown. The
	// replica that takes over may not have seen those objects yet, and would delete their rows.
	s.startAllWatches(ctx)
	wg.Go(func() { s.runActionLoop(serveCtx) })
	wg.Go(func() { s.runTickLoop(serveCtx) })
	disconnected := make(chan struct{})
	wg.Go(func() {
		defer close(disconnected)
		s.runConnectLoop(ctx, serveCtx)
	})
	<-ctx.Done()
	s.disconnectGracefully(disconnected)
	stop()
	wg.Wait()
	s.waitForWatches()
	return nil
}

// shutdownTimeout is how long running operations, such as a deletion that waits for its object, have to finish during a
// graceful shutdown. It is below the default termination grace period of a pod, which is 30 s.
const shutdownTimeout = 25 * time.Second

// disconnectGracefully sends Goodbye on an open session and waits until the bridge closes the session.
func (s *Session) disconnectGracefully(disconnected <-chan struct{}) {
	s.feedStateMachine(func(now time.Time) { s.stateMachine.Goodbye(now, "the agent is shutting down") })
	select {
	case <-disconnected:
	case <-time.After(shutdownTimeout):
		s.cfg.Log.Warn("graceful disconnect timed out; closing the connection", "after", shutdownTimeout.String())
	}
}

// RejectAssignment reports to the bridge why an assigned account cannot be served.
func (s *Session) RejectAssignment(rejection *linkv1.Assigned) {
	s.feedStateMachine(func(now time.Time) { s.stateMachine.RejectAssignment(now, rejection) })
}

// runTickLoop advances the state machine's clock once a second, and refetches the objects that keysToRefetch returns.
//
// It ticks on whole seconds, so that the heartbeats of many agents reach a bridge together. That saves CPU on an idle
// bridge, where waking up costs more than responding to a heartbeat.
func (s *Session) runTickLoop(ctx context.Context) {
	t := time.NewTimer(timeUntilNextSecond(time.Now()))
	defer t.Stop()
	var refetches sync.WaitGroup
	defer refetches.Wait()
	for tick := 1; ; tick++ {
		select {
		case <-ctx.Done():
			return
		case now := <-t.C:
			t.Reset(timeUntilNextSecond(time.Now()))
			s.feedStateMachine(func(now time.Time) { s.stateMachine.Tick(now) })
			s.stopStandbyWatches(now)
			if tick%ticksPerCacheCheck == 0 {
				s.checkCaches()
			}
			s.startRefetches(ctx, now, &refetches)
		}
	}
}

func timeUntilNextSecond(now time.Time) time.Duration {
	return time.Second - time.Duration(now.Nanosecond())
}

// runConnectLoop connects and reconnects until ctx is canceled. An established connection lives until serveCtx is
// canceled.
func (s *Session) runConnectLoop(ctx, serveCtx context.Context) {
	var failures int
	addresses := []string{}
	for ctx.Err() == nil {
		address := s.cfg.Address
		if len(addresses) > 0 {
			address, addresses = addresses[0], addresses[1:]
		}
		result := s.runConnection(ctx, serveCtx, address)
		if ctx.Err() != nil {
			return
		}
		if len(result.redirectAddresses) > 0 {
			addresses = result.redirectAddresses
		}
		var delay time.Duration
		delay, failures = s.cfg.Backoff.nextDelay(failures, result)
		s.recordDisconnect(address, result, delay)
		s.waitToReconnect(ctx, delay)
	}
}

func (s *Session) recordDisconnect(address string, result connectionResult, delay time.Duration) {
	problem := result.reason
	s.mu.Lock()
	s.state.Connected, s.state.Problem = false, problem
	s.mu.Unlock()
	level := slog.LevelWarn
	if result.permanentFailure {
		level = slog.LevelError
	}
	attributes := []any{"address", address, "reason", problem, "next_try", delay.Round(time.Millisecond).String()}
	if proxy, _ := s.dialer.proxyFor(address); proxy != nil { // An invalid proxy is already in the reason.
		attributes = append(attributes, "proxy", proxy.String())
	}
	s.cfg.Log.Log(context.Background(), level, "not connected to a bridge", attributes...)
}

var errSessionClosed = errors.New("the session is closed")
