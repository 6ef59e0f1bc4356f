package doctor

import (
	"context"

	"github.com/fairlead/fairlead/internal/reasoncode"
)

const unsupportedReleaseFix = "upgrade Fairlead, or use a Spinnaker release that docs/reference/support-matrix.md lists"

// selfChecks returns the check that shows the result of the plugin's own startup checks.
func selfChecks() []check {
	return []check{{
		name:           "plugin-self-check",
		successMessage: "Clouddriver passes the commands of agent accounts to the plugin",
		skipReason: func(env *checkInput) string {
			if env.Plugin == nil {
				return requiresBridge
			}
			if c := env.Plugin.SelfCheck; !c.GetCommandsVerified() && c.GetError() == "" && len(c.GetWarnings()) == 0 {
				return "no plugin has reported a result, because Clouddriver is starting or stopped, or its plugin is outdated"
			}
			return ""
		},
		run: func(_ context.Context, env *checkInput) (findings []Finding) {
			if text := env.Plugin.SelfCheck.GetError(); text != "" {
				findings = errorFinding(reasoncode.Failed, text, unsupportedReleaseFix)
			}
			for _, text := range env.Plugin.SelfCheck.GetWarnings() {
				findings = append(findings, warningFinding(reasoncode.Degraded, text, unsupportedReleaseFix)...)
			}
			return findings
		},
	}}
}
