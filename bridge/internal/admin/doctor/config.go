package doctor

import (
	"context"
	"path/filepath"

	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/shell"
)

func configChecks() []check {
	return []check{
		{"configuration-file", "the bridge configuration file exists and is valid", func(env *checkInput) string {
			if env.Config == nil || env.Config.File == "" {
				return "no configuration file is specified, so the bridge is configured by environment variables"
			}
			return ""
		}, func(_ context.Context, env *checkInput) []Finding {
			if env.ConfigReloadFailed {
				return []Finding{{Level: Fault, Code: reasoncode.InvalidConfiguration,
					Text:    env.Config.File + " is invalid, so the bridge is using its previous settings and would fail to restart",
					Fix:     "find the error with this command or in the bridge's log, and apply a corrected file",
					Command: "fairlead config check --bridge-config " + shell.Quote(filepath.Base(env.Config.File))}}
			}
			if !env.Config.Absent() {
				return nil
			}
			return noteFinding(reasoncode.Missing,
				env.Config.File+" does not exist, so the bridge uses only environment variables and has no policies",
				"apply the files from \"fairlead install\", which include the ConfigMap fairlead-bridge-config "+
					"(policies load within two minutes, and other settings at the next restart)")
		}},
	}
}
