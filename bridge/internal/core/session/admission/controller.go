package admission

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/time/rate"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/fairlead/fairlead/bridge/internal/core/session/capacity"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	// maxPendingSessions limits the sessions that wait for their Hello or for the rate limit. One identity cannot take
	// all of them.
	maxPendingSessions            = 600
	maxPendingSessionsPerIdentity = 500

	// busyRetryDelay is the minimum wait of a rejected agent that will soon be admitted.
	busyRetryDelay = 3 * time.Second
)

// RetryError rejects a session for now. The agent retries on a new connection, which may reach another bridge.
type RetryError struct {
	code   codes.Code
	Reason string
	// Delay is the minimum wait before the retry.
	Delay time.Duration
}

// ErrBusy rejects a session while too many agents are connecting.
var ErrBusy = &RetryError{code: codes.Unavailable, Delay: busyRetryDelay,
	Reason: "too many agents are connecting to this bridge; retry later"}

func (e *RetryError) Error() string { return e.Reason }

// GRPCStatus returns the status of the session stream.
func (e *RetryError) GRPCStatus() *status.Status { return status.New(e.code, e.Reason) }

// IsBridgeFull reports whether the bridge had no room for the agent.
func (e *RetryError) IsBridgeFull() bool { return e.code == codes.ResourceExhausted }

// CloseFrame returns the frame that rejects the session.
func (e *RetryError) CloseFrame() *linkv1.SessionDown {
	return &linkv1.SessionDown{Frame: &linkv1.SessionDown_Close{Close: &linkv1.Close{
		Code: linkv1.Close_CODE_RETRY, Reason: e.Reason, RetryAfterMs: uint32(e.Delay.Milliseconds())}}}
}

// Accounts is the account registry.
type Accounts interface {
	Has(name string) bool
	Len() int
}

// Directory knows the sessions of all bridges. It is implemented by directory.Directory.
type Directory interface {
	Sessions(account string) []*store.Agent
	LastServedAt(account string) time.Time
	Fence(account string) store.Fence
}

// Options holds the dependencies and settings of a Controller. A limit of zero means no limit.
type Options struct {
	BridgeName                          string
	MaxSessions, MaxSessionsPerIdentity int
	MemoryLimitBytes                    int64
	Accounts                            Accounts
	Directory                           Directory
	// SessionRate limits the rate of new sessions. If it is nil, limits.SessionRate applies.
	SessionRate *rate.Limiter
	// OnChange is called, without the Controller's lock, when the result of IsFull may have changed.
	OnChange func()
	// Metrics may be nil.
	Metrics prometheus.Registerer
}

// Controller admits the sessions of one bridge.
type Controller struct {
	opts        Options
	rateLimiter *sessionRateLimiter
	retries     retryPolicy
	// standbySearches limits the calls of listStandbys for rejected agents.
	standbySearches *rate.Limiter
	// admittedCount lets sessions read the number of admitted sessions under their own locks.
	admittedCount atomic.Int64

	mu sync.Mutex
	// sessionsPerIdentity counts the tickets of each identity, by subject. pendingPerIdentity and pendingCount count
	// the tickets that are not admitted yet.
	sessionsPerIdentity, pendingPerIdentity map[string]int
	pendingCount                            int
	// ledger tracks the admitted sessions, which must stay within limits.
	ledger *capacity.Ledger
	limits capacity.Limits
	// ticketsBySession holds the admitted sessions. ticketsByAccount holds those in the ledger by declared account.
	ticketsBySession map[string]*Ticket
	ticketsByAccount map[string][]*Ticket
	lastSequence     uint64
	// hasStandby is true if no bridge had room at the last Refresh, and this bridge had a standby.
	hasStandby bool
	// peerReports and hasRoomElsewhere describe the other bridges at the last Refresh.
	peerReports      []capacity.Report
	hasRoomElsewhere bool
	waitlist         capacity.Waitlist
	// capacityProblemSince is when the capacity check started to fail, or zero while it passes.
	capacityProblemSince time.Time
}

// New returns a Controller without sessions.
func New(opts Options) *Controller {
	c := &Controller{
		opts:                opts,
		rateLimiter:         newSessionRateLimiter(),
		retries:             newRetryPolicy(),
		standbySearches:     rate.NewLimiter(maxStandbySearchRate, maxStandbySearchRate),
		ticketsBySession:    map[string]*Ticket{},
		ticketsByAccount:    map[string][]*Ticket{},
		sessionsPerIdentity: map[string]int{},
		pendingPerIdentity:  map[string]int{},
		ledger:              capacity.NewLedger(),
		limits:              capacity.Limits{MemoryBytes: opts.MemoryLimitBytes, MaxSessions: opts.MaxSessions},
		waitlist:            capacity.Waitlist{},
	}
	if opts.SessionRate != nil {
		c.rateLimiter.global = opts.SessionRate
	}
	c.registerLimitMetric(opts.Metrics)
	return c
}

// AdmittedCount returns the number of admitted sessions. It takes no lock.
func (c *Controller) AdmittedCount() int { return int(c.admittedCount.Load()) }

// Open returns the ticket of a new, pending session. The error is ErrBusy, or the gRPC status for an identity that has
// too many sessions.
func (c *Controller) Open(session Session, subject string) (*Ticket, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if limit := c.opts.MaxSessionsPerIdentity; limit > 0 && c.sessionsPerIdentity[subject] >= limit {
		const advice = "%s has %d sessions on this bridge, the limit set by %s; stop unused agents or raise %[3]s"
		return nil, status.Errorf(codes.ResourceExhausted, advice, subject, limit, "agents.maximumSessionsPerIdentity")
	}
	if c.pendingCount >= maxPendingSessions || c.pendingPerIdentity[subject] >= maxPendingSessionsPerIdentity {
		return nil, ErrBusy
	}

	c.sessionsPerIdentity[subject]++
	c.pendingPerIdentity[subject]++
	c.pendingCount++
	return &Ticket{controller: c, session: session, subject: subject}, nil
}
