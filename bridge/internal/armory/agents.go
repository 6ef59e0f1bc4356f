package armory

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/api/admin"
	"github.com/fairlead/fairlead/bridge/internal/api/respond"
)

// shownAgent is an agent of GET /armory/agents.
type shownAgent struct {
	AgentID        string    `json:"agentId"`
	Type           string    `json:"type"`
	ClouddriverID  string    `json:"clouddriverId"`
	LastConnection time.Time `json:"lastConnection"`
	Caching        bool      `json:"caching"`
	ZoneID         string    `json:"zoneId"`
	Version        string    `json:"version"`
	Accounts       []string  `json:"accounts"`
}

func (a *API) agents() []shownAgent {
	known, _, _ := a.Accounts.List()
	list := []shownAgent{}
	for _, g := range a.Given.Agents() {
		shown := shownAgent{
			AgentID:        g.Agent,
			Type:           "kubernetes",
			ClouddriverID:  g.Bridge,
			LastConnection: time.UnixMilli(g.Since).UTC(),
			ZoneID:         g.Zone,
			Version:        g.Version,
			Accounts:       []string{},
		}
		for _, a := range known {
			if a.Agent == g.Agent &&
				(slices.Contains(a.Sessions, g.Session) || slices.Contains(a.OtherBridges, g.Bridge)) {
				shown.Accounts = append(shown.Accounts, a.Declared.GetName())
			}
		}
		shown.Caching = len(shown.Accounts) > 0
		list = append(list, shown)
	}
	return list
}

func (a *API) listAgents(w http.ResponseWriter, _ *http.Request) {
	respond.JSON(w, a.agents())
}

func (a *API) getAgent(w http.ResponseWriter, r *http.Request) {
	for _, g := range a.agents() {
		if g.AgentID == r.PathValue("agent") {
			respond.JSON(w, g)
			return
		}
	}
	respond.Reason(w, http.StatusNotFound, fmt.Sprintf("agent %q is not connected to any bridge", r.PathValue("agent")))
}

// shownBridge is a bridge, where the Armory Scale Agent had a Clouddriver.
type shownBridge struct {
	ID          string    `json:"id"`
	BaseURL     string    `json:"baseUrl"`
	Ready       bool      `json:"ready"`
	LastUpdated time.Time `json:"lastUpdated"`
}

func (a *API) bridges(ctx context.Context) ([]shownBridge, error) {
	bridges, err := a.Database.Bridges(ctx)
	list := []shownBridge{}
	for _, b := range bridges {
		age := time.Duration(b.Age) * time.Millisecond
		list = append(list, shownBridge{
			ID:          b.Name,
			Ready:       b.IsAlive(),
			LastUpdated: time.Now().Add(-age).UTC(),
		})
	}
	return list, err
}

func (a *API) listBridges(w http.ResponseWriter, r *http.Request) {
	list, err := a.bridges(r.Context())
	if err != nil {
		respond.Error(w, respond.Unavailable(err))
		return
	}
	respond.JSON(w, list)
}

func (a *API) getBridge(w http.ResponseWriter, r *http.Request) {
	list, err := a.bridges(r.Context())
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
	respond.Reason(w, http.StatusNotFound, fmt.Sprintf("bridge %q is not running", r.PathValue("id")))
}

// disconnect answers POST /armory/agent/{agent}/disconnect. The body, which the Armory Scale Agent's instances told
// each other more by, is not needed.
func (a *API) disconnect(w http.ResponseWriter, r *http.Request) {
	c := &admin.Change{
		Action: "agent.disconnect",
		Target: r.PathValue("agent"),
		May:    admin.CallerOf(r.Context()).IsOperator(),
		Right:  admin.OperatorOnly,
	}
	if err := a.Audit.Allow(r.Context(), c); err != nil {
		respond.Error(w, err)
		return
	}
	_, err := a.Disconnect(r.Context(), r.PathValue("agent"))
	a.Audit.Note(r.Context(), c, err)
	if err != nil {
		respond.Error(w, err)
		return
	}
	w.WriteHeader(http.StatusOK)
}
