package doctor

import (
	"context"

	"github.com/fairlead/fairlead/bridge/internal/cacheprobe"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// cacheProbeChecks returns the check that shows whether Clouddriver finds the rows of the bridge's database.
func cacheProbeChecks() []check {
	return []check{{
		name:           "database-shared",
		successMessage: "Clouddriver finds the cache rows in the bridge's database",
		skipReason: inSQLMode(func(env *checkInput) string {
			if env.Plugin == nil {
				return requiresBridge
			}
			if env.Plugin.CacheProbe == cacheprobe.Unknown {
				return "no result yet; the check takes up to three minutes, and requires cached resources and a current plugin"
			}
			return ""
		}),
		run: func(_ context.Context, env *checkInput) []Finding {
			if env.Plugin.CacheProbe == cacheprobe.Mismatch {
				return errorFinding(reasoncode.Mismatch, env.Plugin.CacheProbeMismatch, cacheprobe.Fix)
			}
			return nil
		},
	}}
}
