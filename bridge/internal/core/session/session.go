package session

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"log/slog"
	mathrand "math/rand/v2"
	"regexp"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/peer"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/cache/resync"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/session/admission"
	"github.com/fairlead/fairlead/bridge/internal/core/session/handovercheck"
	"github.com/fairlead/fairlead/internal/catslink"
	"github.com/fairlead/fairlead/internal/wake"
	"github.com/fairlead/fairlead/proto/cats"
	agentv1 "github.com/fairlead/fairlead/proto/gen/fairlead/agent/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// session is the bridge's side of one agent connection.
type session struct {
	// isIdentityShared is true if the agents of different clusters share the identity. It never changes.
	isIdentityShared bool

	service    *Service
	id         string
	secret     string
	identity   identity.Identity
	remoteAddr string
	startedAt  time.Time
	stream     agentv1.AgentService_SessionServer
	log        *slog.Logger

	ctx    context.Context
	cancel context.CancelFunc
	// done is closed when the session stream's loop has returned.
	done chan struct{}

	// isAdmitted is set once the bridge has admitted the session. Only handleSessionFrame uses it.
	isAdmitted bool
	// ticket is set before the session starts, and never changes.
	ticket *admission.Ticket

	// sessionWriter and inventoryWriter send the frames of their streams. The latter is nil until its stream opens.
	sessionWriter   *wake.Worker
	inventoryWriter atomic.Pointer[wake.Worker]
	// actionWorker runs actionRunner.run, and notifierWorker runs notifier.run. Each worker has a goroutine only while
	// it has work, because there are many sessions and most are idle.
	actionWorker, notifierWorker *wake.Worker
	actionRunner                 *actionRunner
	// acquiredAccounts includes the accounts that Service.holders maps to this session. That index's lock guards it.
	acquiredAccounts []string

	mu           sync.Mutex
	stateMachine *link.Bridge
	// isTickDue is true if the ticker's next round ticks the session. tickCount counts the session's ticks.
	isTickDue bool
	tickCount int
	// rejection is why the bridge did not admit the session.
	rejection error
	// backlogBytes is the session's part of the backlog of the firstSyncGate.
	backlogBytes int
	// deferredAttaches wait for the firstSyncGate, which a session passes only once.
	deferredAttaches       []link.Action
	hasPassedFirstSyncGate bool
	// pendingActions is the action runner's queue, and pendingEvents is the notifier's queue.
	pendingActions []link.Action
	pendingEvents  []link.Note
	// assignFailures queues the agent's reasons for not serving dynamic accounts, until the notifier publishes them.
	// hangup is set once the state machine has ended the session.
	assignFailures []*linkv1.Assigned
	hangup         *link.Hangup
	// pendingClusterInfo has an entry for each account whose cluster info is being written to the database. The value
	// is the next version to write, or nil if no newer version has arrived. unsavedClusterInfo holds the accounts whose
	// last write failed.
	pendingClusterInfo map[string]*linkv1.Facts
	unsavedClusterInfo map[string]bool
	accounts           accountStates
	// draining is set when the agent is moving to another bridge or stopping. agentStopping is set only when it is
	// stopping.
	draining, agentStopping bool
	agent                   *linkv1.Agent
	// isTooOld is true if the state machine rejects the agent for its version.
	isTooOld     bool
	helloHandled bool
	// verdicts holds the latest verdict on each declared account. It is the zero value before the first one.
	verdicts map[string]accounts.Verdict
	// isDeclaring is true until the registry has processed the latest declarations.
	isDeclaring    bool
	resyncs        resync.Tracker
	handoverChecks handovercheck.Pending
	// lastMetricsAt is when the agent's metrics were last accepted. metricsDropLogged is set once dropped metrics have
	// been logged. Only handleSessionFrame uses these fields.
	lastMetricsAt     time.Time
	metricsDropLogged bool
	inventoryOpen     bool
	operationsOpen    bool
	// markReceived is set once the agent's database mark was read. sentMark is the last mark that the agent was sent.
	markReceived bool
	sentMark     []byte
	// pendingReportResponse is the response to the agent's last problem report, until it is sent.
	pendingReportResponse *linkv1.SessionDown
}

func newSession(s *Service, stream agentv1.AgentService_SessionServer, id identity.Identity) (*session, error) {
	sess := &session{
		service:            s,
		id:                 newSecret()[:12],
		secret:             newSecret() + routeSeparator + s.routeID,
		identity:           id,
		remoteAddr:         remoteAddr(stream.Context()),
		startedAt:          time.Now(),
		stream:             stream,
		done:               make(chan struct{}),
		accounts:           accountStates{},
		pendingClusterInfo: map[string]*linkv1.Facts{},
		unsavedClusterInfo: map[string]bool{},
	}
	sess.sessionWriter = newFrameWriter(sess, sess.nextSessionFrame, sess.sendSessionFrame)
	sess.actionRunner = newActionRunner(sess)
	sess.actionWorker = &wake.Worker{ProcessPending: sess.actionRunner.run}
	sess.notifierWorker = &wake.Worker{ProcessPending: (&notifier{session: sess}).run}
	sess.log = s.cfg.Log.With("session", sess.id)
	sess.ctx, sess.cancel = context.WithCancel(stream.Context())
	core, err := link.NewBridge(sess.startedAt, link.BridgeConfig{
		Bridge:          s.cfg.BridgeName,
		Session:         sess.id,
		Secret:          sess.secret,
		Format:          cats.Format,
		OldestFormat:    cats.OldestFormat,
		Rand:            mathrand.New(mathrand.NewPCG(mathrand.Uint64(), mathrand.Uint64())),
		LinkID:          linkID,
		CheckInterval:   s.cfg.CacheCheckInterval,
		AuditInterval:   sess.digestPeriod,
		Overseen:        []string{string(cats.Applications)},
		MetricsInterval: s.cfg.MetricsInterval,
		Heartbeat:       s.cfg.HeartbeatInterval,
		Age:             s.cfg.MaxSessionAge,
		MaximumBody:     s.cfg.MaxBodyBytes,
		Share:           s.windowBytes,
	})
	sess.stateMachine = core
	return sess, err
}

// linkID returns the key of a link within its row group, as defined by package cats.
func linkID(account string, l *linkv1.Link) string {
	return catslink.LinkFromProto(l).ID(account)
}

// start returns the loop that serves the session until it ends, and then cleans up.
func (sess *session) start() streamLoop {
	sess.service.ticker.add(sess)
	loop := newReceiveLoop(sess, sess.stream, sess.handleSessionFrame, sess.finish)
	return func() error {
		defer close(sess.done)
		return loop()
	}
}

// finish sends the last frames of a session that has ended, and cleans up. It returns the session stream's status.
func (sess *session) finish() error {
	defer sess.service.removeSession(sess)
	sess.sessionWriter.Notify()
	isFlushed := sess.stopWriter(sess.sessionWriter)

	sess.service.ticker.remove(sess)
	sess.actionWorker.Stop()
	sess.actionRunner.wg.Wait()
	var rejection error
	sess.updateStateMachine(func(now time.Time) {
		sess.stateMachine.Lost(now, "the session stream was closed")
		rejection = sess.rejection
	})
	sess.notifierWorker.Stop()
	if rejection != nil {
		return rejection
	}

	sess.cleanUp()
	if !isFlushed {
		return errSessionEnded
	}
	return nil
}

// cleanUp removes the session from the router and the directory. A newer session of the same agent has its own entries
// and is not affected.
func (sess *session) cleanUp() {
	sess.service.cfg.Router.CloseStream(sess.id)
	sess.service.Problems.Forget(sess)
	if d := sess.service.cfg.DynamicAccounts; d != nil {
		d.OnSessionClosed(sess.id)
	}
	if r := sess.service.cfg.RejectionTracker; r != nil {
		r.OnSessionClosed(sess.id)
	}
	sess.mu.Lock()
	stopping := sess.agentStopping
	accounts := sess.accounts.listAccepted()
	for _, state := range sess.accounts {
		state.isAccepted = false
	}
	sess.mu.Unlock()
	sess.reportEnd(accounts)
	sess.service.cfg.Directory.RemoveSession(sess.id)
	if stopping {
		sess.service.streamWG.Go(func() { sess.releaseFences(accounts) })
	}
	code, reason := sess.closeReason()
	sess.service.metrics.observeSessionEnd(code, time.Since(sess.startedAt))
	if f := sess.service.cfg.AgentMetrics; f != nil {
		f.Drop(sess.id)
	}
	if code == linkv1.Close_CODE_PROTOCOL.String() {
		sess.service.rejections.WithLabelValues(rejectedProtocol).Inc()
	}
	sess.log.Info("session ended", "agent", sess.AgentName(), "accounts", len(accounts),
		"age", time.Since(sess.startedAt).Round(time.Second).String(), "code", code, "reason", reason)
}

// Drain asks the agent to reconnect to the given addresses in order of preference, or to its configured address if
// there are none.
func (sess *session) Drain(to []string, reason string) {
	sess.updateStateMachine(func(now time.Time) { sess.stateMachine.Drain(now, to, reason) })
}

// AgentInfo returns the agent's description from its Hello, or nil before the Hello.
func (sess *session) AgentInfo() *linkv1.Agent {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	return sess.agent
}

// InstanceID returns the ID that the agent process has chosen for itself.
func (sess *session) InstanceID() string {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	return sess.agent.GetInstance()
}

// ProcessID returns the bridge's ID for the agent process, which combines the self-reported instance ID with the
// authenticated identity. With the instance ID alone, another agent could impersonate the process and receive its
// operations.
func (sess *session) ProcessID() string {
	subjectHash := sha256.Sum256([]byte(sess.processOwner()))
	instanceID := sess.InstanceID()
	if !safeInstanceID.MatchString(instanceID) {
		sum := sha256.Sum256([]byte(instanceID))
		instanceID = hex.EncodeToString(sum[:16])
	}
	return instanceID + "." + hex.EncodeToString(subjectHash[:16])
}

// safeInstanceID matches instance IDs that are safe to display and short enough to use without hashing.
var safeInstanceID = regexp.MustCompile(`^[0-9A-Za-z-]{1,64}$`)

// AgentName returns the name that the agent has reported.
func (sess *session) AgentName() string {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	return sess.agent.GetName()
}

func remoteAddr(ctx context.Context) string {
	if p, ok := peer.FromContext(ctx); ok {
		return p.Addr.String()
	}
	return ""
}

// ID returns the session's ID, which appears in logs and in the directory.
func (sess *session) ID() string { return sess.id }

// Identity returns the authenticated identity of the agent.
func (sess *session) Identity() identity.Identity { return sess.identity }

// StartedAt returns when the session was opened.
func (sess *session) StartedAt() time.Time { return sess.startedAt }

// Context returns a context that ends with the session.
func (sess *session) Context() context.Context { return sess.ctx }

// Log returns the session's logger.
func (sess *session) Log() *slog.Logger { return sess.log }

// isActive reports whether the session has received a Hello and is not draining.
func (sess *session) isActive() bool {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	return sess.agent != nil && !sess.draining
}

// PendingHandoverChecks implements handovercheck.Session.
func (sess *session) PendingHandoverChecks() *handovercheck.Pending { return &sess.handoverChecks }

// HasDeclared reports whether the session serves an account, and the registry has processed its latest declaration.
func (sess *session) HasDeclared(account string) bool {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	return sess.accounts.get(account).isAccepted && !sess.isDeclaring
}

// AcceptedAccounts returns the sorted accounts that the session serves.
func (sess *session) AcceptedAccounts() []string {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	return sess.accounts.listAccepted()
}
