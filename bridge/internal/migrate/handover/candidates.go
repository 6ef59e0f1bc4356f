package handover

import (
	"cmp"
	"context"
	"encoding/json"
	"hash/crc32"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/rejected"
	"github.com/fairlead/fairlead/bridge/internal/core/session/directory"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/clusterid"
	"github.com/fairlead/fairlead/internal/glob"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// WaitingAgents returns, by account, the agents that declare a built-in account and wait for its handover. A team's
// agent counts only after an operator has allowed the replacement, so that no team can put itself into a plan.
func (s *Service) WaitingAgents() map[string][]Candidate {
	return s.findWaitingAgents(s.opts.Rejections())
}

func (s *Service) findWaitingAgents(rejections []rejected.Account) map[string][]Candidate {
	byAgent := map[string][]rejected.Account{}
	for _, r := range rejections {
		if r.LoadFailure == "" && s.opts.Registry.AwaitsHandover(r.Name) {
			byAgent[r.Agent] = append(byAgent[r.Agent], r)
		}
	}
	if len(byAgent) == 0 {
		return nil
	}

	waiting := map[string][]Candidate{}
	agents := s.opts.Directory.AgentsNamed(func(name string) bool { return byAgent[name] != nil })
	isConnected := map[string]bool{}
	for _, agent := range agents {
		isConnected[agent.InstanceID] = true
	}
	for _, agent := range agents {
		for _, r := range byAgent[agent.Name] {
			// One template can give all agents the same name and token. After a restart, only the name
			// is left to match.
			isOtherProcess := r.Instance != agent.InstanceID && isConnected[r.Instance]
			if isOtherProcess || !isRejectedAgent(r, agent) {
				continue
			}
			if len(agent.IssuerPatterns) > 0 && !s.index.IsApproved(r.Name) {
				continue
			}
			candidate := Candidate{Agent: agent, Identity: r.Identity}
			if !r.IsWaiting {
				candidate.Rejection = r.Reason
			}
			waiting[r.Name] = append(waiting[r.Name], candidate)
		}
	}
	return waiting
}

// IsInAgentConfiguration reports whether the registry has the account from an agent's configuration.
func (s *Service) IsInAgentConfiguration(name string) bool {
	declared := s.opts.Registry.Declaration(name)
	return declared != nil && declared.GetDynamic() == 0
}

// isRejectedAgent reports whether a rejection is that of an agent whose token allows the account.
func isRejectedAgent(r rejected.Account, agent store.Agent) bool {
	if agent.Name != r.Agent || agent.BridgeName != r.Bridge {
		return false
	}
	if agent.Zone == "" && agent.Placement != directory.IdentityPlacementKey(r.Identity) {
		return false // Agents outside Kubernetes can share a host name.
	}
	return glob.MatchAny(agent.AccountPatterns, r.Name) && !slices.Contains(agent.Accounts, r.Name)
}

// compareAll compares agents that have the account in their configuration. All agents in the account's cluster must
// match, because any of them can serve the account afterward. The cluster binding keeps the others out.
func (p *comparer) compareAll(ctx context.Context, candidates []Candidate) *Comparison {
	var inCluster, elsewhere []*Comparison
	for _, candidate := range candidates {
		c, _ := p.compare(ctx, candidate)
		if c.has(SubjectCluster) {
			elsewhere = append(elsewhere, c)
		} else {
			inCluster = append(inCluster, c)
		}
	}
	if len(inCluster) == 0 {
		return mergeElsewhere(elsewhere)
	}

	result := merge(inCluster)
	for _, c := range elsewhere {
		result.warn("agent %s (%s) is in another cluster (%s) and stays rejected; delete it",
			c.Agent, c.match.Identities[0], clusterid.Format(c.match.Cluster))
	}
	return result
}

// mergeElsewhere merges the comparisons of agents in other clusters. An approval cannot choose among such clusters.
func mergeElsewhere(list []*Comparison) *Comparison {
	result := merge(list)
	for _, c := range list {
		if relateByIDs(result.match.Cluster, c.match.Cluster) == otherCluster {
			result.add(SubjectUnchecked, "agents in several clusters declare the account", "delete all but one")
		}
	}
	return result
}

func merge(list []*Comparison) *Comparison {
	result := list[0]
	for _, c := range list[1:] {
		for _, d := range c.Differences {
			result.add(d.Subject, d.Message, d.Fix)
		}
		result.Warnings = union(result.Warnings, c.Warnings)
		result.RBACValues = cmp.Or(result.RBACValues, c.RBACValues)
		result.match.Identities = union(result.match.Identities, c.match.Identities)
	}
	return result
}

// compareFirst compares the first agent that can load a dynamic account. Like an assignment, it sends the kubeconfig to
// the next placement only after the previous one has failed.
func (p *comparer) compareFirst(ctx context.Context, d dynamic.Definition, agents []store.Agent) *Comparison {
	definition, err := encodeWithLabels(d)
	if err != nil {
		return NotCompared("cannot encode the account's definition: "+err.Error(), "correct the definition")
	}
	assign := &linkv1.Assign{Account: d.Name, Revision: 1, Definition: definition, Kubeconfig: d.Kubeconfig}
	// The start depends on the name, which spreads the accounts over the placements.
	start := crc32.ChecksumIEEE([]byte(d.Name)) % uint32(len(agents))

	var failed *Comparison
	for _, agent := range slices.Concat(agents[start:], agents[:start]) {
		c, isLoaded := p.compare(ctx, Candidate{Agent: agent, Assign: assign})
		if isLoaded {
			return c
		}
		failed = cmp.Or(failed, c)
	}
	return failed
}

// encodeWithLabels returns an account's agent configuration with its labels. The agent's bridge needs the labels to
// decide whether the agent may receive the kubeconfig.
func encodeWithLabels(d dynamic.Definition) ([]byte, error) {
	if d.Labels == nil {
		return []byte(d.AgentConfigJSON), nil
	}
	settings := map[string]any{"labels": d.Labels}
	if err := json.Unmarshal([]byte(d.AgentConfigJSON), &settings); err != nil {
		return nil, err
	}
	return json.Marshal(settings)
}
