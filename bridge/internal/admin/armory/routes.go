// Package armory provides compatibility with the Armory Scale Agent, which Fairlead replaces. It implements the REST
// API that existing scripts call. Its subpackages read Armory's settings, Helm values and account definitions.
//
// The account migration is in package migration, and the SQL is in package store. This directory can be deleted when no
// user runs the Armory Scale Agent anymore.
package armory

import (
	"context"
	"net/http"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/admin/api/dynamicapi"
	"github.com/fairlead/fairlead/bridge/internal/admin/api/respond"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/migrate/scan"
)

// Database is the part of the store that the API reads.
type Database interface {
	Operations(ctx context.Context, f store.OperationFilter) ([]store.Operation, error)
	Bridges(ctx context.Context) ([]store.Bridge, error)
	// PoolStats returns the settings and usage of the connection pool.
	PoolStats() map[string]any
}

// Accounts provides the accounts that agents have declared.
type Accounts interface {
	Get(name string) (accounts.Account, bool)
	List() (all []accounts.Account, revision string, complete bool)
}

// DynamicAccounts provides the dynamic accounts and the connected agents.
type DynamicAccounts interface {
	Get(name string) (store.DynamicAccount, bool)
	List() (rows []store.DynamicAccount, complete bool)
	Agents() []store.Agent
}

// API serves the Armory Scale Agent's REST API.
type API struct {
	Database        Database
	Accounts        Accounts
	DynamicAccounts DynamicAccounts
	// DynamicHandler applies changes to dynamic accounts.
	DynamicHandler *dynamicapi.DynamicAccountsHandler
	// GetClouddriverAccount returns one of Clouddriver's own accounts with its credentials, or nil if there is none.
	GetClouddriverAccount func(ctx context.Context, name string) (*scan.Account, error)
	// GetAccountOrigin returns a string that identifies the current version of an account in Clouddriver's storage. A
	// dynamic account that is copied from Clouddriver records this string, so that later changes to the original can be
	// detected.
	GetAccountOrigin func(ctx context.Context, name string) (origin string, err error)
	// CloseAgentSessions closes the sessions of an agent.
	CloseAgentSessions func(ctx context.Context, agent string) (sessions uint32, err error)
	Audit              *admin.Auditor
}

// Routes returns the public REST API that the Armory Scale Agent served on Clouddriver's port 7002. Status codes and
// bodies follow Armory's documentation. See docs/reference/api.md for the cases in which that documentation contradicts
// itself.
func (a *API) Routes() []admin.Route {
	return []admin.Route{
		admin.ReadRoute("GET /armory/accounts", a.listAccounts).ScopeAware(),
		admin.ReadRoute("GET /armory/accounts/{name}", a.getAccount).ScopeAware(),
		admin.WriteRoute("POST /armory/accounts", a.copyAccounts).ScopeAware(),
		admin.WriteRoute("PATCH /armory/accounts", a.patchAccounts).ScopeAware(),
		admin.WriteRoute("DELETE /armory/accounts", a.deleteAccounts).ScopeAware(),
		admin.WriteRoute("DELETE /armory/accounts/{name}", a.deleteAccount).ScopeAware(),
		admin.WriteRoute("POST /armory/accounts/dynamic", a.createAccounts).ScopeAware(),
		admin.WriteRoute("PUT /armory/accounts/dynamic", a.putAccount).ScopeAware(),
		admin.WriteRoute("PATCH /armory/accounts/dynamic", a.patchAccounts).ScopeAware(),
		admin.ReadRoute("GET /agents/kubernetes/accounts/{name}", a.getAccountStatus).ScopeAware(),
		admin.ReadRoute("GET /agents/kubernetes/accounts/{name}/namespaces", a.listNamespaces).ScopeAware(),
		admin.ReadRoute("GET /armory/agents", a.listAgents).ScopeAware(),
		admin.ReadRoute("GET /armory/agents/{agent}", a.getAgent).ScopeAware(),
		admin.ReadRoute("GET /armory/clouddrivers", a.listBridges),
		admin.ReadRoute("GET /armory/clouddrivers/{id}", a.getBridge),
		admin.ReadRoute("GET /armory/clouddrivers/sql/pool/settings",
			func(w http.ResponseWriter, _ *http.Request) {
				respond.JSON(w, []map[string]any{a.Database.PoolStats()})
			}),
		admin.WriteRoute("POST /armory/agent/{agent}/disconnect", a.disconnectAgent),
		admin.ReadRoute("GET /armory/agent/operations", a.listOperations).ScopeAware(),
		admin.ReadRoute("GET /armory/agent/operations/{id}", a.getOperation).ScopeAware(),
		admin.WriteRoute("POST /armory/agent/operations", notImplemented),
		admin.WriteRoute("POST /armory/agent/operationresults", notImplemented),
		admin.WriteRoute("POST /armory/agent/operations/database", notImplemented),
		admin.WriteRoute("POST /armory/agent/assignments", notImplemented),
	}
}

// notImplemented handles the endpoints that only instances of the Armory plugin called.
func notImplemented(w http.ResponseWriter, _ *http.Request) {
	respond.ErrorMessage(w, http.StatusNotImplemented,
		"this endpoint was internal to the Armory Scale Agent and is not implemented; Fairlead routes operations and assigns accounts automatically")
}
