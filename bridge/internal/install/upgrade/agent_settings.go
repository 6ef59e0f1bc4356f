package upgrade

import (
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/admin/doctor"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/english"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/proto/link"
)

const (
	// capabilityOf060 identifies the agents that honor dynamicAccountsEnabled and kubernetes.dynamicAccountsOnly.
	capabilityOf060 = link.HandoverChecks
	maxListedAgents = 10
)

// checkAgentSettings names the agents that can lose accounts in an upgrade. Those agents do not report their settings,
// so the result is unknown for each of them.
func checkAgentSettings(agents []store.RunningProcess) []doctor.Finding {
	var names []string
	for _, a := range agents {
		if link.Capability(a.Capability) < capabilityOf060 {
			names = append(names, a.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}

	return []doctor.Finding{{
		Check: "agents", Level: doctor.Warning, Code: reasoncode.Unknown,
		Text: "after its upgrade, an agent drops its dynamic accounts if it has dynamicAccountsEnabled: false, " +
			"and its declared accounts if it has kubernetes.dynamicAccountsOnly: true. " +
			"These agents ignore both settings, and do not report them: " +
			english.List(slices.Compact(names), maxListedAgents),
		Fix: "before you upgrade an agent that must keep those accounts, remove the setting from its configuration",
	}}
}
