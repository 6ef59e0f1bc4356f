package link

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/fairlead/fairlead/internal/limits"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// BridgeConfig configures the bridge's end of one session. Fields left at zero use the defaults shown in parentheses.
type BridgeConfig struct {
	// Bridge is the name of this bridge process. Session is the session ID, which appears in logs and is passed to
	// Operations. Secret authenticates the session's inventory and operations streams.
	Bridge, Session, Secret string
	// Format is the cats.Format of the database tables. OldestFormat is the oldest format that an agent may render, and
	// defaults to Format.
	Format, OldestFormat uint32
	// Capability is this bridge's feature level, and defaults to Current. MinimumCapability is the lowest level that
	// the bridge accepts from an agent, and defaults to Oldest.
	Capability, MinimumCapability Capability
	// Rand adds jitter to the maximum session age and to retry delays. It need not be cryptographically secure.
	Rand *rand.Rand
	// LinkID returns the key of a link within its row group. Set it to cats.Link.ID.
	LinkID func(account string, l *linkv1.Link) string

	// Heartbeat (15 s) is the agent's heartbeat interval. Silence (twice Heartbeat) is the liveness timeout: the
	// session ends if no frame arrives for that long.
	Heartbeat, Silence time.Duration
	// Age (30 min, ±20%) is the maximum age of a session. An older session is drained, so that agents spread evenly
	// across bridges. A negative Age disables the limit. Grace (30 s) is the timeout for draining a session.
	Age, Grace time.Duration
	// HelloWait (10 s) is the timeout for the agent's Hello.
	HelloWait time.Duration
	// Window (8 MiB) is the flow control window, which limits the inventory bytes that are in flight or unprocessed.
	//
	// Share returns how many bytes of the window the agent may currently use. The result must be positive. Share is
	// called whenever credit is granted, so that many agents together cannot exhaust the bridge's memory. The value
	// that it returns when Welcome is sent is the maximum for the session. If Share is nil, the agent may use the whole
	// window.
	Window int
	Share  func() int
	// MaximumBody (1 MiB) is the size limit for the JSON body of a row.
	MaximumBody int
	// Pipeline (8) limits the concurrent writes of one account. Resyncs (8) limits how many of the session's row groups
	// are compared item by item at the same time.
	Pipeline, Resyncs int
	// ResyncWait (2 min) is how long a resync may wait for the agent's next snapshot page. After that, the resync no
	// longer counts against Resyncs, so that another row group can start.
	ResyncWait time.Duration
	// Backlog (1,024) limits the frames queued for the agent. While that queue is full, the bridge processes no further
	// inventory frames from the agent.
	Backlog int
	// Accounts (10,000) limits how many accounts one agent may declare.
	Accounts int
	// CheckInterval is how often agents compare an in-sync row group again. If it is zero, agents use their own
	// setting.
	CheckInterval time.Duration
	// AuditInterval returns how often the host program calls Bridge.Audit for each attached account, or zero (the
	// default) if it does not.
	AuditInterval func() time.Duration
	// Overseen lists the types whose rows the host program monitors for outside changes. It calls RequestComparison
	// when it finds such a change. Agents therefore ignore AgentConfig.CheckIntervals for these types.
	Overseen []string
	// MetricsInterval is how often agents may send their metrics. Zero disables agent metrics.
	MetricsInterval time.Duration
}

func (c *BridgeConfig) validateAndDefault() error {
	switch {
	case c.Session == "":
		return errors.New("link: bridge: Session is empty; each session needs a unique ID")
	case c.Secret == "":
		return errors.New("link: bridge: Secret is empty; each session needs a random secret")
	case c.Rand == nil:
		return errors.New("link: bridge: Rand is missing")
	case c.LinkID == nil:
		return errors.New("link: bridge: LinkID is missing; set it to cats.Link.ID")
	}
	setDefault(&c.OldestFormat, c.Format)
	setDefault(&c.Capability, Current)
	setDefault(&c.MinimumCapability, Oldest)
	setDefault(&c.Heartbeat, 15*time.Second)
	setDefault(&c.Silence, 2*c.Heartbeat)
	setDefault(&c.Age, 30*time.Minute)
	setDefault(&c.Grace, 30*time.Second)
	setDefault(&c.HelloWait, 10*time.Second)
	setDefault(&c.Window, 8<<20)
	if c.Share == nil {
		window := c.Window
		c.Share = func() int { return window }
	}
	if c.AuditInterval == nil {
		c.AuditInterval = func() time.Duration { return 0 }
	}
	setDefault(&c.MaximumBody, 1<<20)
	setDefault(&c.Pipeline, 8)
	setDefault(&c.Resyncs, 8)
	setDefault(&c.ResyncWait, 2*time.Minute)
	setDefault(&c.Backlog, 1024)
	setDefault(&c.Accounts, limits.AccountsPerAgent)
	if c.Silence < c.Heartbeat {
		return fmt.Errorf("link: bridge: Silence %s is shorter than Heartbeat %s, so idle sessions would time out", c.Silence,
			c.Heartbeat)
	}
	return nil
}

// Bridge is the state machine for the bridge side of one session. Its zero value is not usable; see NewBridge.
type Bridge struct {
	cfg       BridgeConfig
	now       time.Time
	liveness  livenessTracker
	expiresAt time.Time // when the session reaches its maximum age

	agent *linkv1.Agent
	ended bool
	// pendingHeartbeat is the newest heartbeat that has not been echoed yet.
	pendingHeartbeat *linkv1.Heartbeat
	draining         bool
	drainDeadline    time.Time
	goodbyeReceived  bool
	// awaitingAccounts is true if the agent's accounts follow its Hello and have not arrived yet.
	awaitingAccounts bool

	accounts                map[string]*bridgeAccount
	accountList             []*bridgeAccount
	resumeRequestsByAccount map[string]*linkv1.Resume
	// runningAttaches names the accounts whose Attach action has no result yet, including withdrawn accounts.
	runningAttaches map[string]bool
	// clusterInfoBytes is the total size of the latest cluster information of all accounts.
	clusterInfoBytes    int
	receivedPermissions permissionList
	// pendingRemovals lists the removed accounts that the registry has not confirmed. declareInProgress is true from a
	// Declare action until DeclareDone. declareQueued is true if another Declare must follow.
	pendingRemovals                  []string
	declareInProgress, declareQueued bool
	declareRetryTimer                retryTimer

	// creditUsed is how many bytes of the flow control window the agent has used. creditToReturn is how many of those
	// bytes have been processed and can be returned in the next Credit frame.
	creditUsed, creditToReturn int
	// pendingWriteBytes holds the size of each write that has no result yet, including writes from earlier attaches.
	pendingWriteBytes map[writeKey]int
	activeResyncs     int
	// resyncSlotQueue holds the row groups that wait to start a resync because BridgeConfig.Resyncs are already
	// running.
	resyncSlotQueue queue[resyncSlotRequest]

	sessionFrames   queue[*linkv1.SessionDown]
	inventoryFrames queue[*linkv1.InventoryDown]
	actions         queue[Action]
}

type writeKey struct {
	account    string
	epoch, seq uint64
}

// NewBridge validates cfg and returns a Bridge that is waiting for the agent's Hello.
func NewBridge(now time.Time, cfg BridgeConfig) (*Bridge, error) {
	if err := cfg.validateAndDefault(); err != nil {
		return nil, err
	}
	b := &Bridge{
		cfg:                     cfg,
		now:                     now,
		accounts:                make(map[string]*bridgeAccount),
		resumeRequestsByAccount: make(map[string]*linkv1.Resume),
		pendingWriteBytes:       make(map[writeKey]int),
	}
	b.liveness.reset(now, 0, cfg.HelloWait)
	return b, nil
}

// NextAction returns the oldest pending action, or nil if there is none.
func (b *Bridge) NextAction() Action {
	action, _ := b.actions.pop()
	return action
}

func (b *Bridge) emit(action Action) { b.actions.push(action) }

func (b *Bridge) advanceClock(now time.Time) {
	if now.After(b.now) {
		b.now = now
	}
}

// retryTimer schedules retries with exponential backoff, from 1 s to 30 s with ±50% jitter.
type retryTimer struct {
	delay       time.Duration
	nextAttempt time.Time
}

func (r *retryTimer) recordFailure(now time.Time, random *rand.Rand) {
	r.delay = min(max(2*r.delay, time.Second), 30*time.Second)
	r.nextAttempt = now.Add(r.delay/2 + time.Duration(random.Float64()*float64(r.delay)))
}

func (r *retryTimer) reset() { *r = retryTimer{} }

func (r *retryTimer) isSet() bool { return r.delay > 0 }

func (r *retryTimer) isDue(now time.Time) bool { return r.isSet() && !now.Before(r.nextAttempt) }
