package armory

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/fairlead/fairlead/bridge/internal/accounts"
	"github.com/fairlead/fairlead/bridge/internal/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/api/respond"
	"github.com/fairlead/fairlead/bridge/internal/store"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// shownAccount is an account of GET /armory/accounts.
type shownAccount struct {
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

// all lists dynamic accounts and those of agents' files, by name.
func (a *API) all() []shownAccount {
	known, _, _ := a.Accounts.List()
	served := map[string]accounts.Account{}
	for _, a := range known {
		served[a.Declared.GetName()] = a
	}
	var list []shownAccount
	rows, _ := a.Given.List()
	for _, row := range rows {
		shown := shownAccount{
			Name:              row.Name,
			Type:              "kubernetes",
			Source:            "clouddriver",
			Status:            row.State,
			Config:            json.RawMessage(row.Definition),
			ZoneID:            zoneOf(row),
			LastAssignmentMsg: row.Reason,
		}
		shown.Agents = serving(served[row.Name])
		delete(served, row.Name)
		list = append(list, shown)
	}
	for name, a := range served {
		config, err := protojson.Marshal(a.Declared)
		if err != nil {
			config = []byte("{}")
		}
		list = append(list, shownAccount{
			Name:              name,
			Type:              "kubernetes",
			Source:            "static-agent-config",
			Status:            staticStatus(a),
			Config:            config,
			Agents:            serving(a),
			LastAssignmentMsg: a.Facts.GetProblem(),
		})
	}
	slices.SortFunc(list, func(a, b shownAccount) int { return strings.Compare(a.Name, b.Name) })
	return list
}

// zoneOf is the zone that an account was asked to be in, or is in.
func zoneOf(row store.DynamicAccount) string {
	if zone, is := strings.CutPrefix(row.Placement, "zone "); is && row.Zone == "" {
		return zone
	}
	return row.Zone
}

func serving(a accounts.Account) []servingAgent {
	if a.Declared == nil || !a.Connected() {
		return []servingAgent{}
	}
	return []servingAgent{{AgentID: a.Agent, Caching: true}}
}

func staticStatus(a accounts.Account) string {
	if a.Connected() {
		return string(dynamic.Active)
	}
	return string(dynamic.Orphaned)
}

// listAccounts answers GET /armory/accounts?page=1&limit=100; pages begin with 1.
func (a *API) listAccounts(w http.ResponseWriter, r *http.Request) {
	page, err := respond.Number(r, "page", 1, 1_000_000)
	limit, err2 := respond.Number(r, "limit", 100, 10_000)
	if err = errors.Join(err, err2); err != nil || page < 1 || limit < 1 {
		respond.Reason(w, http.StatusBadRequest, "page and limit must be positive integers")
		return
	}
	if err := a.Dynamic.Complete(); err != nil {
		respond.Error(w, err)
		return
	}
	all := a.all()
	from := min((page-1)*limit, len(all))
	respond.JSON(w, map[string]any{"items": append([]shownAccount{}, all[from:min(from+limit, len(all))]...), "page": page,
		"limit": limit, "total": len(all)})
}

func (a *API) getAccount(w http.ResponseWriter, r *http.Request) {
	name := r.PathValue("name")
	for _, a := range a.all() {
		if a.Name == name {
			respond.JSON(w, a)
			return
		}
	}
	if err := a.Dynamic.Complete(); err != nil {
		respond.Error(w, err)
		return
	}
	respond.Reason(w, http.StatusNotFound, fmt.Sprintf("account %q not found", name))
}

// getServed answers GET /agents/kubernetes/accounts/{name}, which scripts poll for the state; {} if there is none.
func (a *API) getServed(w http.ResponseWriter, r *http.Request) {
	name := r.PathValue("name")
	known, there := a.Accounts.Get(name)
	row, given := a.Given.Get(name)
	if err := a.Dynamic.Complete(); !there && !given && err != nil {
		respond.Error(w, err)
		return
	}
	if !there && !given {
		respond.JSON(w, struct{}{})
		return
	}
	shown := map[string]any{"name": name, "dynamic": given, "connections": len(known.Sessions) +
		len(known.OtherBridges),
		"kubeVersion": known.Facts.GetServerVersion(), "permissions": permissions(known.Declared),
		"certFingerprint": "", "kubeHost": ""}
	for _, c := range known.Declared.GetCluster() {
		if authority, is := strings.CutPrefix(c, "ca:"); is {
			shown["certFingerprint"] = authority
		} else if host, is := strings.CutPrefix(c, "host:"); is {
			shown["kubeHost"] = host
		}
	}
	if given {
		shown["status"], shown["zoneId"], shown["errorMessage"], shown["retryCount"] = row.State, zoneOf(row),
			row.Reason, row.Failures
		shown["definition"], shown["definitionAsString"], shown["lastUpdated"] = json.RawMessage(row.Definition),
			row.Definition, row.StateChangedAt
		shown["permissions"] = restrictions(row.Definition)
	} else {
		shown["status"], shown["errorMessage"] = staticStatus(known), known.Facts.GetProblem()
	}
	respond.JSON(w, shown)
}

func permissions(d *linkv1.Account) map[string][]string {
	shown := map[string][]string{}
	for authorization, roles := range d.GetPermissions() {
		shown[authorization] = roles.GetRoles()
	}
	return shown
}

// restrictions are the permissions of a definition: an account that was never served has them as well.
func restrictions(definition string) json.RawMessage {
	var said struct{ Permissions json.RawMessage }
	if json.Unmarshal([]byte(definition), &said) != nil || len(said.Permissions) == 0 {
		return json.RawMessage("{}")
	}
	return said.Permissions
}

func (a *API) listNamespaces(w http.ResponseWriter, r *http.Request) {
	known, _ := a.Accounts.Get(r.PathValue("name"))
	respond.JSON(w, append([]string{}, known.Facts.GetNamespaces()...))
}
