package session

import (
	"cmp"
	"context"
	"crypto/tls"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/time/rate"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/rejected"
	"github.com/fairlead/fairlead/bridge/internal/core/cache/cacherepair"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/operations"
	"github.com/fairlead/fairlead/bridge/internal/core/session/agentmetrics"
	"github.com/fairlead/fairlead/bridge/internal/core/session/directory"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Config holds the dependencies and settings of a Service.
type Config struct {
	// BridgeName is the name of this bridge process.
	BridgeName string
	// Authenticator authenticates and enrolls agents.
	Authenticator *identity.AgentAuthenticator
	// InStreamAuthCertificate returns the certificate with which the bridge authenticates inside the stream when a
	// proxy terminates TLS. If it is nil, in-stream authentication is disabled.
	InStreamAuthCertificate func() (*tls.Certificate, error)
	Accounts                *accounts.Registry
	// Directory tracks the agents that are connected to this and other bridges.
	Directory *directory.Directory
	// Peers connects to other bridges, to relay the streams of their sessions.
	Peers PeerConnector
	// IsPolling is true in polling mode, in which Cache stores nothing.
	IsPolling bool
	Fences    FenceStore
	Cache     Cache
	Router    *operations.Router
	// DatabaseMarks detects a restored database. It may be nil.
	DatabaseMarks DatabaseMarks
	// DynamicAccounts assigns dynamic accounts to agents. It may be nil.
	DynamicAccounts DynamicAccounts
	// RejectionTracker records the accounts that agents declared and the bridge rejected. It may be nil.
	RejectionTracker *rejected.Tracker
	// CacheCheckInterval is the setting cache.checkInterval, and defaults to 5 minutes. IsCacheCheckIntervalFixed is
	// true if a user has set it. CacheTickInterval is how often due cache checks run, and defaults to 10 seconds.
	CacheCheckInterval        time.Duration
	IsCacheCheckIntervalFixed bool
	CacheTickInterval         time.Duration
	// FleetSize returns the number of accounts on all bridges. The default is Accounts.Len.
	FleetSize func() int
	// ReconnectGracePeriod is how long an account stays reserved for the agent that cached it, after that agent
	// disconnects. The default is 6 seconds, which is longer than an agent's reconnect delay.
	//
	// TakeoverDelay is how long an agent process must be connected before it may take over accounts from other
	// processes. The default is 10 seconds.
	ReconnectGracePeriod, TakeoverDelay time.Duration
	// MaxBodyBytes is the size limit for a resource that an agent sends. The default is 1 MiB.
	MaxBodyBytes int
	// MaxSessions and MaxSessionsPerIdentity limit the open sessions. Zero means no limit.
	MaxSessions, MaxSessionsPerIdentity int
	// SessionRate limits the rate of new sessions. If it is nil, limits.SessionRate applies.
	SessionRate *rate.Limiter
	// MemoryLimitBytes is the memory limit of the container, which also limits the sessions. Zero means no limit.
	MemoryLimitBytes int64
	// HeartbeatInterval and MaxSessionAge apply to every session. Zero selects the default of link.BridgeConfig.
	HeartbeatInterval, MaxSessionAge time.Duration
	// AgentMetrics stores the metrics that agents send every MetricsInterval. A zero interval disables agent metrics.
	AgentMetrics    *agentmetrics.Store
	MetricsInterval time.Duration
	Metrics         prometheus.Registerer
	Log             *slog.Logger
}

func (c *Config) applyDefaults() {
	c.CacheCheckInterval = cmp.Or(c.CacheCheckInterval, 5*time.Minute)
	c.CacheTickInterval = cmp.Or(c.CacheTickInterval, 10*time.Second)
	c.ReconnectGracePeriod = cmp.Or(c.ReconnectGracePeriod, 6*time.Second)
	c.TakeoverDelay = cmp.Or(c.TakeoverDelay, 10*time.Second)
	if c.FleetSize == nil {
		c.FleetSize = c.Accounts.Len
	}
}

// DynamicAccounts assigns dynamic accounts to agents, and is implemented by dynamic.Service. A session notifies it when
// the agent declares accounts, when the agent cannot serve an assigned account, when the registry rejects an account,
// and when the session ends. Those four methods must not block. The methods of the embedded interface may block.
type DynamicAccounts interface {
	accounts.DynamicAccounts
	OnAccountsDeclared(session dynamic.Session, accounts []*linkv1.Account)
	OnAssignmentFailed(session string, result *linkv1.Assigned)
	OnAccountRejected(session, account, reason string)
	OnSessionClosed(session string)
}

// FenceStore records which process caches each account. It is implemented by store.Store.
type FenceStore interface {
	cacherepair.Fences

	AttachUnlessHeld(ctx context.Context, b store.AttachRequest) (store.AttachResult, error)
	ReleaseFences(ctx context.Context, instance string, accounts []string) error
	ChangedFences(ctx context.Context, changes store.Changes) (map[string]store.Fence, error)
}
