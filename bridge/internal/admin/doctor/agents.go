package doctor

import (
	"context"
	"fmt"

	"github.com/fairlead/fairlead/internal/reasoncode"
)

func agentChecks() []check {
	return []check{
		{"agents-current", "no agent is outdated", func(env *checkInput) string {
			if env.Agents == nil {
				return requiresBridge
			}
			return ""
		}, checkAgentVersions},
	}
}

func checkAgentVersions(_ context.Context, env *checkInput) (findings []Finding) {
	omitted := 0
	for _, a := range env.Agents {
		if a.OutdatedReason == "" {
			continue
		}
		if len(findings) == maxListedNames {
			omitted++
			continue
		}
		fix := "upgrade the agent to the bridge's version with helm upgrade or by changing the image tag"
		if a.Rejected {
			findings = append(findings,
				errorFinding(reasoncode.Unsupported,
					fmt.Sprintf("agent %s (version %s) is too old: %s", a.Name, a.Version, a.OutdatedReason),
					fix)...)
		} else {
			findings = append(findings,
				noteFinding(reasoncode.Outdated,
					fmt.Sprintf("agent %s (version %s) is outdated: %s", a.Name, a.Version,
						a.OutdatedReason), `run "fairlead agent upgrade --dry-run"`)...)
		}
	}
	if omitted > 0 {
		findings = append(findings, noteFinding(reasoncode.Outdated,
			fmt.Sprintf("%d more agents should be upgraded", omitted),
			"run \"fairlead agent list --outdated\" to list them")...)
	}
	return findings
}
