package migration

import (
	"bytes"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/migrate/definitions"
	"github.com/fairlead/fairlead/bridge/internal/migrate/handover"
)

// planAgentAccount plans an account that a Fairlead agent has in its configuration. The plugin switch moves such an
// account, so a plan compares it until then.
func (f PlanInput) planAgentAccount(s Step, agentName string) Step {
	s.Status = NoChange
	s.TargetState = "defined in the configuration of agent " + agentName
	if f.Scope.FromClouddriver || f.Scope.ArmoryPluginOff || f.IsPluginActive {
		return s
	}
	if status := s.armoryAccount.Status; definitions.IsInactive(status) || definitions.IsDeleting(status) {
		return s
	}

	s.intent = intentCompareOnly
	for _, agent := range f.Agents {
		if slices.Contains(agent.Accounts, s.Name) {
			s.candidates = append(s.candidates, handover.Candidate{Agent: agent})
		}
	}
	return s
}

// keepsArmoryKubeconfig reports whether a step's definition has the kubeconfig that Armory has for the account.
func (f PlanInput) keepsArmoryKubeconfig(s Step) bool {
	if s.armoryAccount.Name == "" {
		return true // No agent has registered the account, so the agent configuration is its only definition.
	}
	stored, _, err := definitions.Parse(s.armoryAccount, "", f.AllowedServers)
	return err == nil && bytes.Equal(stored.Kubeconfig, s.definition.Kubeconfig)
}

func parseWithoutKubeconfig(account store.ArmoryAccount) (dynamic.Definition, error) {
	d, _, err := definitions.Parse(account, store.KubeconfigPlaceholder(account.Name), nil)
	return d, err
}
