package session

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/status"

	"github.com/fairlead/fairlead/bridge/internal/core/session/admission"
	"github.com/fairlead/fairlead/internal/wake"
	_ "github.com/fairlead/fairlead/proto/compress" // agents compress their inventory
	agentv1 "github.com/fairlead/fairlead/proto/gen/fairlead/agent/v1"
)

// Service implements fairlead.agent.v1.AgentService. It opens, finds and ends sessions.
type Service struct {
	agentv1.UnimplementedAgentServiceServer
	Components

	cfg Config
	// routeID is the part of a session secret that identifies this bridge.
	routeID string
	health  *health.Server
	// streamWG tracks the goroutines that can outlast their session's handler.
	streamWG sync.WaitGroup
	ticker   sessionTicker
	// unauthenticatedConns tracks the connections that have not authenticated yet.
	unauthenticatedConns connTracker

	// declarers and holders find the sessions that declare an account, and the one that caches it.
	declarers declarerIndex
	holders   holderIndex
	// pending holds the accounts that Run must visit.
	pending pendingAccounts

	metrics    *sessionMetrics
	rejections *prometheus.CounterVec
	logLimiter logLimiter

	mu               sync.Mutex
	sessionsBySecret map[string]*session
	// sessionsByProcess holds the newest session of each agent process, keyed by session.ProcessID.
	sessionsByProcess map[string]*session
	// sessionsByInstanceID maps each instance ID to a session of the identity that used the ID first. registerProcess
	// uses it to detect another identity that uses the same ID.
	sessionsByInstanceID map[string]*session
	// relays is the set of streams that this bridge relays to other bridges. Drain waits for them to end.
	relays          map[*relayHandle]bool
	ready, draining bool
}

// New returns a Service for cfg, with defaults applied.
func New(cfg Config) *Service {
	cfg.applyDefaults()
	s := &Service{
		cfg:                  cfg,
		routeID:              routeForBridge(cfg.BridgeName),
		health:               health.NewServer(),
		relays:               map[*relayHandle]bool{},
		unauthenticatedConns: connTracker{connsByRemoteAddr: map[string]*trackedConn{}},
		rejections:           newRejectionCounter(cfg.Metrics),
		logLimiter:           logLimiter{windows: map[string]*logWindow{}},
		metrics:              newSessionMetrics(cfg.Metrics),
		sessionsBySecret:     map[string]*session{},
		sessionsByProcess:    map[string]*session{},
		sessionsByInstanceID: map[string]*session{},
	}
	s.createComponents()
	s.ticker.tokenRevision = cfg.Authenticator.TokenRevision
	s.updateHealth()
	cfg.Accounts.SetRemovalListener(s.RemoveAccount)
	return s
}

// Drain asks every agent that has a session or a relayed stream on this bridge to reconnect. It waits until they have
// disconnected, or until ctx ends.
func (s *Service) Drain(ctx context.Context, reason string) {
	s.mu.Lock()
	s.draining = true
	s.updateHealth()
	relays := slices.Collect(maps.Keys(s.relays))
	all := slices.Collect(maps.Values(s.sessionsBySecret))
	s.mu.Unlock()
	to := s.balancer.RedirectTargets()
	for _, sess := range all {
		sess.Drain(to.Next(), reason)
	}
	for _, r := range relays {
		wake.Notify(r.drainRequested)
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

// Close waits for the stream goroutines to exit. The gRPC server must be stopped first.
func (s *Service) Close() { s.streamWG.Wait() }

// Session implements agentv1.AgentServiceServer.
func (s *Service) Session(stream agentv1.AgentService_SessionServer) error {
	return runStream(func() (streamLoop, error) { return s.openSession(stream) })
}

// openSession authenticates an agent and registers its pending session.
func (s *Service) openSession(stream agentv1.AgentService_SessionServer) (streamLoop, error) {
	id, err := s.authenticate(stream)
	if err != nil {
		s.recordRejection(rejectedSession, remoteAddr(stream.Context()), err)
		return nil, authErrorToStatus(err)
	}
	s.unauthenticatedConns.markAuthenticated(stream.Context())

	id, isShared := s.restrictIdentity(stream.Context(), id)
	sess, err := newSession(s, stream, id)
	if err != nil {
		return nil, status.Error(codes.Internal, err.Error())
	}
	sess.isIdentityShared = isShared
	if err := s.addSession(sess); err != nil {
		sess.cancel()
		if errors.Is(err, admission.ErrBusy) {
			_ = stream.Send(admission.ErrBusy.CloseFrame()) // The status also has the reason.
		}
		return nil, err
	}
	return sess.start(), nil
}

// Each session buffers the agent's changes until the database accepts them. totalWindowBytes is divided evenly among
// the sessions, but each session gets at least minWindowBytes.
const (
	totalWindowBytes = 32 << 20
	minWindowBytes   = 512 << 10
)

// windowBytes returns the flow control window of one session: how many bytes of changes its agent may send before the
// database has accepted them (link.BridgeConfig.Share).
func (s *Service) windowBytes() int {
	return max(totalWindowBytes/max(s.Admission.AdmittedCount(), 1), minWindowBytes)
}

// Inventory implements agentv1.AgentServiceServer.
func (s *Service) Inventory(stream agentv1.AgentService_InventoryServer) error {
	return runStream(func() (streamLoop, error) { return openStream(s, stream, inventoryStream()) })
}

// Operations implements agentv1.AgentServiceServer.
func (s *Service) Operations(stream agentv1.AgentService_OperationsServer) error {
	return runStream(func() (streamLoop, error) { return openStream(s, stream, operationsStream()) })
}

func (s *Service) rejectStream(ctx context.Context, err error) error {
	s.recordRejection(rejectedStream, remoteAddr(ctx), err)
	return err
}

func (s *Service) allSessions() []*session {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Values(s.sessionsBySecret))
}

// registerProcess indexes a session by its agent process, and returns the previous session of that process, if any.
// idConflict reports whether a session of another identity uses the same instance ID.
func (s *Service) registerProcess(sess *session) (previous *session, idConflict bool) {
	instanceID := sess.InstanceID()
	process := sess.ProcessID()
	s.mu.Lock()
	defer s.mu.Unlock()
	previous = s.sessionsByProcess[process]
	s.sessionsByProcess[process] = sess
	if previous == sess {
		previous = nil
	}
	first := s.sessionsByInstanceID[instanceID]
	if first == nil || first.processOwner() == sess.processOwner() {
		s.sessionsByInstanceID[instanceID] = sess
		return previous, false
	}
	return previous, true
}

// addSession registers a pending session, unless the bridge is draining or a limit has been reached.
func (s *Service) addSession(sess *session) error {
	ticket, err := s.Admission.Open(sess, sess.identity.Subject())
	if err != nil {
		if !errors.Is(err, admission.ErrBusy) {
			s.recordRejection(rejectedSession, sess.remoteAddr, err)
		}
		return err
	}
	sess.ticket = ticket

	s.mu.Lock()
	isDraining := s.draining
	if !isDraining {
		s.sessionsBySecret[sess.secret] = sess
	}
	s.mu.Unlock()
	if isDraining {
		ticket.Close()
		return errShuttingDown
	}
	return nil
}

func (s *Service) removeSession(sess *session) {
	instanceID := sess.InstanceID()
	process := sess.ProcessID()
	wasAdmitted := sess.ticket.Close()

	s.mu.Lock()
	delete(s.sessionsBySecret, sess.secret)
	if s.sessionsByProcess[process] == sess {
		delete(s.sessionsByProcess, process)
	}
	if s.sessionsByInstanceID[instanceID] == sess {
		delete(s.sessionsByInstanceID, instanceID)
	}
	s.mu.Unlock()

	if wasAdmitted {
		s.declarers.set(sess, nil)
		sess.giveUpCaching("")
	}
}

func newSecret() string {
	var b [32]byte
	_, _ = rand.Read(b[:]) // crypto/rand.Read never fails.
	return hex.EncodeToString(b[:])
}
