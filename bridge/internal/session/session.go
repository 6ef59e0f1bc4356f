package session

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"log/slog"
	"maps"
	mathrand "math/rand/v2"
	"regexp"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/fairlead/fairlead/bridge/internal/identity"
	"github.com/fairlead/fairlead/internal/catslink"
	"github.com/fairlead/fairlead/internal/wake"
	agentv1 "github.com/fairlead/fairlead/proto/gen/fairlead/agent/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"

	"github.com/fairlead/fairlead/proto/cats"
	"github.com/fairlead/fairlead/proto/link"
)

// session is one agent's session.
type session struct {
	service   *Service
	id        string
	secret    string
	identity  identity.Identity
	remote    string
	startedAt time.Time
	stream    agentv1.AgentService_SessionServer
	log       *slog.Logger

	ctx    context.Context
	cancel context.CancelFunc
	// ended is closed when run has returned.
	done chan struct{}

	wakeSession, wakeInventory chan struct{}
	// acts does what the machine asks for, tells what others are to know. Sessions are many, and most have nothing to
	// do.
	actorWorker, notifierWorker *wake.Errand
	actor                       *actor

	mu      sync.Mutex
	machine *link.Bridge
	// work is what the actor has still to do, notes what goes to others; hangup is set when the machine has ended the
	// session.
	actions []link.Action
	notes   []link.Note
	// unassigned is what the agent said about dynamic accounts, to be told.
	unassigned []*linkv1.Assigned
	hangup     *link.Hangup
	// facts are the latest of each account whose facts wait to be stored or are being stored (nil: nothing newer).
	// unsaved are those that the database did not take.
	facts        map[string]*linkv1.Facts
	unsavedFacts map[string]bool
	// stands are the accounts that it stands by for, grants the epochs of holders that it may take one from,
	// attachedOnce those that it had.
	standby      map[string]bool
	grants       map[string]uint64
	everAttached map[string]bool
	// draining: its agent goes elsewhere, or ends. goodbye: it ends.
	draining, agentStopping bool
	agent                   *linkv1.Agent
	helloHandled            bool
	// judged tells for each declared account whether it was released when the registry answered.
	declared map[string]bool
	// epochs of attached accounts, and the resyncs of theirs that somebody waits for.
	epochs  map[string]uint64
	resyncs map[string]*resyncRequest
	// groups tells for each account which of its groups agree.
	groupsInSync map[string]map[cats.Group]bool
	accounts     map[string]bool
	// measuredAt is when metrics of the agent were taken last, unmeasured that the log knows of some that were not; the
	// reader's.
	lastMetricsAt     time.Time
	metricsDropLogged bool
	inventoryOpen     bool
	operationsOpen    bool
}

func newSession(s *Service, stream agentv1.AgentService_SessionServer, id identity.Identity) (*session, error) {
	sess := &session{
		service:       s,
		id:            newSecret()[:12],
		secret:        newSecret() + routeSeparator + s.route,
		identity:      id,
		remote:        remoteAddr(stream.Context()),
		startedAt:     time.Now(),
		stream:        stream,
		done:          make(chan struct{}),
		accounts:      map[string]bool{},
		groupsInSync:  map[string]map[cats.Group]bool{},
		facts:         map[string]*linkv1.Facts{},
		unsavedFacts:  map[string]bool{},
		standby:       map[string]bool{},
		grants:        map[string]uint64{},
		everAttached:  map[string]bool{},
		epochs:        map[string]uint64{},
		resyncs:       map[string]*resyncRequest{},
		wakeSession:   make(chan struct{}, 1),
		wakeInventory: make(chan struct{}, 1),
	}
	sess.actor = newActor(sess)
	sess.actorWorker, sess.notifierWorker = &wake.Errand{Do: sess.actor.run},
		&wake.Errand{Do: (&notifier{session: sess}).run}
	sess.log = s.cfg.Log.With("session", sess.id)
	sess.ctx, sess.cancel = context.WithCancel(stream.Context())
	core, err := link.NewBridge(sess.startedAt, link.BridgeConfig{
		Bridge:          s.cfg.Bridge,
		Session:         sess.id,
		Secret:          sess.secret,
		Format:          cats.Format,
		OldestFormat:    cats.OldestFormat,
		Rand:            mathrand.New(mathrand.NewPCG(mathrand.Uint64(), mathrand.Uint64())),
		LinkID:          linkID,
		CheckInterval:   s.cfg.CheckInterval,
		Overseen:        []string{string(cats.Applications)},
		MetricsInterval: s.cfg.MetricsInterval,
		Heartbeat:       s.cfg.HeartbeatInterval,
		Age:             s.cfg.MaxSessionAge,
		MaximumBody:     s.cfg.MaxBodyBytes,
		Share:           s.windowBytes,
	})
	sess.machine = core
	return sess, err
}

// linkID is the key of a link within its group, as cats has it.
func linkID(account string, l *linkv1.Link) string {
	return catslink.CatsLink(l).ID(account)
}

// run owns the session until it is over.
func (sess *session) run() error {
	defer close(sess.done)
	defer sess.cancel()
	sess.service.clock.add(sess)
	sess.service.streamWG.Go(sess.readLoop)
	err := sess.writeLoop()
	sess.cancel()
	sess.service.clock.remove(sess)
	sess.actorWorker.End()
	sess.actor.wg.Wait()
	sess.step(func(now time.Time) { sess.machine.Lost(now, "the session stream was closed") })
	sess.notifierWorker.End()
	sess.cleanUp()
	return err
}

// lastWords is how long the agent may take to read what the session says last.
const closeTimeout = 2 * time.Second

// whileOpen sends frames of a session's stream as send does. When the session is over, an agent that does not read
// holds it up no longer: the stream ends with the call that sends, and then the sending does. Each frame has a
// goroutine for it, so that a session that says nothing has none.
func withCloseTimeout[F any](sess *session, send func(*F) error) func(*F) error {
	send = timedSend(sess.service.metrics.loops.writer, send)
	return func(frame *F) error {
		sent := make(chan error, 1)
		sess.service.streamWG.Go(func() { sent <- send(frame) })
		select {
		case err := <-sent:
			return err
		case <-sess.ctx.Done():
		}
		select {
		case err := <-sent:
			return err
		case <-time.After(closeTimeout):
			return status.Error(codes.Unavailable, "the session has ended")
		}
	}
}

// leave takes the session out of routing. A newer session of the same agent has its own entries.
func (sess *session) cleanUp() {
	sess.service.cfg.Router.Lost(sess.id)
	if d := sess.service.cfg.Dynamic; d != nil {
		d.Left(sess.id)
	}
	if r := sess.service.cfg.Rejected; r != nil {
		r.Left(sess.id)
	}
	sess.mu.Lock()
	accounts, stopping := sess.accounts, sess.agentStopping
	sess.accounts = map[string]bool{}
	sess.mu.Unlock()
	sess.service.cfg.Directory.Lost(sess.id)
	if stopping {
		sess.service.streamWG.Go(func() { sess.vacate(slices.Collect(maps.Keys(accounts))) })
	}
	code, reason := sess.closeReason()
	sess.service.metrics.observeSessionEnd(code, time.Since(sess.startedAt))
	if f := sess.service.cfg.AgentMetrics; f != nil {
		f.Unassign(sess.id)
	}
	if code == linkv1.Close_CODE_PROTOCOL.String() {
		sess.service.rejections.WithLabelValues(rejectedProtocol).Inc()
	}
	sess.log.Info("session ended", "agent", sess.agentName(), "accounts", len(accounts),
		"age", time.Since(sess.startedAt).Round(time.Second).String(), "code", code, "reason", reason)
}

// drain sends the agent to other bridges, the best first, or to what it is configured with.
func (sess *session) drain(to []string, reason string) {
	sess.step(func(now time.Time) { sess.machine.Drain(now, to, reason) })
}

// described is the agent as it said Hello.
func (sess *session) agentInfo() *linkv1.Agent {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	return sess.agent
}

func (sess *session) instanceID() string {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	return sess.agent.GetInstance()
}

// process names the agent's process as the bridge knows it: its word for itself, and who it has proven to be. By the
// word alone another agent could pass for it, and get its operations.
func (sess *session) process() string {
	subjectHash := sha256.Sum256([]byte(sess.identity.Subject()))
	instanceID := sess.instanceID()
	if !safeInstanceID.MatchString(instanceID) {
		sum := sha256.Sum256([]byte(instanceID))
		instanceID = hex.EncodeToString(sum[:16])
	}
	return instanceID + "." + hex.EncodeToString(subjectHash[:16])
}

// plain is a word that people can be shown, and that is no longer than what an agent says.
var safeInstanceID = regexp.MustCompile(`^[0-9A-Za-z-]{1,64}$`)

func (sess *session) agentName() string {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	return sess.agent.GetName()
}

func (sess *session) kinds(account string) (live, pending []string) {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	complete := map[string]bool{}
	for group, inSync := range sess.groupsInSync[account] {
		t := string(group.Type)
		before, known := complete[t]
		complete[t] = inSync && (before || !known)
	}
	for t, all := range complete {
		if all {
			live = append(live, t)
		} else {
			pending = append(pending, t)
		}
	}
	slices.Sort(live)
	slices.Sort(pending)
	return live, pending
}

func (sess *session) info() (Info, bool) {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	// one that is too old is on its way out: TurnedAway
	if sess.agent == nil || link.Capability(sess.agent.GetCapability()) < link.Oldest {
		return Info{}, false
	}
	i := Info{Session: sess.id, Remote: sess.remote, Agent: sess.agent, StartedAt: sess.startedAt}
	i.Accounts = slices.Sorted(maps.Keys(sess.accounts))
	return i, true
}

func remoteAddr(ctx context.Context) string {
	if p, ok := peer.FromContext(ctx); ok {
		return p.Addr.String()
	}
	return ""
}
