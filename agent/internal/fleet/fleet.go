package fleet

import (
	"context"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/agent/internal/cloud"
	"github.com/fairlead/fairlead/agent/internal/cluster"
	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/agent/internal/credentials"
	"github.com/fairlead/fairlead/agent/internal/execute"
	"github.com/fairlead/fairlead/agent/internal/secrets"
	"github.com/fairlead/fairlead/agent/internal/session"
	"github.com/fairlead/fairlead/internal/cachefields"
	"github.com/fairlead/fairlead/internal/wake"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Fleet manages the accounts that the agent serves. It tracks the configuration and each account's credentials, and
// reports changes to the session.
//
// An account is served once its credentials have been read. A later change affects only that account, and as little as
// possible:
//   - A setting that only the bridge uses, such as permissions, is sent to the bridge again.
//   - New credentials for the same API server apply from the next request.
//   - Any other valid change restarts the account's watches.
//   - An invalid change leaves the account as it was.
type Fleet struct {
	log                   *slog.Logger
	agentVersion          string
	sharedClusterState    *cluster.SharedState
	credentialReadCounter *prometheus.CounterVec
	schemaCache           *execute.SchemaCache
	cloudClient           *cloud.Cloud
	// changed signals that the served accounts have changed, so Run must send them to the session.
	changed chan struct{}
	// wg tracks background goroutines, such as each account's credential refresh loop.
	wg sync.WaitGroup

	mu       sync.Mutex
	settings sharedSettings
	// secretReader reads secrets with the settings in vaultConfig. stopSecretReader stops the reader's token renewal.
	secretReader     *secrets.Reader
	vaultConfig      *secrets.VaultConfig
	stopSecretReader context.CancelFunc
	accounts         map[string]*managedAccount
	// rejectedAccounts maps the name of each account with an invalid configuration to the error message.
	rejectedAccounts map[string]string
	// cfg is the active configuration. dynamicAccounts holds the accounts that bridges have assigned, and
	// latestRevisions holds their latest assigned revisions, which may not be served yet.
	cfg             *config.Config
	dynamicAccounts map[string]config.Account
	latestRevisions map[string]uint64
	// applyMu serializes configuration changes.
	applyMu sync.Mutex
	// probeSlots is a semaphore that limits concurrent API server probes.
	probeSlots chan struct{}
	// pendingRemovals lists the accounts that were removed from the configuration but not yet reported to the session.
	pendingRemovals []string
	// runCtx is the context of Run. It is nil before and after Run.
	runCtx context.Context
	// session is the Session that was passed to Run. It is non-nil whenever runCtx is non-nil.
	session Session
}

// Session is the connection to the bridge that a Fleet reports to.
type Session interface {
	// SetAccounts replaces the served accounts. The removed accounts are also deleted from Clouddriver.
	SetAccounts(served []session.Account, removed []string) error
	// RejectAssignment reports why a dynamic account cannot be served.
	RejectAssignment(*linkv1.Assigned)
}

// Options configure a Fleet.
type Options struct {
	Log *slog.Logger
	// AgentVersion is the version that the agent sends to API servers in the User-Agent header.
	AgentVersion string
	// SharedClusterState holds the discovery results, rate limiters and metrics that all accounts share.
	SharedClusterState *cluster.SharedState
}

// New returns a fleet with the accounts of cfg. It reads local credentials and makes no network requests.
func New(cfg *config.Config, opts Options) *Fleet {
	f := &Fleet{
		log:                   opts.Log,
		cloudClient:           cloud.New(nil),
		agentVersion:          opts.AgentVersion,
		sharedClusterState:    opts.SharedClusterState,
		credentialReadCounter: credentials.NewReadCounter(),
		schemaCache:           execute.NewSchemaCache(),
		changed:               make(chan struct{}, 1),
		accounts:              map[string]*managedAccount{},
		probeSlots:            make(chan struct{}, maxConcurrentProbes),
	}
	f.applyConfig(context.Background(), cfg)
	return f
}

// sharedSettings are the settings that apply to all accounts.
type sharedSettings struct {
	noProxy                   bool
	requestTimeout            time.Duration
	watchCheckInterval        time.Duration
	cacheFields               cachefields.Mode
	serverSideApply           config.ServerSideApply
	impersonation             config.Impersonation
	keySecret                 string
	execPlugins               []string
	credentialRefreshInterval time.Duration
}

func sharedSettingsFrom(cfg *config.Config) sharedSettings {
	return sharedSettings{noProxy: cfg.Kubernetes.NoProxy, requestTimeout: cfg.Timeout,
		watchCheckInterval: cfg.Kubernetes.WatchCheckInterval,
		cacheFields:        cfg.Kubernetes.CacheFields,
		serverSideApply:    cfg.Kubernetes.ServerSideApply,
		impersonation:      cfg.Kubernetes.Impersonate, execPlugins: cfg.Kubernetes.ExecPlugins,
		keySecret:                 cfg.Clouddriver.Identity.CertificateSecret,
		credentialRefreshInterval: cfg.Secrets.Refresh}
}

// applyConfig applies a new configuration. Local credentials (files and the pod's service account) are read
// immediately.
func (f *Fleet) applyConfig(ctx context.Context, cfg *config.Config) {
	f.applyMu.Lock()
	defer f.applyMu.Unlock()
	f.reconcile(ctx, cfg)
}

// reapplyConfig applies the active configuration again after the dynamic accounts have changed. It reads the
// configuration under applyMu, so that it cannot overwrite a newer configuration.
func (f *Fleet) reapplyConfig(ctx context.Context) {
	f.applyMu.Lock()
	defer f.applyMu.Unlock()
	f.mu.Lock()
	cfg := f.cfg
	f.mu.Unlock()
	f.reconcile(ctx, cfg)
}

// reconcile updates the managed accounts to match cfg. The caller must hold f.applyMu.
func (f *Fleet) reconcile(ctx context.Context, cfg *config.Config) {
	f.mu.Lock()
	needCredentials := f.updateAccounts(cfg)
	f.mu.Unlock()
	for _, m := range needCredentials {
		if m.configured.KubeconfigSecret == nil {
			if access, changed := m.credentialRefresher.Refresh(ctx); changed {
				f.applyCredentials(m, access)
			}
		}
		f.startRefresh(m)
	}
	f.notifyChanged()
}

// updateAccounts adds, updates and removes accounts, and returns those whose credentials must still be read. The caller
// must hold f.mu.
func (f *Fleet) updateAccounts(cfg *config.Config) (needCredentials []*managedAccount) {
	f.cfg = cfg
	settings := sharedSettingsFrom(cfg)
	settingsChanged := !reflect.DeepEqual(f.settings, settings)
	if settingsChanged {
		f.log.Info("selected the cached fields", "cache_fields", settings.cacheFields)
	}
	f.settings = settings
	vaultChanged := f.updateSecretReader(cfg.Secrets.Vault)
	next := make(map[string]*managedAccount, len(cfg.Accounts)+len(f.dynamicAccounts))
	for _, account := range f.desiredAccounts(cfg) {
		m := f.accounts[account.Name]
		usesChangedVault := vaultChanged && account.KubeconfigSecret != nil
		if m == nil || settingsChanged || usesChangedVault || !sameCredentialSource(m.configured, account) {
			m = f.replaceAccount(m, account)
			needCredentials = append(needCredentials, m)
		} else {
			m.configured = account
			f.updateAccount(m)
		}
		if m.sessionAccount != nil {
			m.updateDeclaration()
		}
		next[account.Name] = m
	}
	f.recordRejectedAccounts(cfg, next)
	for name, m := range f.accounts {
		if next[name] == nil {
			f.removeAccount(m)
		}
	}
	f.accounts = next
	for _, m := range next {
		f.publishProblems(m)
	}
	return needCredentials
}

// replaceAccount returns a managed account with a new credential source. previous is nil for a new account. The account
// is served as before until the new credentials are read. The caller must hold f.mu.
func (f *Fleet) replaceAccount(previous *managedAccount, account config.Account) *managedAccount {
	m := f.newManagedAccount(account)
	if previous != nil {
		previous.stopRefresh()
		m.sessionAccount, m.cluster, m.previousClusterID, m.bridgeSettings = previous.sessionAccount, previous.cluster,
			previous.previousClusterID, previous.bridgeSettings
		m.clusterStale = previous.cluster != nil
		m.logLevel.set(m.bridgeSettings.GetLogLevel())
		m.config = previous.config
		m.inherited = previous.inherited
		f.completeConfig(m)
	}
	return m
}

// updateAccount applies an account's new settings, and restarts its watches only if the watch settings changed. The
// caller must hold f.mu.
func (f *Fleet) updateAccount(m *managedAccount) {
	previous := m.config
	f.completeConfig(m)
	if sameWatchSettings(previous, m.config) {
		return
	}
	if access, _ := m.credentialRefresher.Current(); access != nil {
		f.rebuildCluster(m, access)
	}
}

// removeAccount stops serving an account. The caller must hold f.mu.
func (f *Fleet) removeAccount(m *managedAccount) {
	m.stopRefresh()
	if m.cluster != nil {
		m.cluster.ReleaseResources()
	}
	if m.config.Revision != 0 {
		// Do not report a dynamic account as removed. The bridge decides whether such an account is removed from
		// Clouddriver.
		return
	}
	f.pendingRemovals = append(f.pendingRemovals, m.config.Name)
	f.log.Info("account removed from the configuration", "account", m.config.Name)
}

func (f *Fleet) notifyChanged() {
	wake.Notify(f.changed)
}

// debounceDelay is how long changes are batched before the session is updated. When 2,000 accounts read their
// credentials at the same time, the account list is sent to the bridge a few times instead of 2,000 times.
const debounceDelay = 100 * time.Millisecond

// Run refreshes credentials and reports the served accounts to s until ctx is canceled.
func (f *Fleet) Run(ctx context.Context, s Session) error {
	// Hold applyMu while the refresh loops start. A concurrent applyConfig reads the credentials of its new accounts
	// itself, and that read must not overlap with a refresh loop.
	f.applyMu.Lock()
	f.mu.Lock()
	f.runCtx, f.session = ctx, s
	f.startSecretReader()
	accounts := slices.Collect(maps.Values(f.accounts))
	f.mu.Unlock()
	for _, m := range accounts {
		f.startRefresh(m)
	}
	f.applyMu.Unlock()
	defer func() {
		f.mu.Lock()
		f.runCtx = nil
		if f.stopSecretReader != nil {
			f.stopSecretReader()
		}
		f.mu.Unlock()
		f.wg.Wait()
	}()
	var lastReported []session.Account
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-f.changed:
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(debounceDelay):
		}
		served, removed := f.takeSessionUpdate()
		if len(removed) == 0 && sameServedAccounts(lastReported, served) {
			continue
		}
		if err := s.SetAccounts(served, removed); err != nil {
			return err
		}
		lastReported = served
	}
}

// sameServedAccounts reports whether a and b are equivalent for the session. The lists are often equivalent, because a
// configuration with rejected accounts is reloaded periodically.
func sameServedAccounts(a, b []session.Account) bool {
	return slices.EqualFunc(a, b, func(x, y session.Account) bool {
		return x.Inventory == y.Inventory && x.Executor == y.Executor && proto.Equal(x.Declaration, y.Declaration)
	})
}

// takeSessionUpdate returns the served accounts, and the accounts that were removed since the last call.
func (f *Fleet) takeSessionUpdate() ([]session.Account, []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	removed := f.pendingRemovals
	f.pendingRemovals = nil
	return f.servedAccountsLocked(), removed
}

// ServedAccounts returns the accounts that can be served now, sorted by name.
func (f *Fleet) ServedAccounts() []session.Account {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.servedAccountsLocked()
}

// servedAccountsLocked returns the served accounts, sorted by name. The caller must hold f.mu.
func (f *Fleet) servedAccountsLocked() []session.Account {
	var list []session.Account
	for _, name := range slices.Sorted(maps.Keys(f.accounts)) {
		if m := f.accounts[name]; m.sessionAccount != nil {
			list = append(list, *m.sessionAccount)
		}
	}
	return list
}
