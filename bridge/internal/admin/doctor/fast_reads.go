package doctor

import (
	"context"

	"github.com/fairlead/fairlead/internal/reasoncode"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

// fastReadChecks returns the check that shows which code reads cached views.
func fastReadChecks() []check {
	const fallback = "Clouddriver reads cached views with its own, slower code: "
	const logFix = `search Clouddriver's log for "fast read failed"`
	return []check{{
		name:           "fast-reads",
		successMessage: "Clouddriver reads cached views with the plugin's fast reads",
		skipReason: func(env *checkInput) string {
			switch {
			case env.Plugin == nil:
				return requiresBridge
			case env.Plugin.hasFailedReads():
				return "Clouddriver does not read the bridge's cache rows (see database-shared)"
			case env.Plugin.SelfCheck.GetReadPath() == clouddriverv1.ReadPath_READ_PATH_DISABLED:
				return fallback + "the plugin's setting fastReads is false"
			case env.Plugin.SelfCheck.GetReadPath() == clouddriverv1.ReadPath_READ_PATH_UNSPECIFIED:
				return "no plugin has reported fast reads, which need the SQL cache and a current plugin"
			}
			return ""
		},
		run: func(_ context.Context, env *checkInput) []Finding {
			var fix string
			switch env.Plugin.SelfCheck.GetReadPath() {
			case clouddriverv1.ReadPath_READ_PATH_FAST:
				return nil
			case clouddriverv1.ReadPath_READ_PATH_UNSUPPORTED:
				fix = unsupportedReleaseFix
			case clouddriverv1.ReadPath_READ_PATH_UNAVAILABLE:
				fix = "check that Clouddriver can reach the bridge's database, that its user has SELECT on " +
					"fairlead_cache_revision and fairlead_fence, and that neither table is locked"
			case clouddriverv1.ReadPath_READ_PATH_FAILING:
				return warningFinding(reasoncode.Degraded,
					"reads of cached views are slow or failing: "+env.Plugin.SelfCheck.GetReadPathError(), logFix)
			default:
				fix = logFix
			}
			return warningFinding(reasoncode.Degraded, fallback+env.Plugin.SelfCheck.GetReadPathError(), fix)
		},
	}}
}
