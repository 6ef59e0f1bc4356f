package fleet

import (
	"context"
	"errors"
	"log/slog"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/agent/internal/cluster"
	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/agent/internal/credentials"
	"github.com/fairlead/fairlead/agent/internal/execute"
	"github.com/fairlead/fairlead/agent/internal/identity"
	"github.com/fairlead/fairlead/agent/internal/session"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// managedAccount is the runtime state of one account.
type managedAccount struct {
	// configured is the account as its configuration defines it. config is the version in effect, which includes the
	// settings from inherited unless inheritError is set.
	configured, config config.Account
	// inherited is the last AccountVerdict.inherited that was not nil.
	inherited           *linkv1.Account
	inheritError        error
	credentialRefresher *credentials.Refresher
	// cancelRefresh stops the credential refresh loop.
	cancelRefresh context.CancelFunc
	// sessionAccount and cluster are nil until the credentials have been read.
	sessionAccount *session.Account
	cluster        *cluster.Cluster
	// executor runs operations on cluster. It is nil while clusterStale is set.
	executor *execute.Executor
	// previousClusterID identifies the cluster that the account used before its credentials switched to a different
	// cluster.
	previousClusterID []string
	// clusterStale is set while the cluster field still uses the account's previous settings, because the new
	// credentials have not been read yet.
	clusterStale bool
	// credentialsError describes why the current credentials cannot be used. It is empty if the credentials are usable.
	credentialsError string
	// bridgeSettings are the account's settings from the bridge configuration, or nil until they arrive. logLevel is
	// the log level from those settings.
	bridgeSettings *linkv1.AccountSettings
	logLevel       *accountLogLevel
	log            *slog.Logger
}

// newManagedAccount creates the runtime state for an account. The caller must hold f.mu.
func (f *Fleet) newManagedAccount(account config.Account) *managedAccount {
	spec := credentials.Location{InCluster: account.ServiceAccount, KubeconfigFile: account.KubeconfigFile,
		KubeconfigSecret: account.KubeconfigSecret, InlineKubeconfig: account.Kubeconfig, Context: account.Context,
		Server: account.Server, Insecure: account.Insecure}
	level := &accountLogLevel{}
	log := level.wrap(f.log)
	m := &managedAccount{configured: account, config: account, logLevel: level, log: log}
	m.credentialRefresher = credentials.New(account.Name, spec, credentials.Options{
		Policy:          credentials.Policy{AllowedExecPlugins: f.settings.execPlugins, Cloud: f.cloudClient},
		SecretReader:    f.secretReader,
		RefreshInterval: f.settings.credentialRefreshInterval,
		ReadCounter:     f.credentialReadCounter,
		Log:             log,
		OnProblemChange: func() {
			f.mu.Lock()
			defer f.mu.Unlock()
			if f.accounts[account.Name] == m {
				f.publishProblems(m)
			}
		},
	})
	return m
}

// applyBridgeSettings applies the bridge's settings for an account.
func (f *Fleet) applyBridgeSettings(account string, settings *linkv1.AccountSettings) {
	f.mu.Lock()
	m := f.accounts[account]
	if m == nil || proto.Equal(m.bridgeSettings, settings) {
		f.mu.Unlock()
		return
	}
	defaults := &linkv1.AccountSettings{BoundCluster: settings.GetBoundCluster()}
	shouldLog := m.bridgeSettings != nil || !proto.Equal(settings, defaults)
	m.bridgeSettings = settings
	m.logLevel.set(settings.GetLogLevel())
	if m.cluster != nil {
		m.cluster.SetLimits(settings)
		m.cluster.SetBoundCluster(settings.GetBoundCluster())
	}
	f.mu.Unlock()
	if shouldLog {
		f.log.Info("applying account settings from the bridge configuration", "account", account,
			"settings", settings.String())
	}
}

func (m *managedAccount) stopRefresh() {
	if m.cancelRefresh != nil {
		m.cancelRefresh()
	}
}

// startRefresh starts an account's credential refresh loop, unless Run has not started yet.
func (f *Fleet) startRefresh(m *managedAccount) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.runCtx == nil || m.cancelRefresh != nil || f.accounts[m.config.Name] != m {
		return
	}
	var ctx context.Context
	ctx, m.cancelRefresh = context.WithCancel(f.runCtx)
	f.wg.Go(func() {
		m.credentialRefresher.Run(ctx, func(access *credentials.ClusterAccess) { f.applyCredentials(m, access) })
	})
}

// applyCredentials switches an account to new credentials.
func (f *Fleet) applyCredentials(m *managedAccount, access *credentials.ClusterAccess) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.accounts[m.config.Name] != m {
		return
	}
	if m.cluster != nil && !m.clusterStale {
		err := m.cluster.UpdateCredentials(access)
		if err == nil {
			m.credentialsError = ""
			f.publishProblems(m)
			m.updateDeclaration()
			f.notifyChanged()
			return
		}
		if !errors.Is(err, cluster.ErrDifferentServer) {
			f.recordCredentialsError(m, err)
			return
		}
		f.log.Warn("account's credentials are for a different API server; relisting all resources",
			"account", m.config.Name, "error", err.Error())
	}
	f.rebuildCluster(m, access)
	f.notifyChanged()
}

// rebuildCluster replaces an account's cluster, which restarts its watches. The caller must hold f.mu.
func (f *Fleet) rebuildCluster(m *managedAccount, access *credentials.ClusterAccess) {
	a := m.config
	c, err := cluster.New(a, cluster.Options{
		Log:                 m.log,
		Access:              access,
		OnUnauthorized:      m.credentialRefresher.RequestRefresh,
		OnClusterIdentified: func() { f.onClusterIdentified(a.Name) },
		OnClusterReplaced:   func() { f.onClusterReplaced(a.Name) },
		SharedState:         f.sharedClusterState,
		NoProxy:             f.settings.noProxy,
		RequestTimeout:      f.settings.requestTimeout,
		WatchCheckInterval:  f.settings.watchCheckInterval,
		Impersonates:        f.settings.impersonation.Enabled,
		CacheFields:         f.settings.cacheFields,
		UserAgent:           "fairlead-agent/" + f.agentVersion,
	})
	if err != nil {
		f.recordCredentialsError(m, err)
		return
	}
	if previous := m.cluster; previous != nil {
		if !c.InheritIdentity(previous) {
			m.previousClusterID = m.formerCluster()
		}
		previous.ReleaseResources()
	}
	c.SetLimits(m.bridgeSettings)
	c.SetBoundCluster(m.bridgeSettings.GetBoundCluster())
	m.cluster, m.clusterStale, m.credentialsError = c, false, ""
	f.publishProblems(m)
	m.executor = f.newExecutor(c, f.settings, m.log)
	m.sessionAccount = &session.Account{
		Inventory: cats.NewInventory(a.Name, cats.Options{OnlySpinnakerManaged: a.OnlySpinnakerManaged,
			AllApplicationRelationships: a.CacheAllApplicationRelationships}),
		Cluster:  c,
		Executor: m.executor,
		IsRemote: isRemote(a, f.settings),
		Log:      m.log,
		ApplySettings: func(settings *linkv1.AccountSettings, inherited *linkv1.Account) error {
			f.applyBridgeSettings(a.Name, settings)
			return f.applyInherited(a, inherited)
		},
	}
	m.updateDeclaration()
}

func (f *Fleet) newExecutor(c *cluster.Cluster, settings sharedSettings, log *slog.Logger) *execute.Executor {
	keyNamespace, _ := identity.PodNamespace() // Outside a pod, the agent has no key Secret.
	return execute.New(c, execute.Options{Log: log, SchemaCache: f.schemaCache,
		ServerSideApply: settings.serverSideApply, Impersonation: settings.impersonation,
		CacheFields: settings.cacheFields, KeySecret: settings.keySecret, KeyNamespace: keyNamespace})
}

// newDeclaration returns an account's settings, with the values that depend on its credentials.
func newDeclaration(account config.Account, c *cluster.Cluster) *linkv1.Account {
	declaration := account.Link()
	identity, isVerified := c.DeclaredIdentity()
	declaration.Cluster = identity
	declaration.ClusterUnverified = !isVerified
	declaration.DefaultNamespace = c.DefaultNamespace()
	return declaration
}

// updateDeclaration rebuilds the account's declaration, the linkv1.Account message that the session sends to the
// bridge.
func (m *managedAccount) updateDeclaration() {
	next := *m.sessionAccount
	next.Declaration = newDeclaration(m.config, m.cluster)
	next.Declaration.FormerCluster = m.previousClusterID
	m.sessionAccount = &next
}

// onClusterIdentified is called once the UID of an account's cluster is known. It adds the UID to the linkv1.Account
// message that the session sends to the bridge.
func (f *Fleet) onClusterIdentified(account string) {
	f.mu.Lock()
	if m := f.accounts[account]; m != nil && m.sessionAccount != nil {
		m.updateDeclaration()
	}
	f.mu.Unlock()
	f.notifyChanged()
}

// onClusterReplaced restarts an account whose API server address now leads to a different cluster.
func (f *Fleet) onClusterReplaced(account string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	m := f.accounts[account]
	if m == nil || m.cluster == nil {
		return
	}
	if access, _ := m.credentialRefresher.Current(); access != nil {
		f.rebuildCluster(m, access)
		f.notifyChanged()
	}
}

// recordCredentialsError records and logs that an account's credentials cannot be used. The caller must hold f.mu.
func (f *Fleet) recordCredentialsError(m *managedAccount, err error) {
	m.credentialsError = err.Error()
	f.publishProblems(m)
	f.log.Error("cannot use the account's credentials", "account", m.config.Name, "error", m.credentialsError,
		"served_as_before", m.sessionAccount != nil)
}
