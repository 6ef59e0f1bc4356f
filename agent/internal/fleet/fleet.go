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
	"github.com/fairlead/fairlead/internal/wake"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Fleet is the accounts that the agent serves. It follows the configuration, and for each account its credentials, and
// tells the session.
//
// An account is served from the first time that its credentials could be read. What changes in it afterwards touches it
// alone, and no more of it than needed: what it declares is declared anew; other credentials for the same API server
// take over from request to request; anything else starts its watches again. What is wrong with a change leaves the
// account as it was.
type Fleet struct {
	log             *slog.Logger
	version         string
	shared          *cluster.Shared
	credentialReads *prometheus.CounterVec
	schemas         *execute.Schemas
	clouds          *cloud.Cloud
	// changed: the session is to be told.
	changed chan struct{}
	// watchers follow credentials, one for each account.
	wg sync.WaitGroup

	mu       sync.Mutex
	settings sharedSettings
	// reader reads secrets from where vault says; stopReader ends what keeps its tokens alive.
	secretReader     *secrets.Reader
	vault            *secrets.Vault
	stopSecretReader context.CancelFunc
	managed          map[string]*managedAccount
	// refused are accounts that the configuration names and that cannot be served as it says.
	rejected map[string]string
	// configured is what the files say; assigned are the accounts that bridges gave to the agent, wanted the latest
	// revisions of them, be they served yet or not.
	cfg             *config.Config
	dynamicAccounts map[string]config.Account
	latestRevisions map[string]uint64
	// applying: one change at a time.
	applyMu sync.Mutex
	// probing bounds how many API servers of assigned accounts are asked at a time.
	probeSlots chan struct{}
	// removed were taken out of the configuration, and the session was not told yet.
	pendingRemovals []string
	// following is what credentials are followed until; nil before and after Run.
	runCtx context.Context
	// session is the argument of Run. It is set whenever following is.
	session Session
}

// Session is the connection to the bridge that a Fleet reports to.
type Session interface {
	// SetAccounts replaces the served accounts. The removed accounts are also deleted from Clouddriver.
	SetAccounts(served []session.Account, removed []string) error
	// RefuseAssigned reports why a dynamic account cannot be served.
	RejectAssignment(*linkv1.Assigned)
}

// Options configure a Fleet.
type Options struct {
	Log *slog.Logger
	// Version is the agent version, which is sent to API servers in the user agent.
	Version string
	// Shared is the state that the clusters of all accounts share.
	Shared *cluster.Shared
}

// New returns a fleet with the accounts of cfg. It reads local credentials and makes no network requests.
func New(cfg *config.Config, opts Options) *Fleet {
	f := &Fleet{
		log:             opts.Log,
		clouds:          cloud.New(nil),
		version:         opts.Version,
		shared:          opts.Shared,
		credentialReads: credentials.NewReads(),
		schemas:         execute.NewSchemas(),
		changed:         make(chan struct{}, 1),
		settings:        sharedSettingsFrom(cfg),
		managed:         map[string]*managedAccount{},
		probeSlots:      make(chan struct{}, maxConcurrentProbes),
	}
	f.apply(context.Background(), cfg)
	return f
}

// settings are what all accounts share.
type sharedSettings struct {
	noProxy         bool
	requestTimeout  time.Duration
	serverSide      config.ServerSideApply
	impersonation   config.Impersonation
	execPlugins     []string
	refreshInterval time.Duration
}

func sharedSettingsFrom(cfg *config.Config) sharedSettings {
	return sharedSettings{noProxy: cfg.Kubernetes.NoProxy, requestTimeout: cfg.Timeout,
		serverSide:    cfg.Kubernetes.ServerSideApply,
		impersonation: cfg.Kubernetes.Impersonate, execPlugins: cfg.Kubernetes.ExecPlugins,
		refreshInterval: cfg.Secrets.Refresh}
}

// apply takes another configuration. Credentials that are at hand (files, the pod's own) are read at once.
func (f *Fleet) apply(ctx context.Context, cfg *config.Config) {
	f.applyMu.Lock()
	defer f.applyMu.Unlock()
	f.reconcile(ctx, cfg)
}

// reapply takes the configuration in force again, because the assigned accounts changed. It is read once nobody else
// can put another one in force.
func (f *Fleet) reapply(ctx context.Context) {
	f.applyMu.Lock()
	defer f.applyMu.Unlock()
	f.mu.Lock()
	cfg := f.cfg
	f.mu.Unlock()
	f.reconcile(ctx, cfg)
}

// arrange makes the members those of a configuration. applying is held.
func (f *Fleet) reconcile(ctx context.Context, cfg *config.Config) {
	f.mu.Lock()
	needCredentials := f.updateAccounts(cfg)
	f.mu.Unlock()
	for _, m := range needCredentials {
		if m.account.KubeconfigSecret == nil {
			if access, changed := m.refresher.Look(ctx); changed {
				f.applyCredentials(m, access)
			}
		}
		f.startRefresh(m)
	}
	f.notifyChanged()
}

// update decides what becomes of each account, and returns the members whose credentials are still to be read. The lock
// is held.
func (f *Fleet) updateAccounts(cfg *config.Config) (needCredentials []*managedAccount) {
	f.cfg = cfg
	settings := sharedSettingsFrom(cfg)
	settingsChanged := !reflect.DeepEqual(f.settings, settings)
	f.settings = settings
	vaultChanged := f.updateSecretReader(cfg.Secrets.Vault)
	next := make(map[string]*managedAccount, len(cfg.Accounts)+len(f.dynamicAccounts))
	for _, account := range f.desiredAccounts(cfg) {
		m := f.managed[account.Name]
		if m == nil || settingsChanged || !sameCredentialSource(m.account, account) || vaultChanged &&
			account.KubeconfigSecret != nil {
			m = f.replaceAccount(m, account)
			needCredentials = append(needCredentials, m)
		} else {
			f.updateAccount(m, account)
		}
		if m.served != nil {
			m.updateDeclaration()
		}
		next[account.Name] = m
	}
	f.recordRejected(cfg, next)
	for name, m := range f.managed {
		if next[name] == nil {
			f.removeAccount(m)
		}
	}
	f.managed = next
	for _, m := range next {
		f.reportProblems(m)
	}
	return needCredentials
}

// replace makes a member whose credentials are read in another way than before; was is nil for a new account. Until
// they are read, the account is served as it was. The lock is held.
func (f *Fleet) replaceAccount(previous *managedAccount, account config.Account) *managedAccount {
	m := f.newManagedAccount(account)
	if previous != nil {
		previous.stopRefresh()
		m.served, m.cluster, m.previousClusterID, m.bridgeSettings = previous.served, previous.cluster,
			previous.previousClusterID, previous.bridgeSettings
		m.stale = previous.cluster != nil
		m.logLevel.set(m.bridgeSettings.GetLogLevel())
	}
	return m
}

// change gives a member its account as it is now. Its watches begin again only if they are others. The lock is held.
func (f *Fleet) updateAccount(m *managedAccount, account config.Account) {
	same := sameWatchSettings(m.account, account)
	m.account = account
	if same {
		return
	}
	if access, _ := m.refresher.Current(); access != nil {
		f.rebuildCluster(m, access)
	}
}

// remove ends a member. The lock is held.
func (f *Fleet) removeAccount(m *managedAccount) {
	m.stopRefresh()
	if m.cluster != nil {
		m.cluster.Retire()
	}
	if m.account.Revision != 0 {
		return // whether it leaves Clouddriver is the bridge's to say
	}
	f.pendingRemovals = append(f.pendingRemovals, m.account.Name)
	f.log.Info("account removed from the configuration", "account", m.account.Name)
}

func (f *Fleet) notifyChanged() {
	wake.Up(f.changed)
}

// gather is how long changes are collected before the session is told: two thousand accounts that read their
// credentials at one moment are declared a few times, not two thousand times.
const debounceDelay = 100 * time.Millisecond

// Run follows credentials and tells the session what is served, until ctx ends.
func (f *Fleet) Run(ctx context.Context, s Session) error {
	f.applyMu.Lock() // a change reads the credentials of new members itself, and follows them then
	f.mu.Lock()
	f.runCtx, f.session = ctx, s
	f.startSecretReader()
	accounts := slices.Collect(maps.Values(f.managed))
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
		served, removed := f.takeUpdate()
		if len(removed) == 0 && sameServed(lastReported, served) {
			continue
		}
		if err := s.SetAccounts(served, removed); err != nil {
			return err
		}
		lastReported = served
	}
}

// sameServed tells whether the session would see no difference: a configuration is read again as long as something in
// it is refused.
func sameServed(a, b []session.Account) bool {
	return slices.EqualFunc(a, b, func(x, y session.Account) bool {
		return x.Records == y.Records && x.Executor == y.Executor && proto.Equal(x.Declared, y.Declared)
	})
}

// present returns what the session is to serve, and what left since it was asked last.
func (f *Fleet) takeUpdate() ([]session.Account, []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	removed := f.pendingRemovals
	f.pendingRemovals = nil
	return f.servedLocked(), removed
}

// Served returns the accounts that can be served now, sorted by name.
func (f *Fleet) Served() []session.Account {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.servedLocked()
}

// serving lists what is served, in the order of names. The lock is held.
func (f *Fleet) servedLocked() []session.Account {
	var list []session.Account
	for _, name := range slices.Sorted(maps.Keys(f.managed)) {
		if m := f.managed[name]; m.served != nil {
			list = append(list, *m.served)
		}
	}
	return list
}
