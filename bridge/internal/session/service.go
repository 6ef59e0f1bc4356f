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
	ProofCertificate func() (*tls.Certificate, error)
	Accounts         *accounts.Registry
	// Directory knows who is connected, here and at other bridges.
	Directory *directory.Directory
	// Peers connects to other bridges, to relay the streams of their sessions.
	Peers  Peers
	Fences FenceStore
	Cache  *cache.Writer
	Router *operations.Router
	// Dynamic gives agents accounts at run time; nil: nobody does.
	Dynamic DynamicAccounts
	// Refused tells of accounts that agents declare and do not get; nil: nobody does.
	Rejected *rejected.Accounts
	// CheckInterval (5 min) is how often what is cached is compared, and leftovers of polling are looked for.
	CheckInterval time.Duration
	// Oversight (10 s) is how often it is looked whether others have changed an account's applications.
	ApplicationCheckInterval time.Duration
	// Grace (6 s, more than the pause of an agent that lost its bridge) is how long an account waits for its holder's
	// process to come back, Settle (10 s) how long a process has been there before accounts of others are moved to it.
	GracePeriod, SettleDelay time.Duration
	// MaximumBody (1 MiB) is the largest object that agents send.
	MaxBodyBytes int
	// MaximumSessions may be open at once, and MaximumSessionsOfIdentity of one identity; 0: no limit.
	MaxSessions, MaxSessionsPerIdentity int
	// Heartbeat and Age of sessions; 0: as link.BridgeConfig has them.
	HeartbeatInterval, MaxSessionAge time.Duration
	// Forwarded holds agents' metrics, which they may send every MetricsInterval; 0: never.
	AgentMetrics    *agentmetrics.Store
	MetricsInterval time.Duration
	Metrics         prometheus.Registerer
	Log             *slog.Logger
}

// Dynamic gives agents accounts at run time (dynamic.Service). Only the methods of accounts.Given may block.
type DynamicAccounts interface {
	accounts.Given
	Declared(session dynamic.Session, accounts []*linkv1.Account)
	Unassigned(session string, said *linkv1.Assigned)
	Rejected(session, account, reason string)
	Left(session string)
	// Leaves: Clouddriver has the account by itself soon, and its agents cache it no more.
	Leaves(account string) bool
}

// Fences gives accounts' caching away (store.Store).
type FenceStore interface {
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
	streamWG  sync.WaitGroup
	admission admissionLimiter
	// unidentified are the connections on which nobody is known yet.
	unauthenticated connTracker
	rejections      *prometheus.CounterVec
	logLimiter      logLimiter
	metrics         *sessionMetrics
	unsupported     *unsupportedAgents
	clock           clock
	// wakeShare asks for a plan of who caches what.
	wakeAssigner chan struct{}

	// open is how many sessions there are.
	openSessions atomic.Int64

	mu       sync.Mutex
	bySecret map[string]*session
	// ofIdentity is how many sessions each identity has, by its subject.
	sessionsPerIdentity map[string]int
	// byInstance finds an older session of the same process.
	byProcess map[string]*session
	// byWord finds a session of the process that called itself so first.
	byInstanceID map[string]*session
	// holders are the sessions that have an account's caching.
	holders map[string]*session
	// relays are the relayed streams that a drain waits for.
	relays          map[*relay]bool
	ready, draining bool
}

// New makes the service.
func New(cfg Config) *Service {
	cfg.CheckInterval = cmp.Or(cfg.CheckInterval, 5*time.Minute)
	cfg.ApplicationCheckInterval = cmp.Or(cfg.ApplicationCheckInterval, 10*time.Second)
	cfg.GracePeriod, cfg.SettleDelay = cmp.Or(cfg.GracePeriod, 6*time.Second), cmp.Or(cfg.SettleDelay, 10*time.Second)
	s := &Service{
		cfg:                 cfg,
		route:               routeForBridge(cfg.Bridge),
		health:              health.NewServer(),
		relays:              map[*relay]bool{},
		admission:           newAdmissionLimiter(),
		unauthenticated:     connTracker{byRemote: map[string]*trackedConn{}},
		rejections:          newRejectionCounter(cfg.Metrics),
		logLimiter:          logLimiter{windows: map[string]*logWindow{}},
		metrics:             newSessionMetrics(cfg.Metrics),
		unsupported:         newUnsupportedAgents(),
		bySecret:            map[string]*session{},
		sessionsPerIdentity: map[string]int{},
		byProcess:           map[string]*session{},
		byInstanceID:        map[string]*session{},
		holders:             map[string]*session{},
		wakeAssigner:        make(chan struct{}, 1),
	}
	s.updateHealth()
	cfg.Accounts.OnLeaving(s.RemoveAccount)
	return s
}

// Info describes a session for people.
type Info struct {
	Session, Remote string
	Agent           *linkv1.Agent
	StartedAt       time.Time
	Accounts        []string
}

// Sessions lists the sessions whose agent has said Hello, oldest first.
func (s *Service) Sessions() []Info {
	s.mu.Lock()
	all := make([]*session, 0, len(s.bySecret))
	for _, sess := range s.bySecret {
		all = append(all, sess)
	}
	s.mu.Unlock()
	var list []Info
	for _, sess := range all {
		if i, ok := sess.info(); ok {
			list = append(list, i)
		}
	}
	slices.SortFunc(list, func(a, b Info) int { return a.StartedAt.Compare(b.StartedAt) })
	return list
}

// Kinds tells how far the caching of an account at this bridge is: the types whose rows and links agree with the
// cluster, and those that do not or were not compared yet.
func (s *Service) Kinds(account string) (live, pending []string) {
	s.mu.Lock()
	sess := s.holders[account]
	s.mu.Unlock()
	if sess == nil {
		return nil, nil
	}
	live, pending = sess.kinds(account)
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
	for _, sess := range s.bySecret {
		all = append(all, sess)
	}
	s.mu.Unlock()
	to := s.destinations()
	for _, sess := range all {
		sess.drain(to.next(), reason)
	}
	for _, r := range relays {
		wake.Up(r.drain)
	}
	for _, sess := range all {
		select {
		case <-sess.done:
		case <-ctx.Done():
			sess.cancel()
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
func (s *Service) Close() { s.streamWG.Wait() }

// Session implements the service.
func (s *Service) Session(stream agentv1.AgentService_SessionServer) error {
	id, err := s.identify(stream)
	if err != nil {
		s.recordRejection(rejectedSession, remoteAddr(stream.Context()), err)
		return authErrorToStatus(err)
	}
	s.unauthenticated.markAuthenticated(stream.Context())
	// Whoever nobody knows takes no turn.
	if err := s.admission.wait(stream.Context(), id.Subject()); err != nil {
		return err
	}
	sess, err := newSession(s, stream, id)
	if err != nil {
		return status.Error(codes.Internal, err.Error())
	}
	if err := s.addSession(sess); err != nil {
		sess.cancel()
		return err
	}
	s.openSessions.Add(1)
	defer s.openSessions.Add(-1)
	defer s.removeSession(sess)
	return sess.run()
}

// What agents have sent and the database has not taken yet waits in their sessions: about allWindows together, but
// leastWindow at least for each.
const (
	totalWindowBytes = 32 << 20
	minWindowBytes   = 512 << 10
)

// window is how much a session may have on its way or unhandled (link.BridgeConfig.Share).
func (s *Service) windowBytes() int {
	return max(totalWindowBytes/int(max(s.openSessions.Load(), 1)), minWindowBytes)
}

// Inventory implements the service.
func (s *Service) Inventory(stream agentv1.AgentService_InventoryServer) error {
	return serveStream(s, stream, inventoryStream())
}

// Operations implements the service.
func (s *Service) Operations(stream agentv1.AgentService_OperationsServer) error {
	return serveStream(s, stream, operationsStream())
}

func (s *Service) rejectStream(ctx context.Context, err error) error {
	s.recordRejection(rejectedStream, remoteAddr(ctx), err)
	return err
}

// greet remembers which process a session belongs to, and returns an older session of the same process. claimed:
// another identity has a session whose process calls itself the same.
func (s *Service) registerProcess(sess *session) (older *session, claimed bool) {
	instanceID, process := sess.instanceID(), sess.process()
	s.mu.Lock()
	defer s.mu.Unlock()
	older = s.byProcess[process]
	s.byProcess[process] = sess
	if older == sess {
		older = nil
	}
	first := s.byInstanceID[instanceID]
	if first == nil || first.identity.Subject() == sess.identity.Subject() {
		s.byInstanceID[instanceID] = sess
		return older, false
	}
	return older, true
}

// admit makes a session known, unless there are as many as there may be.
func (s *Service) addSession(sess *session) error {
	subject := sess.identity.Subject()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.draining {
		return errShuttingDown
	}
	if reason := s.sessionLimitReason(subject); reason != "" {
		err := status.Error(codes.ResourceExhausted, reason)
		s.recordRejection(rejectedSession, sess.remote, err)
		return err
	}
	s.bySecret[sess.secret] = sess
	s.sessionsPerIdentity[subject]++
	s.updateHealth()
	return nil
}

// crowded says which limit keeps an identity from another session; "": none does. The lock is held.
func (s *Service) sessionLimitReason(subject string) string {
	const advice = "%s %d sessions on this bridge, the limit set by %s; stop unused agents or raise %[3]s"
	if limit := s.cfg.MaxSessionsPerIdentity; limit > 0 && s.sessionsPerIdentity[subject] >= limit {
		return fmt.Sprintf(advice, subject+" has", limit, "agents.maximumSessionsOfIdentity")
	}
	if s.isFull() {
		return fmt.Sprintf(advice, "agents have a total of", s.cfg.MaxSessions, "agents.maximumSessions")
	}
	return ""
}

// full reports whether the bridge has reached agents.maximumSessions. The caller holds s.mu.
func (s *Service) isFull() bool {
	return s.cfg.MaxSessions > 0 && len(s.bySecret) >= s.cfg.MaxSessions
}

func (s *Service) removeSession(sess *session) {
	subject := sess.identity.Subject()
	s.mu.Lock()
	delete(s.bySecret, sess.secret)
	s.updateHealth()
	if s.sessionsPerIdentity[subject]--; s.sessionsPerIdentity[subject] == 0 {
		delete(s.sessionsPerIdentity, subject)
	}
	for _, index := range []map[string]*session{s.byProcess, s.byInstanceID} {
		for name, o := range index {
			if o == sess {
				delete(index, name)
			}
		}
	}
	s.mu.Unlock()
	sess.releaseToStandby("")
}

func newSecret() string {
	var b [32]byte
	_, _ = rand.Read(b[:]) // never fails (crypto/rand)
	return hex.EncodeToString(b[:])
}
