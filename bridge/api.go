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
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/identity/sso"
	"github.com/fairlead/fairlead/internal/release"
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

// newServer creates the admin server, which serves the CLI, the console and the health probes.
func (a *adminPart) newServer() (*admin.Server, error) {
	audit := admin.NewAuditor(a.Store, a.Config.Name, a.Log)
	dynamicAPI := &dynamicapi.DynamicAccountsHandler{
		Accounts:       a.DynamicAccounts,
		Registry:       a.Registry,
		Disabled:       a.Config.Accounts.Dynamic.Disabled,
		AllowedServers: a.Config.Accounts.Dynamic.Servers,
		Kubeconfigs:    a.migrations.scanner,
		ScanResults:    a.migrations.scanner.Results,
		Audit:          audit,
	}
	a.agentUpgrader = &agentupgrade.Upgrader{BridgeName: a.Config.Name, BridgeVersion: Version(),
		Directory: a.Directory, Accounts: a.accountDeclarations, Runner: a.Runner,
		CheckFreeze: a.Freezes.Check, Store: a.Store, Log: a.Log}
	agentsAPI := &agentsapi.AgentsHandler{
		BridgeName: a.Config.Name,
		Version:    a.Version,
		Directory:  a.Directory,
		Sessions:   a.Sessions,
		Log:        a.Log,
		Upgrader:   a.agentUpgrader,
	}
	armoryAPI := &armory.API{
		Database:              a.Store,
		Accounts:              a.Registry,
		DynamicAccounts:       a.DynamicAccounts,
		DynamicHandler:        dynamicAPI,
		GetClouddriverAccount: a.migrations.scanner.GetAccount,
		GetAccountOrigin:      a.migrations.scanner.OriginOf,
		CloseAgentSessions:    agentsAPI.Disconnect,
		Audit:                 audit,
	}
	groups := &groupapi.GroupsHandler{Groups: a.groups.Groups, Registry: a.groups.definitions, Store: a.Store}
	freezeAPI := &operationsapi.FreezeHandler{
		Freezes:            a.Freezes,
		RegisteredAccounts: a.ListWithGroups,
		AuthorizeGroup:     groups.AuthorizeFreeze,
	}
	accountsAPI := &accountsapi.AccountsHandler{
		BridgeName:            a.Config.Name,
		AgentsAddress:         a.Trust.AgentsAddress(),
		Registry:              a.Registry,
		DynamicAccounts:       a.DynamicAccounts,
		Observer:              a.accountObserver,
		TeamTokenPatterns:     a.Trust.Tokens().TeamTokenPatterns,
		Retention:             a.Registry.Retention,
		Lockouts:              a.Trust.Tokens().Lockouts,
		KindSyncStatus:        a.Sessions.KindStatus,
		QueryPeerKindStatus:   a.Peers.Kinds,
		Repairs:               a.RestoreDetector.RepairsOf,
		Fences:                a.Store.ChangedFences,
		CannotPublishSessions: a.Directory.CannotPublish,
		CanRollBackCA:         a.Trust.CanRollBackCA,
		PollProblem:           a.Polls.AccountProblem,
		ActiveFreeze:          freezeAPI.ActiveFreeze,
		Log:                   a.Log,
	}
	replacements := &accountsapi.ReplacementHandler{Registry: a.Registry, Handover: a.migrations.handover}
	a.statusAPI = a.newStatusAPI(accountsAPI)
	handlers := adminHandlers{
		Auditor:       audit,
		StatusHandler: a.statusAPI,
		ActivityHandler: &statusapi.ActivityHandler{OperationCounts: a.Store.CountOperationsPerMinute,
			CommitLatencies: a.AgentMetrics.CommitLatencies},
		ApplicationsHandler: a.newViewsAPI(),
		ReplacementHandler:  replacements,
		AccountsHandler:     accountsAPI,
		RemovalHandler: &accountsapi.RemovalHandler{
			Registry:        a.Registry,
			DynamicAccounts: a.DynamicAccounts,
			Groups:          a.groups.Directory,
			LoadTokens:      a.Trust.Tokens().List,
		},
		CachingHandler: &accountsapi.CachingHandler{
			Handover:          a.migrations.handover,
			Registry:          a.Registry,
			RestoreKubeconfig: a.migrations.scanner.RestoreIfReferenced,
			Resync:            a.Sessions.Resyncs.ResyncIfAttached,
			ResyncOnPeers:     a.Peers.Resync,
			Log:               a.Log,
		},
		AgentsHandler:          agentsAPI,
		DynamicAccountsHandler: dynamicAPI,
		API:                    armoryAPI,
		WavesHandler: &migrationapi.WavesHandler{Service: a.migrations.newWaveService(),
			ValidateAccountCount: dynamicAPI.ValidateAccountCount},
		IdentitiesHandler: &identityapi.IdentitiesHandler{
			Tokens:      a.Trust.Tokens(),
			Trust:       a.Trust,
			PrepareJoin: replacements.PrepareJoin,
			CheckOwner:  groups.CheckTokenOwner,
			Log:         a.Log,
		},
		OperationsHandler: &operationsapi.OperationsHandler{
			History:     a.Store,
			Modes:       a.Modes,
			Accounts:    a.Registry,
			Groups:      groups,
			Runner:      a.Dispatcher.WithoutGroups(),
			GroupRunner: a.Dispatcher,
			Audit:       audit,
			Log:         a.Log,
		},
		FreezeHandler: freezeAPI,
		GroupsHandler: groups,
		ReceiptsHandler: &operationsapi.ReceiptsHandler{
			ListMutations: a.Store.MutatingOperations,
			LoadSigningKey: func(ctx context.Context) (ed25519.PrivateKey, error) {
				return identity.LoadOrCreateReceiptKey(ctx, a.Store, a.Keyring)
			},
		},
	}
	return admin.New(admin.Options{
		Address:        a.Config.Admin.Address,
		TokenFile:      a.Config.Admin.TokenFile,
		Certificate:    a.Trust.Certificate,
		AllowPlaintext: a.Config.Admin.Plaintext,
		Tokens:         a.Trust.Tokens(),
		OIDC:           a.Trust.UserAuthenticator(),
		SSO:            a.Trust.SSOClient(),
		CLILogin:       a.Config.Admin.CLILoginSettings(),
		Audit:          audit,
		Fleet:          identity.Fleet{Accounts: a.accountDeclarations, Groups: a.groups.Directory.Visibilities},
		Probes: admin.Probes{
			IsSidecar:     a.Config.IsSidecar,
			Ready:         a.statusMonitor.Readiness,
			Problems:      a.statusMonitor.Problems,
			CheckDatabase: a.statusMonitor.CheckDatabase,
		},
		NewConnectHandler: func(options ...connect.HandlerOption) (string, http.Handler) {
			service := adaptToCacheMode(handlers, a.Config.Cache.IsPolling())
			return adminv1connect.NewAdminServiceHandler(service, options...)
		},
		Routes: append(dynamicAPI.Routes(), armoryAPI.Routes()...),
		Console: admin.Console{Path: console.PathPrefix, Handler: func(backend admin.ConsoleBackend) http.Handler {
			return console.New(console.Options{
				BridgeName: a.Config.Name,
				Version:    a.Version,
				NoAgentReason: func(account, zone string) string {
					return dynamic.CheckPlacement(account, zone, a.DynamicAccounts.Agents())
				},
				DeckURL:     a.Config.Deck.URL,
				Polling:     a.Config.Cache.IsPolling(),
				Encrypter:   a.Keyring,
				SSO:         a.consoleSSOClient(),
				ExternalURL: a.Config.Admin.ExternalURL,
				Log:         a.Log,
			}, backend).Handler()
		}},
		Log: a.Log,
	})
}

// adaptToCacheMode returns the admin API for the bridge's cache.mode. As a method of adminPart, its signature would
// slow the compilation of every package that imports this one (see package adminclient).
func adaptToCacheMode(handlers adminHandlers, isPolling bool) adminv1connect.AdminServiceHandler {
	if isPolling {
		return pollingapi.Handler{AdminServiceHandler: handlers}
	}
	return handlers
}

// consoleSSOClient returns the console's client of the identity provider, or nil if the console has none.
func (a *adminPart) consoleSSOClient() *sso.Client {
	if a.Config.Admin.SSO.ClientID == "" {
		return nil
	}
	return a.Trust.SSOClient()
}

// newStatusAPI creates the admin API handlers that return the status of this bridge.
func (a *adminPart) newStatusAPI(accounts statusapi.AccountObserver) *statusapi.StatusHandler {
	return &statusapi.StatusHandler{
		Config:    a.Config,
		Version:   a.Version,
		Release:   release.Current().Tag(),
		StartedAt: a.StartedAt,
		Monitor:   a.statusMonitor,

		Manifests: &status.ManifestChecker{Store: a.Store, Keyring: a.Keyring},
		SupportCollector: &support.Collector{
			Config:    a.Config,
			Version:   a.Version,
			StartedAt: a.StartedAt,
			Store:     a.Store,
			Metrics:   a.Metrics,
			Log:       a.Log,
		},
		Store:         a.Store,
		Keyring:       a.Keyring,
		Trust:         a.Trust,
		Cache:         a.Cache,
		Handover:      a.migrations.handover,
		Registry:      a.Registry,
		Directory:     a.Directory,
		Sessions:      a.Sessions,
		Runner:        a.Runner,
		Groups:        a.groups.Groups,
		GroupRegistry: a.groups.definitions,
		Plugin:        a.Plugin,
		Accounts:      accounts,
		Log:           a.Log,
	}
}

func (a *adminPart) accountDeclarations() (declarations []*linkv1.Account, complete bool) {
	all, complete := a.Registry.ListWithoutSessions()
	for _, account := range all {
		declarations = append(declarations, account.Declaration)
	}
	return declarations, complete
}
