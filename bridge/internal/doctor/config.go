package doctor

import (
	"context"
	"fmt"

	"github.com/fairlead/fairlead/internal/reasoncode"
)

func configChecks() []check {
	return []check{
		{"configuration-file", "the bridge configuration file exists and is valid", func(env *checkInput) string {
			if env.Config == nil || env.Config.File == "" {
				return "no configuration file is specified; the bridge is configured by environment variables"
			}
			return ""
		}, func(_ context.Context, env *checkInput) []Finding {
			if env.ConfigReloadFailed {
				return errorFinding(reasoncode.InvalidConfiguration,
					env.Config.File+" is invalid; the bridge is using its previous settings and would fail to restart",
					fmt.Sprintf("run \"fairlead config check --bridge-config %s\" and correct the file", env.Config.File))
			}
			if !env.Config.Absent() {
				return nil
			}
			return noteFinding(reasoncode.Missing,
				env.Config.File+" does not exist, so the bridge uses only environment variables and has no policies",
				"apply the files from \"fairlead install\", which include the ConfigMap fairlead-bridge-config; the bridge "+
					"loads policies within two minutes and other settings at its next restart")
		}},
	}
}
