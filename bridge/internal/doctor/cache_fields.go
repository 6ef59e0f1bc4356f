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
			switch {
			case env.AccountsError != "":
				return "the accounts cannot be listed"
			case env.AccountsByCacheFields == nil:
				return requiresBridge
			case len(env.AccountsByCacheFields) == 0:
				return "no connected agent has reported its cluster"
			}
			return ""
		},
		run: func(_ context.Context, env *checkInput) (findings []Finding) {
			if names := env.AccountsByCacheFields[""]; len(names) > 0 {
				findings = warningFinding(reasoncode.Missing,
					"accounts that cache whole manifests, including env values and arguments: "+summarizeNames(names),
					"upgrade their agents if necessary, and set kubernetes.cacheFields to reduced in the agent "+
						"configuration; if another plugin reads cached manifests, set it to full")
			}
			if names := env.AccountsByCacheFields[cachefields.Full]; len(names) > 0 {
				findings = append(findings, Finding{Level: OK,
					Text: "accounts that cache whole manifests on request: " + summarizeNames(names)})
			}
			return findings
		},
	}}
}
