package armory

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/admin/api/respond"
)

// agentResponse is an item in the response to GET /armory/agents.
type agentResponse struct {
	AgentID        string    `json:"agentId"`
	Type           string    `json:"type"`
	ClouddriverID  string    `json:"clouddriverId"`
	LastConnection time.Time `json:"lastConnection"`
	Caching        bool      `json:"caching"`
	ZoneID         string    `json:"zoneId"`
	Version        string    `json:"version"`
	Accounts       []string  `json:"accounts"`
}

func (a *API) agentResponses(ctx context.Context) []agentResponse {
	registered, _, _ := a.Accounts.List()
	byAgent := map[string][]int{}
	for i, account := range registered {
		byAgent[account.DeclaringAgent] = append(byAgent[account.DeclaringAgent], i)
	}

	list := []agentResponse{}
	for _, agent := range a.DynamicAccounts.Agents() {
		resp := agentResponse{
			AgentID:        agent.Name,
			Type:           "kubernetes",
			ClouddriverID:  agent.BridgeName,
			LastConnection: time.UnixMilli(agent.ConnectedAt).UTC(),
			ZoneID:         agent.Zone,
			Version:        agent.Version,
			Accounts:       []string{},
		}
		for _, i := range byAgent[agent.Name] {
			a := &registered[i]
			isLocal := slices.Contains(a.LocalSessionIDs, agent.SessionID)
			if isLocal || slices.Contains(a.OtherBridges, agent.BridgeName) {
				resp.Accounts = append(resp.Accounts, a.Declaration.GetName())
			}
		}
		if accounts, isVisible := admin.VisibilityFromContext(ctx).FilterAgent(resp.Accounts); isVisible {
			resp.Accounts, resp.Caching = accounts, len(accounts) > 0
			list = append(list, resp)
		}
	}
	return list
}

func (a *API) listAgents(w http.ResponseWriter, r *http.Request) {
	respond.JSON(w, a.agentResponses(r.Context()))
}

func (a *API) getAgent(w http.ResponseWriter, r *http.Request) {
	for _, agent := range a.agentResponses(r.Context()) {
		if agent.AgentID == r.PathValue("agent") {
			respond.JSON(w, agent)
			return
		}
	}
	respond.ErrorMessage(w, http.StatusNotFound, fmt.Sprintf("agent %q is not connected to any bridge",
		r.PathValue("agent")))
}

// bridgeResponse describes a bridge in the format that the Armory Scale Agent used for a Clouddriver instance.
type bridgeResponse struct {
	ID          string    `json:"id"`
	BaseURL     string    `json:"baseUrl"`
	Ready       bool      `json:"ready"`
	LastUpdated time.Time `json:"lastUpdated"`
}

func (a *API) bridgeResponses(ctx context.Context) ([]bridgeResponse, error) {
	bridges, err := a.Database.Bridges(ctx)
	list := []bridgeResponse{}
	for _, b := range bridges {
		age := time.Duration(b.HeartbeatAgeMillis) * time.Millisecond
		list = append(list, bridgeResponse{
			ID:          b.Name,
			Ready:       b.IsAlive(),
			LastUpdated: time.Now().Add(-age).UTC(),
		})
	}
	return list, err
}

func (a *API) listBridges(w http.ResponseWriter, r *http.Request) {
	list, err := a.bridgeResponses(r.Context())
	if err != nil {
		respond.Error(w, respond.Unavailable(err))
		return
	}
	respond.JSON(w, list)
}

func (a *API) getBridge(w http.ResponseWriter, r *http.Request) {
	list, err := a.bridgeResponses(r.Context())
	if err != nil {
		respond.Error(w, respond.Unavailable(err))
		return
	}
	for _, b := range list {
		if b.ID == r.PathValue("id") {
			respond.JSON(w, b)
			return
		}
	}
	respond.ErrorMessage(w, http.StatusNotFound, fmt.Sprintf("bridge %q is not running", r.PathValue("id")))
}

// disconnectAgent handles POST /armory/agent/{agent}/disconnect. It ignores the request body, which was used only for
// calls between instances of the Armory plugin.
func (a *API) disconnectAgent(w http.ResponseWriter, r *http.Request) {
	c := &admin.AccessDecision{
		Action:             "agent.disconnect",
		Target:             r.PathValue("agent"),
		Allowed:            admin.CallerFromContext(r.Context()).IsOperator(),
		RequiredPermission: admin.OperatorRequiredMessage,
	}
	if err := a.Audit.Authorize(r.Context(), c); err != nil {
		respond.Error(w, err)
		return
	}
	_, err := a.CloseAgentSessions(r.Context(), r.PathValue("agent"))
	a.Audit.Record(r.Context(), c, err)
	if err != nil {
		respond.Error(w, err)
		return
	}
	w.WriteHeader(http.StatusOK)
}
