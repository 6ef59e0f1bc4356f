package cluster

import (
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/agent/internal/credentials"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"golang.org/x/time/rate"
)

// Options of a cluster.
type Options struct {
	Log *slog.Logger
	// Access is how to reach the API server; nil: as the account says, read once.
	Access *credentials.Access
	// Refused is called when the API server does not take the credentials; it must not block. nil: nobody wants to
	// know.
	OnUnauthorized func()
	// Recognised is called when Identity says more than before; it must not block. nil: nobody wants to know.
	OnIdentified func()
	// Replaced is called once when the API server turns out to be another cluster's, or to have an earlier state: the
	// account needs another Cluster then. It must not block. nil: nobody wants to know.
	OnReplaced func()
	// Shared among all accounts of the process; nil: this account shares with nobody.
	Shared *Shared
	// NoProxy ignores the environment's proxies.
	NoProxy bool
	// RequestTimeout bounds each request but watches; 0: none.
	RequestTimeout time.Duration
	UserAgent      string
}

// Cluster is one account's API server.
type Cluster struct {
	account      config.Account
	log          *slog.Logger
	shared       *Shared
	connection   *connection
	catalogs     *catalogCache
	limits       *serverLimits
	timing       timing
	facts        *factCollector
	reachability reachability
	// uid is the cluster's; nil: not known.
	uid          atomic.Pointer[string]
	onIdentified func()
	// other: replaced was called.
	wasReplaced atomic.Bool
	onReplaced  func()
	// lists has room for the listings that may run at once.
	listSlots chan struct{}
	// poked: look at the kinds again; pokes limits how often.
	rediscoverRequests chan struct{}
	rediscoverLimiter  *rate.Limiter
	// decided: the policy is another one, or rests is.
	configChanged chan struct{}
	// rests: somebody else serves the account, and nothing is watched that can be listed in time.
	standby atomic.Bool
	// looked is when discovery was read that the sink was told of.
	discoveryProgress progress
	// judging keeps the present route and the problem of its credentials together.
	credentialsMu sync.Mutex

	mu     sync.Mutex
	states map[cats.Type]*kindState
	// policy is what the bridge's configuration says; nil: not known yet.
	policy *linkv1.CachePolicy
	// watched are the kinds that the sink was told of.
	watchedKinds []cats.Type
	// definitions are the names of the custom resource definitions, sorted, once they are known. They may not be
	// listed: refused.
	crdNames                  []string
	crdsLoaded, crdsForbidden bool
}

const (
	// accountLists is how many listings of an account run at once.
	maxListsPerAccount = 2
	// pokeInterval and pokeBurst limit how often events about definitions read discovery again.
	rediscoverEventInterval = 3 * time.Second
	rediscoverEventBurst    = 5
)

// New reads the account's credentials. It does not talk to the API server.
func New(account config.Account, opts Options) (*Cluster, error) {
	if opts.Log == nil {
		opts.Log = slog.New(slog.DiscardHandler)
	}
	if opts.Shared == nil {
		opts.Shared = NewShared()
	}
	connection, err := newConnection(account, opts)
	if err != nil {
		return nil, err
	}
	c := &Cluster{
		account:            account,
		log:                opts.Log.With("account", account.Name),
		shared:             opts.Shared,
		onIdentified:       opts.OnIdentified,
		onReplaced:         opts.OnReplaced,
		connection:         connection,
		catalogs:           newCatalogCache(connection, opts.Shared),
		limits:             connection.limits,
		timing:             defaultTiming(),
		facts:              newFactCollector(account.Name),
		listSlots:          make(chan struct{}, maxListsPerAccount),
		states:             map[cats.Type]*kindState{},
		rediscoverRequests: make(chan struct{}, 1),
		configChanged:      make(chan struct{}, 1),
		rediscoverLimiter:  rate.NewLimiter(rate.Every(rediscoverEventInterval), rediscoverEventBurst),
	}
	c.reachability.onChange = func() {
		_, problem := c.reachability.get()
		if problem != "" {
			problem = fmt.Sprintf("API server %s is not responding: %s", connection.server, problem)
		}
		c.facts.setProblem("reach", problem)
	}
	c.initFacts()
	return c, nil
}

// Name is the account's name.
func (c *Cluster) Name() string { return c.account.Name }

// Server is the API server's URL.
func (c *Cluster) Server() string { return c.connection.server }

// Retire is for an account that is served no more, or by another cluster: what it wanted of its API server counts no
// longer. Operations under way end by themselves.
func (c *Cluster) Retire() {
	c.limits.setAccountLimits(c, nil)
	c.connection.routes.CloseIdleConnections()
}

// Close ends its connections, and with them what is still under way.
func (c *Cluster) Close() {
	c.Retire()
	c.connection.close()
}
