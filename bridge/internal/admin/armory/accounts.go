package armory

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/admin/api/respond"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// accountResponse is an item in the response to GET /armory/accounts.
type accountResponse struct {
	Name              string          `json:"name"`
	Type              string          `json:"type"`
	Source            string          `json:"source"`
	Status            string          `json:"status"`
	Config            json.RawMessage `json:"config"`
	ZoneID            string          `json:"zoneId"`
	Agents            []servingAgent  `json:"agents"`
	LastAssignmentMsg string          `json:"lastAssignmentMsg"`
}

type servingAgent struct {
	AgentID string `json:"agentId"`
	Caching bool   `json:"caching"`
}

// visibleAccounts returns the caller's dynamic accounts and the accounts in agent configurations, sorted by name.
func (a *API) visibleAccounts(ctx context.Context) []accountResponse {
	registered, _, _ := a.Accounts.List()
	served := map[string]accounts.Account{}
	for _, a := range registered {
		served[a.Declaration.GetName()] = a
	}
	var list []accountResponse
	rows, _ := a.DynamicAccounts.List()
	for _, row := range rows {
		resp := accountResponse{
			Name:              row.Name,
			Type:              "kubernetes",
			Source:            "clouddriver",
			Status:            row.State,
			Config:            json.RawMessage(row.Definition),
			ZoneID:            accountZone(row),
			LastAssignmentMsg: row.Reason,
		}
		resp.Agents = servingAgents(served[row.Name])
		delete(served, row.Name)
		list = append(list, resp)
	}
	for name, a := range served {
		config, err := protojson.Marshal(a.Declaration)
		if err != nil {
			config = []byte("{}")
		}
		list = append(list, accountResponse{
			Name:              name,
			Type:              "kubernetes",
			Source:            "static-agent-config",
			Status:            staticAccountStatus(a),
			Config:            config,
			Agents:            servingAgents(a),
			LastAssignmentMsg: a.Facts.GetProblem(),
		})
	}
	visibility := admin.VisibilityFromContext(ctx)
	list = slices.DeleteFunc(list, func(a accountResponse) bool { return visibility.Excludes(a.Name) })
	slices.SortFunc(list, func(a, b accountResponse) int { return strings.Compare(a.Name, b.Name) })
	return list
}

// accountZone returns the zone that was requested for an account. If no zone was requested, it returns the zone that
// the account was placed in.
func accountZone(row store.DynamicAccount) string {
	if zone, ok := strings.CutPrefix(row.Placement, "zone "); ok && row.Zone == "" {
		return zone
	}
	return row.Zone
}

func servingAgents(a accounts.Account) []servingAgent {
	if a.Declaration == nil || !a.IsConnected() {
		return []servingAgent{}
	}
	return []servingAgent{{AgentID: a.DeclaringAgent, Caching: true}}
}

func staticAccountStatus(a accounts.Account) string {
	if a.IsConnected() {
		return string(dynamic.Active)
	}
	return string(dynamic.Orphaned)
}

// listAccounts handles GET /armory/accounts?page=1&limit=100. Pages start at 1.
func (a *API) listAccounts(w http.ResponseWriter, r *http.Request) {
	page, err := respond.QueryInt(r, "page", 1, 1_000_000)
	limit, err2 := respond.QueryInt(r, "limit", 100, 10_000)
	if err = errors.Join(err, err2); err != nil || page < 1 || limit < 1 {
		respond.ErrorMessage(w, http.StatusBadRequest, "page and limit must be positive integers")
		return
	}
	if err := a.DynamicHandler.CheckLoaded(); err != nil {
		respond.Error(w, err)
		return
	}
	all := a.visibleAccounts(r.Context())
	from := min((page-1)*limit, len(all))
	respond.JSON(w, map[string]any{"items": append([]accountResponse{}, all[from:min(from+limit, len(all))]...), "page": page,
		"limit": limit, "total": len(all)})
}

func (a *API) getAccount(w http.ResponseWriter, r *http.Request) {
	name := r.PathValue("name")
	for _, a := range a.visibleAccounts(r.Context()) {
		if a.Name == name {
			respond.JSON(w, a)
			return
		}
	}
	if err := a.DynamicHandler.CheckLoaded(); err != nil {
		respond.Error(w, err)
		return
	}
	respond.ErrorMessage(w, http.StatusNotFound, fmt.Sprintf("account %q not found", name))
}

// getAccountStatus handles GET /agents/kubernetes/accounts/{name}, which scripts poll for the account's state. It
// responds with {} if the account does not exist.
func (a *API) getAccountStatus(w http.ResponseWriter, r *http.Request) {
	name := r.PathValue("name")
	registered, isRegistered := a.Accounts.Get(name)
	row, isDynamic := a.DynamicAccounts.Get(name)
	if admin.VisibilityFromContext(r.Context()).Excludes(name) {
		isRegistered, isDynamic = false, false
	}
	if err := a.DynamicHandler.CheckLoaded(); !isRegistered && !isDynamic && err != nil {
		respond.Error(w, err)
		return
	}
	if !isRegistered && !isDynamic {
		respond.JSON(w, struct{}{})
		return
	}
	resp := map[string]any{"name": name, "dynamic": isDynamic, "connections": len(registered.LocalSessionIDs) +
		len(registered.OtherBridges),
		"kubeVersion": registered.Facts.GetServerVersion(), "permissions": declaredPermissions(registered.Declaration),
		"certFingerprint": "", "kubeHost": ""}
	for _, c := range registered.Declaration.GetCluster() {
		if authority, ok := strings.CutPrefix(c, "ca:"); ok {
			resp["certFingerprint"] = authority
		} else if host, ok := strings.CutPrefix(c, "host:"); ok {
			resp["kubeHost"] = host
		}
	}
	if isDynamic {
		resp["status"], resp["zoneId"], resp["errorMessage"], resp["retryCount"] = row.State, accountZone(row),
			row.Reason, row.FailureCount
		resp["definition"], resp["definitionAsString"], resp["lastUpdated"] = json.RawMessage(row.Definition),
			row.Definition, row.StateChangedAt
		resp["permissions"] = definitionPermissions(row.Definition)
	} else {
		resp["status"], resp["errorMessage"] = staticAccountStatus(registered), registered.Facts.GetProblem()
	}
	respond.JSON(w, resp)
}

func declaredPermissions(d *linkv1.Account) map[string][]string {
	byAuthorization := map[string][]string{}
	for authorization, roles := range d.GetPermissions() {
		byAuthorization[authorization] = roles.GetRoles()
	}
	return byAuthorization
}

// definitionPermissions returns the permissions in a dynamic account's definition. Unlike declaredPermissions, it also
// works for an account that no agent has served yet.
func definitionPermissions(definition string) json.RawMessage {
	var fields struct{ Permissions json.RawMessage }
	if json.Unmarshal([]byte(definition), &fields) != nil || len(fields.Permissions) == 0 {
		return json.RawMessage("{}")
	}
	return fields.Permissions
}

func (a *API) listNamespaces(w http.ResponseWriter, r *http.Request) {
	var registered accounts.Account
	if name := r.PathValue("name"); admin.VisibilityFromContext(r.Context()).Includes(name) {
		registered, _ = a.Accounts.Get(name)
	}
	respond.JSON(w, append([]string{}, registered.Facts.GetNamespaces()...))
}
