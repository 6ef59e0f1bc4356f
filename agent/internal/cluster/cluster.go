package cluster

import (
	"cmp"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/agent/internal/credentials"
	"github.com/fairlead/fairlead/internal/cachefields"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Options configure a Cluster.
type Options struct {
	Log *slog.Logger
	// Access holds the API server's address and credentials. If Access is nil, New loads the credentials once from the
	// account's kubeconfig file or the pod's service account.
	Access *credentials.ClusterAccess
	// OnUnauthorized is called when the API server rejects the credentials. It must not block, and may be nil.
	OnUnauthorized func()
	// OnClusterIdentified is called when a response of the API server changes the result of Cluster.DeclaredIdentity.
	// It must not block, and may be nil.
	OnClusterIdentified func()
	// OnClusterReplaced is called once if the API server turns out to belong to a different cluster, or was restored to
	// an earlier state. The account then needs a new Cluster. OnClusterReplaced must not block, and may be nil.
	OnClusterReplaced func()
	// SharedState is the state that all accounts of the process share. If SharedState is nil, New creates a separate
	// instance for this account.
	SharedState *SharedState
	// NoProxy makes requests to the API server ignore proxy environment variables such as HTTPS_PROXY.
	NoProxy bool
	// RequestTimeout limits each request except watches. Zero means no timeout.
	RequestTimeout time.Duration
	// WatchCheckInterval is how often each watch is checked against the cluster. Zero disables the checks.
	WatchCheckInterval time.Duration
	// Impersonates is true if operations impersonate their Spinnaker users.
	Impersonates bool
	// CacheFields selects the fields that reach the Sink.
	CacheFields cachefields.Mode
	UserAgent   string
}

// Cluster manages the connection, API discovery and watches for one account's API server.
type Cluster struct {
	account       config.Account
	cacheFields   cachefields.Mode
	log           *slog.Logger
	sharedState   *SharedState
	connection    *connection
	catalogCache  *catalogCache
	limits        *serverLimits
	timing        timingConfig
	infoCollector *infoCollector
	reachability  reachabilityTracker
	watchChecker  *watchChecker
	retrySignals  retrySignalSet
	impersonates  bool
	// neededPermissions is nil until the first discovery. accessCheckRequests starts an access check early.
	neededPermissions   atomic.Pointer[[]permission]
	accessCheckRequests chan struct{}
	// lastPermittedList describes the last list of a cached kind that the API server permitted, or is nil.
	lastPermittedList atomic.Pointer[listWatcher]
	// boundCluster is the argument of SetBoundCluster, or nil.
	boundCluster atomic.Pointer[[]string]
	// verified is nil until the API server has responded to a request for the cluster's UID.
	verified            atomic.Pointer[verifiedIdentity]
	onClusterIdentified func()
	// wasReplaced is set once the agent detects that the cluster was rebuilt or restored from a backup. The flag
	// ensures that onClusterReplaced is called only once.
	wasReplaced       atomic.Bool
	onClusterReplaced func()
	// listSlots is a semaphore that limits the account's concurrent lists.
	listSlots chan struct{}
	// rediscoverRequests signals that API discovery should run again. rediscoverLimiter limits how often such a signal
	// triggers discovery.
	rediscoverRequests chan struct{}
	rediscoverLimiter  *rate.Limiter
	// configChanged signals that the cache policy or the standby flag has changed.
	configChanged chan struct{}
	// standby is set while the watches are stopped because another replica serves the account. The session requests
	// standby only if the kinds can be relisted quickly enough on failover.
	standby atomic.Bool
	// discoveryProgress records the start time of the last discovery whose result reached the sink.
	discoveryProgress syncProgress
	// credentialsMu is held while the credentials are replaced, and while the result of a credentials check is
	// recorded. It prevents a problem with old credentials from being recorded for new credentials.
	credentialsMu sync.Mutex

	mu         sync.Mutex
	kindStates map[cats.Type]*kindState
	// policy is the bridge's cache policy, or nil until it is received.
	policy *linkv1.CachePolicy
	// watchedKinds is the list of watched kinds that was last sent to the sink.
	watchedKinds []cats.Type
	// crdNames holds the sorted names of the cluster's CRDs, and is valid once crdsLoaded is set. crdsForbidden is set
	// if the account cannot list CRDs.
	crdNames                  []string
	crdsLoaded, crdsForbidden bool
}

const (
	// maxListsPerAccount limits an account's concurrent lists.
	maxListsPerAccount = 2
	// minRediscoverInterval and rediscoverBurst limit how often rediscovery requests, such as CRD events, trigger
	// discovery.
	minRediscoverInterval = 3 * time.Second
	rediscoverBurst       = 5
)

// New loads the account's credentials and returns a Cluster. It does not contact the API server.
func New(account config.Account, opts Options) (*Cluster, error) {
	opts.Log = cmp.Or(opts.Log, slog.New(slog.DiscardHandler))
	if opts.SharedState == nil {
		opts.SharedState = NewSharedState()
	}
	connection, err := newConnection(account, opts)
	if err != nil {
		return nil, err
	}
	c := &Cluster{
		account:             account,
		cacheFields:         opts.CacheFields,
		log:                 opts.Log.With("account", account.Name),
		sharedState:         opts.SharedState,
		onClusterIdentified: opts.OnClusterIdentified,
		onClusterReplaced:   opts.OnClusterReplaced,
		connection:          connection,
		catalogCache:        newCatalogCache(connection, opts.SharedState),
		limits:              connection.limits,
		timing:              defaultTiming(),
		infoCollector:       newInfoCollector(account.Name, opts.CacheFields),
		watchChecker:        newWatchChecker(),
		listSlots:           make(chan struct{}, maxListsPerAccount),
		kindStates:          map[cats.Type]*kindState{},
		rediscoverRequests:  make(chan struct{}, 1),
		impersonates:        opts.Impersonates,
		accessCheckRequests: make(chan struct{}, 1),
		configChanged:       make(chan struct{}, 1),
		rediscoverLimiter:   rate.NewLimiter(rate.Every(minRediscoverInterval), rediscoverBurst),
	}
	connection.transports.checkBinding = c.checkBinding
	c.reachability.onChange = func() {
		problem := c.reachability.currentProblem()
		if problem.code != "" {
			problem.message = fmt.Sprintf("API server %s is not responding: %s", connection.server, problem.message)
		} else {
			c.retrySignals.notifyAll()
		}
		c.infoCollector.setProblem(reachabilityProblemKey, problem)
	}
	c.timing.watchCheckInterval = opts.WatchCheckInterval
	c.initClusterInfo()
	return c, nil
}

// Name returns the account's name.
func (c *Cluster) Name() string { return c.account.Name }

// Server returns the API server's URL.
func (c *Cluster) Server() string { return c.connection.server }

// DefaultNamespace returns the namespace of operations that specify none.
func (c *Cluster) DefaultNamespace() string { return c.connection.transports.current.Load().namespace }

// ReleaseResources removes the account's request limits from the limiters that it shares with other accounts, and
// closes idle connections. Call it when the account is removed or moves to another Cluster. Operations in flight run to
// completion.
func (c *Cluster) ReleaseResources() {
	c.limits.setAccountLimits(c, nil)
	c.connection.transports.CloseIdleConnections()
}

// Close closes all connections, which aborts requests in flight.
func (c *Cluster) Close() {
	c.ReleaseResources()
	c.connection.close()
}
