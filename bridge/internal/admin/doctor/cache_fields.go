package doctor

import (
	"context"

	"github.com/fairlead/fairlead/internal/cachefields"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// cacheFieldChecks returns the check that suggests reduced rows, unless a cluster's owner has chosen full rows.
func cacheFieldChecks() []check {
	return []check{{
		name:           "cache-fields",
		successMessage: "connected agents send only the fields that Spinnaker and Fairlead read",
		skipReason: func(env *checkInput) string {
			if reason := accountsSkipReason(env); reason != "" || len(env.Accounts.ByCacheFields) > 0 {
				return reason
			}
			return "no connected agent has reported its cluster"
		},
		run: func(_ context.Context, env *checkInput) (findings []Finding) {
			if names := env.Accounts.ByCacheFields[""]; len(names) > 0 {
				findings = noteFinding(reasoncode.Missing,
					"accounts that cache whole manifests, including env values and arguments: "+summarizeNames(names),
					"upgrade their agents if necessary, and set kubernetes.cacheFields to reduced in the agent "+
						"configuration, or to full if another plugin reads cached manifests")
			}
			if names := env.Accounts.ByCacheFields[cachefields.Full]; len(names) > 0 {
				findings = append(findings, Finding{Level: OK,
					Text: "accounts that cache whole manifests on request: " + summarizeNames(names)})
			}
			return findings
		},
	}}
}
