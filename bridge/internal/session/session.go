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
	service  *Service
	id       string
	secret   string
	identity identity.Identity
	remote   string
	since    time.Time
	stream   agentv1.AgentService_SessionServer
	log      *slog.Logger

	ctx    context.Context
	cancel context.CancelFunc
	// ended is closed when run has returned.
	ended chan struct{}

	wakeSession, wakeInventory chan struct{}
	// acts does what the machine asks for, tells what others are to know. Sessions are many, and most have nothing to
	// do.
	acts, tells *wake.Errand
	actor       *actor

	mu   sync.Mutex
	core *link.Bridge
	// work is what the actor has still to do, notes what goes to others; hangup is set when the machine has ended the
	// session.
	work  []link.Action
	notes []link.Note
	// unassigned is what the agent said about dynamic accounts, to be told.
	unassigned []*linkv1.Assigned
	hangup     *link.Hangup
	// facts are the latest of each account whose facts wait to be stored or are being stored (nil: nothing newer).
	// unsaved are those that the database did not take.
	facts   map[string]*linkv1.Facts
	unsaved map[string]bool
	// stands are the accounts that it stands by for, grants the epochs of holders that it may take one from,
	// attachedOnce those that it had.
	stands       map[string]bool
	grants       map[string]uint64
	attachedOnce map[string]bool
	// draining: its agent goes elsewhere, or ends. goodbye: it ends.
	draining, goodbye bool
	agent             *linkv1.Agent
	greeted           bool
	// judged tells for each declared account whether it was released when the registry answered.
	judged map[string]bool
	// epochs of attached accounts, and the resyncs of theirs that somebody waits for.
	epochs  map[string]uint64
	resyncs map[string]*resync
	// groups tells for each account which of its groups agree.
	groups   map[string]map[cats.Group]bool
	accounts map[string]bool
	// measuredAt is when metrics of the agent were taken last, unmeasured that the log knows of some that were not; the
	// reader's.
	measuredAt     time.Time
	unmeasured     bool
	inventoryOpen  bool
	operationsOpen bool
}

func newSession(s *Service, stream agentv1.AgentService_SessionServer, id identity.Identity) (*session, error) {
	e := &session{
		service:       s,
		id:            newSecret()[:12],
		secret:        newSecret() + routeSeparator + s.route,
		identity:      id,
		remote:        remote(stream.Context()),
		since:         time.Now(),
		stream:        stream,
		ended:         make(chan struct{}),
		accounts:      map[string]bool{},
		groups:        map[string]map[cats.Group]bool{},
		facts:         map[string]*linkv1.Facts{},
		unsaved:       map[string]bool{},
		stands:        map[string]bool{},
		grants:        map[string]uint64{},
		attachedOnce:  map[string]bool{},
		epochs:        map[string]uint64{},
		resyncs:       map[string]*resync{},
		wakeSession:   make(chan struct{}, 1),
		wakeInventory: make(chan struct{}, 1),
	}
	e.actor = newActor(e)
	e.acts, e.tells = &wake.Errand{Do: e.actor.run}, &wake.Errand{Do: (&notes{session: e}).run}
	e.log = s.cfg.Log.With("session", e.id)
	e.ctx, e.cancel = context.WithCancel(stream.Context())
	core, err := link.NewBridge(e.since, link.BridgeConfig{
		Bridge:          s.cfg.Bridge,
		Session:         e.id,
		Secret:          e.secret,
		Format:          cats.Format,
		OldestFormat:    cats.OldestFormat,
		Rand:            mathrand.New(mathrand.NewPCG(mathrand.Uint64(), mathrand.Uint64())),
		LinkID:          linkID,
		CheckInterval:   s.cfg.CheckInterval,
		Overseen:        []string{string(cats.Applications)},
		MetricsInterval: s.cfg.MetricsInterval,
		Heartbeat:       s.cfg.Heartbeat,
		Age:             s.cfg.Age,
		MaximumBody:     s.cfg.MaximumBody,
		Share:           s.window,
	})
	e.core = core
	return e, err
}

// linkID is the key of a link within its group, as cats has it.
func linkID(account string, l *linkv1.Link) string {
	return catslink.CatsLink(l).ID(account)
}

// run owns the session until it is over.
func (e *session) run() error {
	defer close(e.ended)
	defer e.cancel()
	e.service.clock.start(e)
	e.service.readers.Go(e.read)
	err := e.write()
	e.cancel()
	e.service.clock.stop(e)
	e.acts.End()
	e.actor.calls.Wait()
	e.step(func(now time.Time) { e.core.Lost(now, "the session stream was closed") })
	e.tells.End()
	e.leave()
	return err
}

// lastWords is how long the agent may take to read what the session says last.
const lastWords = 2 * time.Second

// whileOpen sends frames of a session's stream as send does. When the session is over, an agent that does not read
// holds it up no longer: the stream ends with the call that sends, and then the sending does. Each frame has a
// goroutine for it, so that a session that says nothing has none.
func whileOpen[F any](e *session, send func(*F) error) func(*F) error {
	send = timed(e.service.counts.loops.writer, send)
	return func(frame *F) error {
		sent := make(chan error, 1)
		e.service.readers.Go(func() { sent <- send(frame) })
		select {
		case err := <-sent:
			return err
		case <-e.ctx.Done():
		}
		select {
		case err := <-sent:
			return err
		case <-time.After(lastWords):
			return status.Error(codes.Unavailable, "the session has ended")
		}
	}
}

// leave takes the session out of routing. A newer session of the same agent has its own entries.
func (e *session) leave() {
	e.service.cfg.Router.Lost(e.id)
	if d := e.service.cfg.Dynamic; d != nil {
		d.Left(e.id)
	}
	if r := e.service.cfg.Refused; r != nil {
		r.Left(e.id)
	}
	e.mu.Lock()
	accounts, goodbye := e.accounts, e.goodbye
	e.accounts = map[string]bool{}
	e.mu.Unlock()
	e.service.cfg.Directory.Lost(e.id)
	if goodbye {
		e.service.readers.Go(func() { e.vacate(slices.Collect(maps.Keys(accounts))) })
	}
	code, reason := e.why()
	e.service.counts.over(code, time.Since(e.since))
	if f := e.service.cfg.Forwarded; f != nil {
		f.Unassign(e.id)
	}
	if code == linkv1.Close_CODE_PROTOCOL.String() {
		e.service.refusals.WithLabelValues(refusedProtocol).Inc()
	}
	e.log.Info("session ended", "agent", e.name(), "accounts", len(accounts),
		"age", time.Since(e.since).Round(time.Second).String(), "code", code, "reason", reason)
}

// drain sends the agent to other bridges, the best first, or to what it is configured with.
func (e *session) drain(to []string, reason string) {
	e.step(func(now time.Time) { e.core.Drain(now, to, reason) })
}

// described is the agent as it said Hello.
func (e *session) described() *linkv1.Agent {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.agent
}

func (e *session) instance() string {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.agent.GetInstance()
}

// process names the agent's process as the bridge knows it: its word for itself, and who it has proven to be. By the
// word alone another agent could pass for it, and get its operations.
func (e *session) process() string {
	proven := sha256.Sum256([]byte(e.identity.Subject()))
	word := e.instance()
	if !plain.MatchString(word) {
		sum := sha256.Sum256([]byte(word))
		word = hex.EncodeToString(sum[:16])
	}
	return word + "." + hex.EncodeToString(proven[:16])
}

// plain is a word that people can be shown, and that is no longer than what an agent says.
var plain = regexp.MustCompile(`^[0-9A-Za-z-]{1,64}$`)

func (e *session) name() string {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.agent.GetName()
}

func (e *session) kinds(account string) (live, pending []string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	complete := map[string]bool{}
	for group, agrees := range e.groups[account] {
		t := string(group.Type)
		before, known := complete[t]
		complete[t] = agrees && (before || !known)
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

func (e *session) info() (Info, bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	// one that is too old is on its way out: TurnedAway
	if e.agent == nil || link.Capability(e.agent.GetCapability()) < link.Oldest {
		return Info{}, false
	}
	i := Info{Session: e.id, Remote: e.remote, Agent: e.agent, Since: e.since}
	i.Accounts = slices.Sorted(maps.Keys(e.accounts))
	return i, true
}

func remote(ctx context.Context) string {
	if p, ok := peer.FromContext(ctx); ok {
		return p.Addr.String()
	}
	return ""
}
