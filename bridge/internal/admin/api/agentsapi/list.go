package agentsapi

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/core/session/agentversion"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// directoryTimeout is how long a request waits for the database before it returns the last known agents.
const directoryTimeout = 3 * time.Second

// listAgents returns the agents of all bridges sorted by name. The agents that this bridge rejected come first. The
// warning is set if the list may be out of date.
func (s *AgentsHandler) listAgents(ctx context.Context) (list []*adminv1.Agent, warning string) {
	refreshCtx, cancel := context.WithTimeout(ctx, directoryTimeout)
	defer cancel()
	if err := s.Directory.Refresh(refreshCtx); err != nil {
		s.Log.Debug("cannot read the database; using the last known agents of other bridges", "error", err)
		warning = `cannot read the database, so the list of agents on other bridges may be out of date; run "fairlead doctor" to find the cause`
	}
	advisor := agentversion.NewUpgradeAdvisor(s.Version)
	visibility := admin.VisibilityFromContext(ctx)
	if !visibility.IsLimited() { // A rejected agent has no accounts.
		list = s.rejectedAgents(advisor)
	}
	for _, a := range s.Directory.Agents() {
		// The columns have all fields of the list, and decoding each description would take most of the time.
		agent := &linkv1.Agent{Name: a.Name, Instance: a.InstanceID, Version: a.Version, Capability: a.Capability}
		msg := toProto(agent, advisor, a.BridgeName, time.UnixMilli(a.ConnectedAt))
		if accounts, isVisible := visibility.FilterAgent(a.Accounts); isVisible {
			msg.Accounts = accounts
			list = append(list, msg)
		}
	}
	slices.SortStableFunc(list, func(a, c *adminv1.Agent) int {
		if a.GetRefused() != c.GetRefused() {
			if a.GetRefused() {
				return -1
			}
			return 1
		}
		return cmp.Or(strings.Compare(a.GetAgent(), c.GetAgent()), strings.Compare(a.GetInstance(), c.GetInstance()))
	})
	return list, warning
}

// toProto converts an agent to its API message.
func toProto(agent *linkv1.Agent, advisor agentversion.UpgradeAdvisor, bridge string, since time.Time) *adminv1.Agent {
	advice := advisor.Advise(agent)
	return &adminv1.Agent{
		Agent:        agent.GetName(),
		Instance:     agent.GetInstance(),
		Version:      agent.GetVersion(),
		Capability:   agent.GetCapability(),
		Bridge:       bridge,
		Since:        timestamppb.New(since),
		Outdated:     advice.Reason,
		OutdatedCode: string(advice.Code),
	}
}

// rejectedAgents returns the agents that this bridge rejected as unsupported.
func (s *AgentsHandler) rejectedAgents(advisor agentversion.UpgradeAdvisor) (list []*adminv1.Agent) {
	for _, a := range s.Sessions.UnsupportedAgents.List() {
		msg := toProto(a.Agent, advisor, s.BridgeName, a.LastSeen)
		msg.Outdated, msg.Refused = a.Reason, true
		list = append(list, msg)
	}
	return list
}
