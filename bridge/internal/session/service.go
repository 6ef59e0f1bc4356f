package session

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/hex"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/status"

	"github.com/fairlead/fairlead/bridge/internal/accounts"
	"github.com/fairlead/fairlead/bridge/internal/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/accounts/rejected"
	"github.com/fairlead/fairlead/bridge/internal/cache"
	"github.com/fairlead/fairlead/bridge/internal/identity"
	"github.com/fairlead/fairlead/bridge/internal/operations"
	"github.com/fairlead/fairlead/bridge/internal/session/agentmetrics"
	"github.com/fairlead/fairlead/bridge/internal/session/directory"
	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/wake"
	_ "github.com/fairlead/fairlead/proto/compress" // agents compress their inventory
	agentv1 "github.com/fairlead/fairlead/proto/gen/fairlead/agent/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Config is what a Service is made of.
type Config struct {
	// Bridge is this process's name.
	Bridge string
	// Agents knows who an agent is.
	Agents *identity.Agents
	// Prover is the certificate that a bridge proves itself with inside the stream, where something in between ends
	// TLS; nil: it never is.
	Prover   func() (*tls.Certificate, error)
	Accounts *accounts.Registry
	// Directory knows who is connected, here and at other bridges.
	Directory *directory.Directory
	// Peers connects to other bridges, to relay the streams of their sessions.
	Peers  Peers
	Fences Fences
	Cache  *cache.Writer
	Router *operations.Router
	// Dynamic gives agents accounts at run time; nil: nobody does.
	Dynamic Dynamic
	// Refused tells of accounts that agents declare and do not get; nil: nobody does.
	Refused *rejected.Accounts
	// CheckInterval (5 min) is how often what is cached is compared, and leftovers of polling are looked for.
	CheckInterval time.Duration
	// Oversight (10 s) is how often it is looked whether others have changed an account's applications.
	Oversight time.Duration
	// Grace (6 s, more than the pause of an agent that lost its bridge) is how long an account waits for its holder's
	// process to come back, Settle (10 s) how long a process has been there before accounts of others are moved to it.
	Grace, Settle time.Duration
	// MaximumBody (1 MiB) is the largest object that agents send.
	MaximumBody int
	// MaximumSessions may be open at once, and MaximumSessionsOfIdentity of one identity; 0: no limit.
	MaximumSessions, MaximumSessionsOfIdentity int
	// Heartbeat and Age of sessions; 0: as link.BridgeConfig has them.
	Heartbeat, Age time.Duration
	// Forwarded holds agents' metrics, which they may send every MetricsInterval; 0: never.
	Forwarded       *agentmetrics.Store
	MetricsInterval time.Duration
	Metrics         prometheus.Registerer
	Log             *slog.Logger
}

// Dynamic gives agents accounts at run time (dynamic.Service). Only the methods of accounts.Given may block.
type Dynamic interface {
	accounts.Given
	Declared(session dynamic.Session, accounts []*linkv1.Account)
	Unassigned(session string, said *linkv1.Assigned)
	Rejected(session, account, reason string)
	Left(session string)
	// Leaves: Clouddriver has the account by itself soon, and its agents cache it no more.
	Leaves(account string) bool
}

// Fences gives accounts' caching away (store.Store).
type Fences interface {
	AttachUnlessHeld(ctx context.Context, b store.Bid) (store.Attached, error)
	Vacate(ctx context.Context, instance string, accounts []string) error
	Fences(ctx context.Context) (map[string]store.Fence, error)
}

// Service implements fairlead.agent.v1.AgentService.
type Service struct {
	agentv1.UnimplementedAgentServiceServer

	cfg Config
	// route identifies this bridge in the secrets of its sessions.
	route     string
	health    *health.Server
	readers   sync.WaitGroup
	admission admission
	// unidentified are the connections on which nobody is known yet.
	unidentified unidentified
	refusals     *prometheus.CounterVec
	complaints   complaints
	counts       *counts
	outdated     *outdated
	clock        clock
	// wakeShare asks for a plan of who caches what.
	wakeShare chan struct{}

	// open is how many sessions there are.
	open atomic.Int64

	mu       sync.Mutex
	bySecret map[string]*session
	// ofIdentity is how many sessions each identity has, by its subject.
	ofIdentity map[string]int
	// byInstance finds an older session of the same process.
	byInstance map[string]*session
	// byWord finds a session of the process that called itself so first.
	byWord map[string]*session
	// holders are the sessions that have an account's caching.
	holders map[string]*session
	// relays are the relayed streams that a drain waits for.
	relays          map[*relay]bool
	ready, draining bool
}

// New makes the service.
func New(cfg Config) *Service {
	cfg.CheckInterval = cmp.Or(cfg.CheckInterval, 5*time.Minute)
	cfg.Oversight = cmp.Or(cfg.Oversight, 10*time.Second)
	cfg.Grace, cfg.Settle = cmp.Or(cfg.Grace, 6*time.Second), cmp.Or(cfg.Settle, 10*time.Second)
	s := &Service{
		cfg:          cfg,
		route:        routeOf(cfg.Bridge),
		health:       health.NewServer(),
		relays:       map[*relay]bool{},
		admission:    newAdmission(),
		unidentified: unidentified{byRemote: map[string]*unidentifiedConn{}},
		refusals:     newRefusals(cfg.Metrics),
		complaints:   complaints{by: map[string]*complaint{}},
		counts:       newCounts(cfg.Metrics),
		outdated:     newOutdated(),
		bySecret:     map[string]*session{},
		ofIdentity:   map[string]int{},
		byInstance:   map[string]*session{},
		byWord:       map[string]*session{},
		holders:      map[string]*session{},
		wakeShare:    make(chan struct{}, 1),
	}
	s.updateHealth()
	cfg.Accounts.OnLeaving(s.Removed)
	return s
}

// Info describes a session for people.
type Info struct {
	Session, Remote string
	Agent           *linkv1.Agent
	Since           time.Time
	Accounts        []string
}

// Sessions lists the sessions whose agent has said Hello, oldest first.
func (s *Service) Sessions() []Info {
	s.mu.Lock()
	all := make([]*session, 0, len(s.bySecret))
	for _, e := range s.bySecret {
		all = append(all, e)
	}
	s.mu.Unlock()
	var list []Info
	for _, e := range all {
		if i, ok := e.info(); ok {
			list = append(list, i)
		}
	}
	slices.SortFunc(list, func(a, b Info) int { return a.Since.Compare(b.Since) })
	return list
}

// Kinds tells how far the caching of an account at this bridge is: the types whose rows and links agree with the
// cluster, and those that do not or were not compared yet.
func (s *Service) Kinds(account string) (live, pending []string) {
	s.mu.Lock()
	e := s.holders[account]
	s.mu.Unlock()
	if e == nil {
		return nil, nil
	}
	live, pending = e.kinds(account)
	// Once cache.policies is narrower, an agent says no more of what is not to be cached.
	return s.cfg.Cache.Cached(account, live), s.cfg.Cache.Cached(account, pending)
}

// Drain asks every agent that has a session or a relayed stream on this bridge to reconnect. It waits until they have
// disconnected, or until ctx ends.
func (s *Service) Drain(ctx context.Context, reason string) {
	s.mu.Lock()
	s.draining = true
	s.updateHealth()
	relays := slices.Collect(maps.Keys(s.relays))
	all := make([]*session, 0, len(s.bySecret))
	for _, e := range s.bySecret {
		all = append(all, e)
	}
	s.mu.Unlock()
	to := s.destinations()
	for _, e := range all {
		e.drain(to.next(), reason)
	}
	for _, r := range relays {
		wake.Up(r.drain)
	}
	for _, e := range all {
		select {
		case <-e.ended:
		case <-ctx.Done():
			e.cancel()
		}
	}
	for _, r := range relays {
		select {
		case <-r.ended:
		case <-ctx.Done():
			r.cancel(errShuttingDown)
		}
	}
}

var errShuttingDown = status.Error(codes.Unavailable, "this bridge is shutting down")

// Close waits for the readers. The gRPC server has stopped before.
func (s *Service) Close() { s.readers.Wait() }

// Session implements the service.
func (s *Service) Session(stream agentv1.AgentService_SessionServer) error {
	id, err := s.identify(stream)
	if err != nil {
		s.refused(refusedSession, remote(stream.Context()), err)
		return refusal(err)
	}
	s.unidentified.know(stream.Context())
	// Whoever nobody knows takes no turn.
	if err := s.admission.wait(stream.Context(), id.Subject()); err != nil {
		return err
	}
	e, err := newSession(s, stream, id)
	if err != nil {
		return status.Error(codes.Internal, err.Error())
	}
	if err := s.admit(e); err != nil {
		e.cancel()
		return err
	}
	s.open.Add(1)
	defer s.open.Add(-1)
	defer s.remove(e)
	return e.run()
}

// What agents have sent and the database has not taken yet waits in their sessions: about allWindows together, but
// leastWindow at least for each.
const (
	allWindows  = 32 << 20
	leastWindow = 512 << 10
)

// window is how much a session may have on its way or unhandled (link.BridgeConfig.Share).
func (s *Service) window() int { return max(allWindows/int(max(s.open.Load(), 1)), leastWindow) }

// Inventory implements the service.
func (s *Service) Inventory(stream agentv1.AgentService_InventoryServer) error {
	return serveStream(s, stream, inventoryStream())
}

// Operations implements the service.
func (s *Service) Operations(stream agentv1.AgentService_OperationsServer) error {
	return serveStream(s, stream, operationsStream())
}

func (s *Service) refusedStream(ctx context.Context, err error) error {
	s.refused(refusedStream, remote(ctx), err)
	return err
}

// greet remembers which process a session belongs to, and returns an older session of the same process. claimed:
// another identity has a session whose process calls itself the same.
func (s *Service) greet(e *session) (older *session, claimed bool) {
	word, process := e.instance(), e.process()
	s.mu.Lock()
	defer s.mu.Unlock()
	older = s.byInstance[process]
	s.byInstance[process] = e
	if older == e {
		older = nil
	}
	first := s.byWord[word]
	if first == nil || first.identity.Subject() == e.identity.Subject() {
		s.byWord[word] = e
		return older, false
	}
	return older, true
}

// admit makes a session known, unless there are as many as there may be.
func (s *Service) admit(e *session) error {
	subject := e.identity.Subject()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.draining {
		return errShuttingDown
	}
	if reason := s.crowded(subject); reason != "" {
		err := status.Error(codes.ResourceExhausted, reason)
		s.refused(refusedSession, e.remote, err)
		return err
	}
	s.bySecret[e.secret] = e
	s.ofIdentity[subject]++
	s.updateHealth()
	return nil
}

// crowded says which limit keeps an identity from another session; "": none does. The lock is held.
func (s *Service) crowded(subject string) string {
	const advice = "%s %d sessions on this bridge, the limit set by %s; stop unused agents or raise %[3]s"
	if most := s.cfg.MaximumSessionsOfIdentity; most > 0 && s.ofIdentity[subject] >= most {
		return fmt.Sprintf(advice, subject+" has", most, "agents.maximumSessionsOfIdentity")
	}
	if s.full() {
		return fmt.Sprintf(advice, "agents have a total of", s.cfg.MaximumSessions, "agents.maximumSessions")
	}
	return ""
}

// full reports whether the bridge has reached agents.maximumSessions. The caller holds s.mu.
func (s *Service) full() bool {
	return s.cfg.MaximumSessions > 0 && len(s.bySecret) >= s.cfg.MaximumSessions
}

func (s *Service) remove(e *session) {
	subject := e.identity.Subject()
	s.mu.Lock()
	delete(s.bySecret, e.secret)
	s.updateHealth()
	if s.ofIdentity[subject]--; s.ofIdentity[subject] == 0 {
		delete(s.ofIdentity, subject)
	}
	for _, index := range []map[string]*session{s.byInstance, s.byWord} {
		for name, o := range index {
			if o == e {
				delete(index, name)
			}
		}
	}
	s.mu.Unlock()
	e.handOver("")
}

func newSecret() string {
	var b [32]byte
	_, _ = rand.Read(b[:]) // never fails (crypto/rand)
	return hex.EncodeToString(b[:])
}
