package doctor

import (
	"cmp"
	"context"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/profile"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/fiat"
	"github.com/fairlead/fairlead/internal/reasoncode"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

// usesFiat reports whether Clouddriver uses Fiat, according to its plugin or else its profiles.
func usesFiat(env *checkInput) (enabled, known bool) {
	if env.Plugin != nil && env.Plugin.SelfCheck != nil && env.Plugin.SelfCheck.FiatEnabled != nil {
		return env.Plugin.SelfCheck.GetFiatEnabled(), true
	}
	setting := env.mergedProfile().get("services.fiat.enabled")
	return profile.IsTrue(setting), profile.IsTrue(setting) || profile.IsFalse(setting)
}

// fiatSkipReason returns why the Fiat check is skipped, or "" if the check should run. The provided manifests set
// fiat.url even if Fiat is not deployed.
func fiatSkipReason(env *checkInput) string {
	switch enabled, known := usesFiat(env); {
	case env.Config == nil:
		return requiresBridgeOrConfig
	case known && !enabled:
		return "Clouddriver does not use Fiat"
	case !known && env.Config.Fiat.URL == "":
		return "fiat.url is not set on the bridge, and neither a plugin nor a profile shows whether Clouddriver uses " +
			"Fiat (pass --config with --profile spinnaker.yml)"
	}
	return ""
}

// checkFiat warns if neither the bridge nor its plugin can trigger role syncs in Fiat.
func checkFiat(ctx context.Context, env *checkInput) []Finding {
	const effect = "users are denied access to a new account for up to 10 minutes"
	if env.Config.Fiat.URL == "" {
		return warningFinding(reasoncode.InvalidConfiguration,
			"Clouddriver uses Fiat, but the bridge does not notify Fiat of new accounts, so "+effect,
			"set the bridge's fiat.url (FAIRLEAD_FIAT_URL) to "+
				cmp.Or(env.mergedProfile().get("services.fiat.baseUrl"), "http://spin-fiat:7003"))
	}
	var plugin *clouddriverv1.SelfCheck
	if env.Plugin != nil {
		plugin = env.Plugin.SelfCheck
	}
	hasPluginResult := plugin != nil && plugin.FiatError != nil
	if hasPluginResult && plugin.GetFiatError() == "" { // The plugin sends the syncs that the bridge cannot.
		return nil
	}
	err := fiat.Probe(ctx, env.Config.Fiat.URL)
	if err == nil {
		return nil
	}
	fix := "check that Fiat is running, and that the bridge's fiat.url (FAIRLEAD_FIAT_URL) equals Clouddriver's " +
		"services.fiat.baseUrl"
	switch isTLS := strings.HasPrefix(env.Config.Fiat.URL, "https:"); {
	case hasPluginResult:
		fix = "check that Fiat is running, and that Clouddriver can reach it at services.fiat.baseUrl"
	case isTLS:
		return []Finding{{Level: Skipped, Text: "no plugin has reported to this bridge whether it can reach Fiat, " +
			"and only Clouddriver has the certificates for mutual TLS: " + err.Error()}}
	}
	return warningFinding(reasoncode.Unreachable, "Fiat is unavailable at fiat.url, so "+effect+": "+err.Error(), fix)
}
