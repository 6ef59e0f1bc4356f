// Package armory is all that Fairlead knows of the product that it replaces, the Armory Scale Agent: its REST API,
// which scripts call, its settings and its account definitions. Package migration moves its accounts in waves, and
// its SQL is in package store. The folder can be deleted once nobody runs the Armory Scale Agent.
package armory

import (
	"context"
	"net/http"

	"github.com/fairlead/fairlead/bridge/internal/accounts"
	"github.com/fairlead/fairlead/bridge/internal/accounts/scan"
	"github.com/fairlead/fairlead/bridge/internal/api/admin"
	"github.com/fairlead/fairlead/bridge/internal/api/dynamicapi"
	"github.com/fairlead/fairlead/bridge/internal/api/respond"
	"github.com/fairlead/fairlead/bridge/internal/store"
)

// Database is what is read of the database (store.Store).
type Database interface {
	Operations(ctx context.Context, f store.OperationFilter) ([]store.Operation, error)
	Bridges(ctx context.Context) ([]store.Bridge, error)
	// Pool is how the database is used.
	PoolStats() map[string]any
}

// Accounts are the accounts that agents have declared (accounts.Registry).
type Accounts interface {
	Get(name string) (accounts.Account, bool)
	List() (all []accounts.Account, revision string, complete bool)
}

// Given are the accounts that are given to agents at run time, and who may have them (dynamic.Service).
type DynamicAccounts interface {
	Get(name string) (store.DynamicAccount, bool)
	List() (rows []store.DynamicAccount, complete bool)
	Agents() []store.Agent
}

// API serves the REST API, and its part of the AdminService.
type API struct {
	Database        Database
	Accounts        Accounts
	DynamicAccounts DynamicAccounts
	// Dynamic does what is asked for.
	Dynamic *dynamicapi.Dynamic
	// Original is an account that Clouddriver itself has, with its credentials; nil: there is none.
	GetClouddriverAccount func(ctx context.Context, name string) (*scan.Account, error)
	// Follows is the origin of an account that is copied from one that Clouddriver has stored.
	OriginOf func(ctx context.Context, name string) (origin string, err error)
	// Disconnect ends the sessions of an agent.
	Disconnect func(ctx context.Context, agent string) (sessions uint32, err error)
	Audit      *admin.Audit
}

// Routes are the public REST API of the Armory Scale Agent, which scripts found on Clouddriver's port 7002. Codes
// and bodies are the documented ones; docs/api.md says what was decided where documents contradict each
// other.
func (a *API) Routes() []admin.Route {
	return []admin.Route{
		admin.Reads("GET /armory/accounts", a.listAccounts),
		admin.Reads("GET /armory/accounts/{name}", a.getAccount),
		admin.Writes("POST /armory/accounts", a.copyAccounts),
		admin.Writes("PATCH /armory/accounts", a.patchAccounts),
		admin.Writes("DELETE /armory/accounts", a.deleteAccounts),
		admin.Writes("DELETE /armory/accounts/{name}", a.deleteAccount),
		admin.Writes("POST /armory/accounts/dynamic", a.postAccounts),
		admin.Writes("PUT /armory/accounts/dynamic", a.putAccount),
		admin.Writes("PATCH /armory/accounts/dynamic", a.patchAccounts),
		admin.Reads("GET /agents/kubernetes/accounts/{name}", a.getAccountStatus),
		admin.Reads("GET /agents/kubernetes/accounts/{name}/namespaces", a.listNamespaces),
		admin.Reads("GET /armory/agents", a.listAgents),
		admin.Reads("GET /armory/agents/{agent}", a.getAgent),
		admin.Reads("GET /armory/clouddrivers", a.listBridges),
		admin.Reads("GET /armory/clouddrivers/{id}", a.getBridge),
		admin.Reads("GET /armory/clouddrivers/sql/pool/settings",
			func(w http.ResponseWriter, _ *http.Request) {
				respond.JSON(w, []map[string]any{a.Database.PoolStats()})
			}),
		admin.Writes("POST /armory/agent/{agent}/disconnect", a.disconnect),
		admin.Reads("GET /armory/agent/operations", a.listOperations),
		admin.Reads("GET /armory/agent/operations/{id}", a.getOperation),
		admin.Writes("POST /armory/agent/operations", notImplemented),
		admin.Writes("POST /armory/agent/operationresults", notImplemented),
		admin.Writes("POST /armory/agent/operations/database", notImplemented),
		admin.Writes("POST /armory/agent/assignments", notImplemented),
	}
}

// notServed answers what the Armory Scale Agent's instances called among themselves.
func notImplemented(w http.ResponseWriter, _ *http.Request) {
	respond.Reason(w, http.StatusNotImplemented,
		"this endpoint was internal to the Armory Scale Agent and is not implemented; Fairlead routes operations and assigns accounts automatically")
}
