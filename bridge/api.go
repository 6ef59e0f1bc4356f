package bridge

import (
	"context"
	"crypto/ed25519"
	"net/http"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/admin/agentupgrade"
	"github.com/fairlead/fairlead/bridge/internal/admin/api/accountsapi"
	"github.com/fairlead/fairlead/bridge/internal/admin/api/agentsapi"
	"github.com/fairlead/fairlead/bridge/internal/admin/api/dynamicapi"
	"github.com/fairlead/fairlead/bridge/internal/admin/api/groupapi"
	"github.com/fairlead/fairlead/bridge/internal/admin/api/identityapi"
	"github.com/fairlead/fairlead/bridge/internal/admin/api/migrationapi"
	"github.com/fairlead/fairlead/bridge/internal/admin/api/operationsapi"
	"github.com/fairlead/fairlead/bridge/internal/admin/api/pollingapi"
	"github.com/fairlead/fairlead/bridge/internal/admin/api/statusapi"
	"github.com/fairlead/fairlead/bridge/internal/admin/api/viewsapi"
	"github.com/fairlead/fairlead/bridge/internal/admin/armory"
	"github.com/fairlead/fairlead/bridge/internal/admin/console"
	"github.com/fairlead/fairlead/bridge/internal/admin/status"
	"github.com/fairlead/fairlead/bridge/internal/admin/support"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/catalog"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/identity/sso"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/annotations"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/namespaces"
	"github.com/fairlead/fairlead/bridge/internal/migrate/migration"
	"github.com/fairlead/fairlead/internal/release"
	"github.com/fairlead/fairlead/proto/cats"
	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// adminHandlers implements the admin API by embedding the handler of each feature.
type adminHandlers struct {
	*admin.Auditor
	*statusapi.StatusHandler
	*statusapi.ActivityHandler
	*viewsapi.ApplicationsHandler
	*accountsapi.AccountsHandler
	*accountsapi.CachingHandler
	*accountsapi.RemovalHandler
	*accountsapi.ReplacementHandler
	*agentsapi.AgentsHandler
	*dynamicapi.DynamicAccountsHandler
	*armory.API
	*migrationapi.WavesHandler
	*identityapi.IdentitiesHandler
	*operationsapi.OperationsHandler
	*operationsapi.FreezeHandler
	*operationsapi.ReceiptsHandler
	*groupapi.GroupsHandler
}

var _ adminv1connect.AdminServiceHandler = adminHandlers{}

// newAdmin creates the admin server, which serves the CLI, the console and the health probes.
func (b *Bridge) newAdmin() (*admin.Server, error) {
	audit := admin.NewAuditor(b.store, b.cfg.Name, b.log)
	dynamicAPI := &dynamicapi.DynamicAccountsHandler{
		Accounts:       b.dynamicAccounts,
		Registry:       b.accountRegistry,
		Disabled:       b.cfg.Accounts.Dynamic.Disabled,
		AllowedServers: b.cfg.Accounts.Dynamic.Servers,
		Kubeconfigs:    b.accountScanner,
		ScanResults:    b.accountScanner.Results,
		Audit:          audit,
	}
	b.agentUpgrader = &agentupgrade.Upgrader{BridgeName: b.cfg.Name, BridgeVersion: Version(),
		Directory: b.directory, Accounts: b.accountDeclarations, Runner: b.countingRunner,
		CheckFreeze: b.freezes.Check, Store: b.store, Log: b.log,
		SetsCacheFields: func(name string) bool {
			account, _ := b.accountRegistry.Get(name)
			return account.Facts.GetCacheFields() != ""
		}}
	agentsAPI := &agentsapi.AgentsHandler{
		BridgeName: b.cfg.Name,
		Version:    b.version,
		Directory:  b.directory,
		Sessions:   b.sessionService,
		Log:        b.log,
		Upgrader:   b.agentUpgrader,
	}
	armoryAPI := &armory.API{
		Database:              b.store,
		Accounts:              b.accountRegistry,
		DynamicAccounts:       b.dynamicAccounts,
		DynamicHandler:        dynamicAPI,
		GetClouddriverAccount: b.accountScanner.GetAccount,
		GetAccountOrigin:      b.accountScanner.OriginOf,
		CloseAgentSessions:    agentsAPI.Disconnect,
		Audit:                 audit,
	}
	groups := &groupapi.GroupsHandler{Groups: b.groups, Registry: b.groupRegistry, Store: b.store}
	freezeAPI := &operationsapi.FreezeHandler{
		Freezes:            b.freezes,
		RegisteredAccounts: catalog.RegistryWithGroups{Registry: b.accountRegistry, Groups: b.groups}.List,
		AuthorizeGroup:     groups.AuthorizeFreeze,
	}
	accountsAPI := &accountsapi.AccountsHandler{
		BridgeName:            b.cfg.Name,
		AgentsAddress:         b.trustManager.AgentsAddress(),
		Registry:              b.accountRegistry,
		DynamicAccounts:       b.dynamicAccounts,
		Rejections:            b.rejections,
		TeamTokenPatterns:     b.trustManager.Tokens().TeamTokenPatterns,
		Retention:             b.accountRegistry.Retention,
		Lockouts:              b.trustManager.Tokens().Lockouts,
		IsBuiltIn:             b.accountRegistry.BuiltIn().IsReported,
		KindSyncStatus:        b.sessionService.KindStatus,
		QueryPeerKindStatus:   b.peerClient.Kinds,
		Repairs:               b.restoreDetector.RepairsOf,
		Epochs:                b.store.AccountEpochs,
		CannotPublishSessions: b.directory.CannotPublish,
		CanRollBackCA:         b.trustManager.CanRollBackCA,
		PollProblem:           b.pollTracker.AccountProblem,
		ActiveFreeze:          freezeAPI.ActiveFreeze,
		Log:                   b.log,
	}
	replacements := &accountsapi.ReplacementHandler{Registry: b.accountRegistry, Handover: b.handover}
	singleAccounts := namespaces.Guard{Next: b.countingRunner, Accounts: b.groups.Directory.Accounts}
	b.statusAPI = b.newStatusAPI(accountsAPI.WithoutCacheDetails())
	handlers := adminHandlers{
		Auditor:       audit,
		StatusHandler: b.statusAPI,
		ActivityHandler: &statusapi.ActivityHandler{OperationCounts: b.store.CountOperationsPerMinute,
			CommitLatencies: b.agentMetrics.CommitLatencies},
		ApplicationsHandler: b.newViewsAPI(),
		ReplacementHandler:  replacements,
		AccountsHandler:     accountsAPI,
		RemovalHandler: &accountsapi.RemovalHandler{
			Registry:        b.accountRegistry,
			DynamicAccounts: b.dynamicAccounts,
			Groups:          b.groups.Directory,
			LoadTokens:      b.trustManager.Tokens().List,
		},
		CachingHandler: &accountsapi.CachingHandler{
			Handover:          b.handover,
			Registry:          b.accountRegistry,
			RestoreKubeconfig: b.accountScanner.RestoreIfReferenced,
			Resync:            b.sessionService.ResyncIfAttached,
			ResyncOnPeers:     b.peerClient.Resync,
			Log:               b.log,
		},
		AgentsHandler:          agentsAPI,
		DynamicAccountsHandler: dynamicAPI,
		API:                    armoryAPI,
		WavesHandler: &migrationapi.WavesHandler{Service: b.newMigrationService(),
			ValidateAccountCount: dynamicAPI.ValidateAccountCount},
		IdentitiesHandler: &identityapi.IdentitiesHandler{
			Tokens:      b.trustManager.Tokens(),
			Trust:       b.trustManager,
			PrepareJoin: replacements.PrepareJoin,
			Log:         b.log,
		},
		OperationsHandler: &operationsapi.OperationsHandler{
			History:     b.store,
			Modes:       b.operationModes,
			Accounts:    b.accountRegistry,
			Groups:      groups,
			Runner:      annotations.Guard{Next: singleAccounts},
			GroupRunner: b.groupRunner(),
			Audit:       audit,
			Log:         b.log,
		},
		FreezeHandler: freezeAPI,
		GroupsHandler: groups,
		ReceiptsHandler: &operationsapi.ReceiptsHandler{
			ListMutations: b.store.MutatingOperations,
			LoadSigningKey: func(ctx context.Context) (ed25519.PrivateKey, error) {
				return identity.LoadOrCreateReceiptKey(ctx, b.store, b.keyring)
			},
		},
	}
	return admin.New(admin.Options{
		Address:        b.cfg.Admin.Address,
		TokenFile:      b.cfg.Admin.TokenFile,
		Certificate:    b.trustManager.Certificate,
		AllowPlaintext: b.cfg.Admin.Plaintext,
		Tokens:         b.trustManager.Tokens(),
		OIDC:           b.trustManager.UserAuthenticator(),
		SSO:            b.trustManager.SSOClient(),
		CLILogin:       b.cfg.Admin.CLILoginSettings(),
		Audit:          audit,
		Fleet:          identity.Fleet{Accounts: b.accountDeclarations, Groups: b.groups.Directory.Visibilities},
		Probes: admin.Probes{
			IsSidecar:     b.cfg.IsSidecar,
			Ready:         b.statusMonitor.Readiness,
			Problems:      b.statusMonitor.Problems,
			CheckDatabase: b.statusMonitor.CheckDatabase,
		},
		NewConnectHandler: func(options ...connect.HandlerOption) (string, http.Handler) {
			service := adaptToCacheMode(handlers, b.cfg.Cache.IsPolling())
			return adminv1connect.NewAdminServiceHandler(service, options...)
		},
		Routes: append(dynamicAPI.Routes(), armoryAPI.Routes()...),
		Console: admin.Console{Path: console.PathPrefix, Handler: func(backend admin.ConsoleBackend) http.Handler {
			return console.New(console.Options{
				BridgeName: b.cfg.Name,
				Version:    b.version,
				NoAgentReason: func(account, zone string) string {
					return dynamic.CheckPlacement(account, zone, b.dynamicAccounts.Agents())
				},
				DeckURL:     b.cfg.Deck.URL,
				Polling:     b.cfg.Cache.IsPolling(),
				Encrypter:   b.keyring,
				SSO:         b.consoleSSOClient(),
				ExternalURL: b.cfg.Admin.ExternalURL,
				Log:         b.log,
			}, backend).Handler()
		}},
		Log: b.log,
	})
}

// adaptToCacheMode returns the admin API for the bridge's cache.mode. As a method of Bridge, its signature would slow
// the compilation of every package that uses a Bridge (see package adminclient).
func adaptToCacheMode(handlers adminHandlers, isPolling bool) adminv1connect.AdminServiceHandler {
	if isPolling {
		return pollingapi.Handler{AdminServiceHandler: handlers}
	}
	return handlers
}

// consoleSSOClient returns the console's client of the identity provider, or nil if the console has none.
func (b *Bridge) consoleSSOClient() *sso.Client {
	if b.cfg.Admin.SSO.ClientID == "" {
		return nil
	}
	return b.trustManager.SSOClient()
}

// newStatusAPI creates the admin API handlers that return the status of this bridge.
func (b *Bridge) newStatusAPI(accountLister statusapi.AccountLister) *statusapi.StatusHandler {
	return &statusapi.StatusHandler{
		Config:    b.cfg,
		Version:   b.version,
		Release:   release.Current().Tag(),
		StartedAt: b.startedAt,
		Monitor:   b.statusMonitor,
		Ownership: b.teamOwnership,
		Manifests: &status.ManifestChecker{Store: b.store, Keyring: b.keyring},
		SupportCollector: &support.Collector{
			Config:    b.cfg,
			Version:   b.version,
			StartedAt: b.startedAt,
			Store:     b.store,
			Metrics:   b.metricsRegistry,
			Log:       b.log,
		},
		Store:         b.store,
		Keyring:       b.keyring,
		Trust:         b.trustManager,
		Cache:         b.cache,
		Handover:      b.handover,
		Registry:      b.accountRegistry,
		Directory:     b.directory,
		Sessions:      b.sessionService,
		Runner:        b.countingRunner,
		Groups:        b.groups,
		GroupRegistry: b.groupRegistry,
		Plugin:        b.pluginServer,
		Polls:         b.pollTracker,
		AccountLister: accountLister,
		Log:           b.log,
	}
}

// newMigrationService creates the service that migrates accounts from the Armory Scale Agent or from Clouddriver.
func (b *Bridge) newMigrationService() *migration.Service {
	return migration.New(migration.Options{
		Store:                   b.store,
		Registry:                b.accountRegistry,
		DynamicAccounts:         b.dynamicAccounts,
		Handover:                b.handover,
		Keyring:                 b.keyring,
		AllowedServers:          b.cfg.Accounts.Dynamic.Servers,
		OriginOf:                b.accountScanner.OriginOf,
		GroupNames:              b.groupNames,
		ListClouddriverAccounts: b.accountScanner.ListAccounts,
		IsPluginActive:          b.pluginCallTracker.IsPluginConnected,
		RestoreKubeconfig:       b.accountScanner.RestoreIfReferenced,
		Polling:                 b.cfg.Cache.IsPolling(),
		ClustersTable:           b.store.Dialect().TableName(b.cfg.Cache.TableNamespace, cats.Clusters, false),
		ApplicationsTable:       b.store.Dialect().TableName(b.cfg.Cache.TableNamespace, cats.Applications, false),
		Log:                     b.log,
	})
}

func (b *Bridge) accountDeclarations() (declarations []*linkv1.Account, complete bool) {
	all, complete := b.accountRegistry.ListWithoutSessions()
	for _, a := range all {
		declarations = append(declarations, a.Declaration)
	}
	return declarations, complete
}

func (b *Bridge) groupNames() (names []string) {
	for _, spec := range b.groupRegistry.Specs() {
		names = append(names, spec.Name)
	}
	return names
}
