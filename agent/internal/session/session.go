package session

import (
	"context"
	"errors"
	"io"
	"log/slog"
	mathrand "math/rand/v2"
	"sync"
	"time"

	"github.com/fairlead/fairlead/agent/internal/cluster"
	"github.com/fairlead/fairlead/agent/internal/identity"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"

	"github.com/fairlead/fairlead/proto/cats"
	"github.com/fairlead/fairlead/proto/certfile"
	"github.com/fairlead/fairlead/proto/link"
)

// Account is one account that the agent serves.
type Account struct {
	Declared *linkv1.Account
	Records  *cats.Inventory
	Cluster  Cluster
	Executor Executor
	// Configure takes what the bridge says about serving the account; nil: nobody wants to know.
	Configure func(*linkv1.AccountSettings)
	// Log is the account's own; nil: the session's.
	Log *slog.Logger
}

// Cluster is what a session needs of an account's cluster (cluster.Cluster).
type Cluster interface {
	Run(ctx context.Context, sink cluster.Sink) error
	// CacheBy says what is to be cached; until then no kind is watched.
	CacheBy(policy *linkv1.CachePolicy)
	Fetch(ctx context.Context, t cats.Type, keys []cats.Key, each func(cats.Key, map[string]any, error) error) error
	Status() cluster.Status
	// Rest ends the watches until it is called with false; Listing is how long the API server took for the last
	// listings.
	Rest(rests bool)
	Listing() (took time.Duration, known bool)
	// CatchUp returns when the sink has everything that the cluster held of a kind at the given time.
	CatchUp(ctx context.Context, t cats.Type, since time.Time) error
}

// Executor runs an account's operations (execute.Executor). It returns an outcome always.
type Executor interface {
	Run(ctx context.Context, op *linkv1.Operation, output io.Writer) *linkv1.Outcome
}

// Config is what a Session is made of.
type Config struct {
	// Address is host:port of a bridge, or of what stands before several.
	Address string
	Trust   Trust
	// Plaintext speaks without TLS; somebody asked for it explicitly.
	Plaintext bool
	NoProxy   bool
	// Token reads the enrolment token; it is called for each enrolment, so that a rotated one is found.
	Token func() (string, error)
	// Credential is what the token is exchanged for; nil: one in memory.
	Credential *identity.Credential
	// Given is a client certificate in the place of a token, ServiceAccountToken reads a Kubernetes service-account
	// token.
	ClientCert          *certfile.Pair
	ServiceAccountToken func() (string, error)
	// Bearer is for what stands between agent and bridge; nil: nothing asks for one.
	Bearer Bearer
	// Pauses between connections.
	Backoff Backoff
	// Metrics makes the text of the agent's metrics for a bridge that asks for them; nil: there are none.
	Metrics func() ([]byte, error)
	Agent   *linkv1.Agent
	// Assignments takes the accounts that bridges give to the agent; nil: none is taken.
	Assignments Assignments
	Log         *slog.Logger
}

// Assignments takes accounts at run time. It does not block.
type Assignments interface {
	Assign(*linkv1.Assign)
	Unassign(account string)
}

// Bearer gives tokens for what stands between agent and bridge (identity.Command).
type Bearer interface {
	Token(ctx context.Context) (string, error)
	// Forget says that the last one was not taken.
	Invalidate()
}

// Session keeps an agent connected.
type Session struct {
	cfg    Config
	dialer *dialer

	// removal, if set before Run, is told what the bridge answers about an account that leaves.
	onRemoval func(*linkv1.AccountVerdict)

	metrics metrics

	wakeSession, wakeInventory, wakeOperation, wakeActionLoop chan struct{}
	// clusters are watched by one goroutine for each account.
	watchWG sync.WaitGroup

	mu       sync.Mutex
	machine  *link.Agent
	accounts map[string]*account
	// watching is what clusters are watched until; nil before and after Run.
	watchCtx context.Context
	// changed is closed, and made anew, with each step: what waits for room looks again.
	changed chan struct{}
	// conn is set while the machine is connected; actions wait for the actor.
	conn    *connection
	actions []link.Action
	running map[string]*activeOperation
	state   State
}

// State is what the agent's health endpoint shows of the session.
type State struct {
	Connected bool
	// Since is when it became so.
	Since   time.Time
	Address string
	// Problem is why it is not connected, or which accounts were refused.
	Problem string
	// Refused accounts with the bridge's reason.
	Rejected map[string]string
}

// Running is an operation under way.
type RunningOperation struct {
	link.StartOperation

	StartedAt time.Time
	Canceled  bool
}

type activeOperation struct {
	RunningOperation

	cancel context.CancelFunc
}

// fetchKeys is how many objects one fetch reads. More than a few are read by listing their kind, so many fetches of few
// objects would list a large kind over and over.
const maxKeysPerFetch = 20_000

// New checks the configuration. It opens nothing.
func New(cfg Config, accounts []Account) (*Session, error) {
	if cfg.Credential == nil {
		cfg.Credential = identity.NewCredential(nil, cfg.Agent.GetName())
	}
	d, err := newDialer(cfg)
	if err != nil {
		return nil, err
	}
	core, err := link.NewAgent(link.AgentConfig{
		Agent:        cfg.Agent,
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
		cfg:            cfg,
		accounts:       map[string]*account{},
		dialer:         d,
		metrics:        newMetrics(),
		machine:        core,
		changed:        make(chan struct{}),
		running:        map[string]*activeOperation{},
		wakeSession:    make(chan struct{}, 1),
		wakeInventory:  make(chan struct{}, 1),
		wakeOperation:  make(chan struct{}, 1),
		wakeActionLoop: make(chan struct{}, 1),
		state: State{
			Since:    time.Now(),
			Address:  cfg.Address,
			Rejected: map[string]string{},
			Problem:  "not connected yet",
		},
	}
	if err := s.SetAccounts(accounts, nil); err != nil {
		return nil, err
	}
	return s, nil
}

// State returns how the session is.
func (s *Session) State() State {
	s.mu.Lock()
	defer s.mu.Unlock()
	state := s.state
	state.Rejected = map[string]string{}
	for account, reason := range s.state.Rejected {
		state.Rejected[account] = reason
	}
	return state
}

// Operations lists the operations under way.
func (s *Session) Operations() []RunningOperation {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := make([]RunningOperation, 0, len(s.running))
	for _, r := range s.running {
		list = append(list, r.RunningOperation)
	}
	return list
}

// Run keeps the agent connected, its clusters watched and its operations executed until ctx ends, then says goodbye.
func (s *Session) Run(ctx context.Context) error {
	// What serves the bridge outlives ctx a little: operations may finish while the agent takes its leave.
	serveCtx, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	var wg sync.WaitGroup
	// Not for as long: who takes the accounts over may not have seen yet what this agent would still write, and would
	// sweep it.
	s.startWatches(ctx)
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

// leave is how long a goodbye may take: what is under way may end, a deletion that waits for its object for instance.
// Kubernetes gives a pod 30 s.
const shutdownTimeout = 25 * time.Second

// farewell says goodbye on an open session, and waits until the bridge has let go.
func (s *Session) disconnectGracefully(disconnected <-chan struct{}) {
	s.step(func(now time.Time) { s.machine.Goodbye(now, "the agent is shutting down") })
	select {
	case <-disconnected:
	case <-time.After(shutdownTimeout):
		s.cfg.Log.Warn("graceful disconnect timed out; closing the connection", "after", shutdownTimeout.String())
	}
}

// RefuseAssigned tells the bridge why an account that it gave is not served.
func (s *Session) RejectAssignment(rejection *linkv1.Assigned) {
	s.step(func(now time.Time) { s.machine.Refuse(now, rejection) })
}

// clock tells the machine the time, and has objects read whose bodies the records miss. It ticks at whole seconds, so
// the heartbeats of a fleet reach a bridge in bunches: waking up costs an idle bridge more than answering does.
func (s *Session) runTickLoop(ctx context.Context) {
	t := time.NewTimer(untilWholeSecond(time.Now()))
	defer t.Stop()
	var refetches sync.WaitGroup
	defer refetches.Wait()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-t.C:
			t.Reset(untilWholeSecond(time.Now()))
			s.step(func(now time.Time) { s.machine.Tick(now) })
			s.stopStandbyWatches(now)
			for _, a := range s.listAccounts() {
				if missing := a.keysToRefetch(now); len(missing) > 0 {
					refetches.Go(func() { a.refetch(ctx, missing) })
				}
			}
		}
	}
}

func untilWholeSecond(now time.Time) time.Duration {
	return time.Second - time.Duration(now.Nanosecond())
}

// connect keeps one connection after the other until ctx ends; serving is the life of what a connection carries.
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
		if len(result.addresses) > 0 {
			addresses = result.addresses
		}
		var delay time.Duration
		delay, failures = s.cfg.Backoff.next(failures, result)
		s.recordDisconnect(address, result, delay)
		select {
		case <-ctx.Done():
		case <-time.After(delay):
		}
	}
}

func (s *Session) recordDisconnect(address string, result connectionResult, delay time.Duration) {
	problem := result.reason
	s.mu.Lock()
	if s.state.Connected || s.state.Problem != problem {
		s.state.Since = time.Now()
	}
	s.state.Connected, s.state.Problem, s.state.Address = false, problem, address
	s.mu.Unlock()
	level := slog.LevelWarn
	if result.final {
		level = slog.LevelError
	}
	s.cfg.Log.Log(context.Background(), level, "not connected to a bridge", "address", address, "reason", problem,
		"next_try", delay.Round(time.Millisecond).String())
}

// act runs the machine's actions in order until ctx ends, then cancels and awaits what they started.
func (s *Session) runActionLoop(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	for {
		if action := s.nextAction(); action != nil {
			s.handleAction(ctx, &wg, action)
			continue
		}
		select {
		case <-ctx.Done():
			return
		case <-s.wakeActionLoop:
		}
	}
}

func (s *Session) handleAction(ctx context.Context, wg *sync.WaitGroup, action link.Action) {
	switch act := action.(type) {
	case link.StartOperation:
		opCtx, cancel := context.WithTimeout(ctx, act.Timeout)
		s.mu.Lock()
		s.running[act.ID] = &activeOperation{cancel: cancel, RunningOperation: RunningOperation{StartOperation: act,
			StartedAt: time.Now()}}
		s.mu.Unlock()
		wg.Go(func() {
			defer cancel()
			s.execute(opCtx, act)
		})
	case link.CancelOperation:
		s.mu.Lock()
		r := s.running[act.ID]
		if r != nil {
			r.Canceled = true
		}
		s.mu.Unlock()
		if r != nil {
			s.cfg.Log.Info("operation canceled", "operation", act.ID, "reason", act.Reason)
			r.cancel()
		}
	case link.CacheBy:
		if a := s.lookupAccount(act.Account); a != nil {
			a.Cluster.CacheBy(act.Policy)
		}
	case link.Configure:
		if a := s.lookupAccount(act.Account); a != nil && a.Configure != nil {
			a.Configure(act.Settings)
		}
	case link.Committed:
		for _, wait := range act.Waits {
			s.metrics.commitSeconds.Observe(wait.Seconds())
		}
	case link.TakeAccount:
		if s.cfg.Assignments != nil {
			s.cfg.Assignments.Assign(act.Assign)
		}
	case link.DropAccount:
		if s.cfg.Assignments != nil {
			s.cfg.Assignments.Unassign(act.Account)
		}
	case link.Fetch:
		wg.Go(func() { s.fetch(ctx, act) })
	case link.CatchUp:
		wg.Go(func() { s.catchUp(act) })
	case link.Note:
		switch act.What {
		case link.NoteAttached, link.NoteContinued:
			s.setStandby(act.Account, false)
		case link.NoteStandby:
			s.setStandby(act.Account, true)
		}
		s.handleNote(act)
	}
}

var errSessionClosed = errors.New("the session is closed")
