package accounts

import (
	"context"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/decision"
	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

// Cache manages the rows of accounts in Clouddriver's tables.
type Cache interface {
	// SetCustomResources records the custom resources in an account's declaration. It does not block.
	SetCustomResources(account string, customResources []string)
	// RemoveAccount deletes all cached rows of an account.
	RemoveAccount(ctx context.Context, account string) (deleted int, err error)
	// These methods are the steps of a return. See cache.Writer.
	RetainRows(ctx context.Context, account string) error
	SweepRetainedRows(ctx context.Context, fence store.Fence, previous cache.RetainedSweep) (cache.RetainedSweep, error)
	DeleteRetainedRows(ctx context.Context, fence store.Fence) error
	DeleteAllRows(ctx context.Context, fence store.Fence) error
	// StoredCachingAgents returns the caching agents that have rows or links, by account.
	StoredCachingAgents(ctx context.Context) (map[string][]string, error)
}

// DynamicAccounts decides which dynamic accounts agents may declare.
type DynamicAccounts interface {
	// CheckServable returns the reason why agents must not serve a dynamic account, or "" if they may.
	CheckServable(ctx context.Context, account string) (reason string, err error)
	// Admission returns the check that a dynamic account must pass to be stored in the registry.
	Admission() store.AdmissionFunc
	// Describe returns what the limits of teams need to know about the dynamic account of a name.
	Describe(account string) (decision.DynamicAccount, error)
}

// Directory tracks the connected agents and the running bridges.
type Directory interface {
	// LocalSessions and RemoteSessions return the sessions that serve an account, on this bridge and on other bridges.
	LocalSessions(account string) []*store.Agent
	RemoteSessions(account string) []*store.Agent
	// LastServedAt returns the last time that this bridge saw the account being served.
	LastServedAt(account string) time.Time
	IsServed(account string) bool
	// OtherBridges returns the other running bridges.
	OtherBridges() []store.Bridge
	// PollingSince returns when the directory's current period of uninterrupted database polling began. A long gap
	// between polls starts a new period.
	PollingSince() time.Time
	// Refresh updates the directory from the database.
	Refresh(ctx context.Context) error
	// Poll calls f once per interval until ctx is done. The registry uses it to run its periodic database tasks.
	Poll(ctx context.Context, interval time.Duration, what string, f func(context.Context) error) error
}

// Options configures a Registry.
type Options struct {
	Store *store.Store
	// Directory tracks which agents serve the accounts.
	Directory Directory
	Cache     Cache
	// Polling is set if Clouddriver polls the accounts, so that agents must not watch their resources.
	Polling bool
	// DisconnectedRetention is how long an account can be disconnected before it is removed. Zero means never.
	DisconnectedRetention time.Duration
	// DrainPeriod replaces defaultDrainPeriod if it is not zero.
	DrainPeriod time.Duration
	// IsSealed reports whether Clouddriver's stored account lacks its kubeconfig, and so cannot load. It may be nil.
	IsSealed func(ctx context.Context, name string) (bool, error)
	// IsRejected reports whether any bridge rejects a connected agent's declaration of an account. It may be nil.
	IsRejected func(account string) bool
	// BridgeName identifies this bridge in audit entries.
	BridgeName string
	// Limits bounds the accounts that agents can declare.
	Limits decision.Limits
	// ApplicationsTable is Clouddriver's application table, which is used to find the names of Clouddriver's own
	// accounts.
	ApplicationsTable string
	// ClustersTable is Clouddriver's cluster table, which serves the same purpose for long names.
	ClustersTable string
	// IsPluginActive reports whether the Clouddriver plugin calls this bridge, which it does only if the Armory Scale
	// Agent plugin is disabled. A nil function means false.
	IsPluginActive func() bool
	// FindGroup returns the name of the group that matches name case-insensitively, or "" if there is none. It may be
	// nil.
	FindGroup func(ctx context.Context, name string) (string, error)
	// GroupNames returns the names of all groups.
	GroupNames func() []string
	// LoadGroups reads the definitions of all groups. It is called only for the changes of a team.
	LoadGroups func(ctx context.Context) ([]groupspec.Spec, error)
	// CachedGroups is like LoadGroups, but reads only memory. It may be nil.
	CachedGroups func() []groupspec.Spec
	// PolicyFor returns the configured policy for an account. It may be nil.
	PolicyFor func(account string) Policy
	// Metrics registers the registry's metrics. It may be nil.
	Metrics prometheus.Registerer
	Log     *slog.Logger
}
