package doctor

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/fairlead/fairlead/bridge/internal/accounts/accounthealth"
	"github.com/fairlead/fairlead/internal/english"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/shell"
	"github.com/fairlead/fairlead/internal/versions"
)

// pluginConnectTimeout is how long the plugin may be disconnected before the check reports an error. It allows
// Clouddriver to start or restart.
const pluginConnectTimeout = 3 * time.Minute

// pluginCallGap is the longest time between two calls of a plugin that still counts as connected.
const pluginCallGap = 10 * time.Second

// CALockoutAdvice is the first thing to check for a disconnected agent during a CA rotation.
const CALockoutAdvice = `a CA rotation is in progress, and an agent without the new pin cannot connect; ` +
	`give the agent the active pin from "fairlead ca show", or run "fairlead ca rollback"`

const freezeAdvice = `wait for the freeze to expire, or lift it with "fairlead unfreeze PATTERN"`

func fleetChecks() []check {
	pluginSkipReason := func(env *checkInput) string {
		if env.Plugin == nil {
			return requiresBridge
		}
		return ""
	}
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
			return warningFinding(reasoncode.Missing,
				env.Config.File+" does not exist, so the bridge uses only environment variables and has no policies",
				"apply the files from \"fairlead install\", which include the ConfigMap fairlead-bridge-config; the bridge "+
					"loads policies within two minutes and other settings at its next restart")
		}},
		{"plugin-loaded", "the plugin is connected", pluginSkipReason, func(_ context.Context,
			env *checkInput) []Finding {
			fix := "check that Clouddriver is running and that its startup log shows Fairlead.Bridge as loaded; spinnaker.extensibility.plugins.Fairlead.Bridge.enabled must be true, the jar must be in plugins-root-path, and the plugin and the bridge must use the same secretFile"
			if env.isPolling() {
				fix += "; plugins of 0.2.0 and earlier stay inactive if Clouddriver keeps its cache in Redis"
			}
			p := env.Plugin
			switch {
			case p.Connected:
				return nil
			case env.isArmoryActive():
				return warningFinding(reasoncode.ServedByArmory,
					"the Fairlead plugin is inactive while the Armory Scale Agent plugin is enabled",
					afterMigrationAdvice+"disable the Armory plugin")
			case p.IsRemote:
				return warningFinding(reasoncode.Disconnected,
					"no Clouddriver plugin is connected to this bridge; the plugin may be connected to another bridge",
					"check the other bridges; while Clouddriver is running, fairlead_bridge_plugin_calling is 1 on at least one of them")
			case p.LastCallAt.IsZero() && env.Now.Sub(p.ListeningSince) <= pluginConnectTimeout:
				return warningFinding(reasoncode.Disconnected,
					fmt.Sprintf("the Clouddriver plugin has not connected yet; the bridge started %s ago",
						env.Now.Sub(p.ListeningSince).Round(time.Second)), fix)
			case p.LastCallAt.IsZero():
				return errorFinding(reasoncode.Disconnected, fmt.Sprintf(
					"the Clouddriver plugin has not connected since the bridge started %s ago; the plugin is not loaded or cannot reach this bridge",
					env.Now.Sub(p.ListeningSince).Round(time.Second)), fix)
			case env.Now.Sub(p.LastCallAt) > pluginConnectTimeout:
				return errorFinding(reasoncode.Disconnected,
					fmt.Sprintf("the Clouddriver plugin has been disconnected for %s",
						env.Now.Sub(p.LastCallAt).Round(time.Second)), fix)
			case env.Now.Sub(p.LastCallAt) > pluginCallGap:
				return warningFinding(reasoncode.Disconnected,
					fmt.Sprintf("the Clouddriver plugin has been disconnected for %s; "+
						"Clouddriver may be restarting", env.Now.Sub(p.LastCallAt).Round(time.Second)), fix)
			}
			return nil
		}},
		{"plugin-version", "the plugin and bridge versions match", func(env *checkInput) string {
			if reason := pluginSkipReason(env); reason != "" {
				return reason
			}
			if env.Plugin.Version == "" || !isVersion(env.BridgeVersion) {
				return "the version of the plugin or the bridge is unknown"
			}
			return ""
		}, func(_ context.Context, env *checkInput) []Finding {
			plugin, err := version.ParseGeneric(env.Plugin.Version)
			bridge, bridgeErr := version.ParseGeneric(env.BridgeVersion)
			if err == nil && bridgeErr == nil && plugin.Major() == bridge.Major() && plugin.Minor() == bridge.Minor() {
				return comparePluginBuild(env.Plugin.Version, env.BridgeVersion)
			}
			return errorFinding(reasoncode.Mismatch,
				fmt.Sprintf("the plugin version %s does not match the bridge version %s", env.Plugin.Version, env.BridgeVersion),
				"install the plugin version that matches the bridge and restart Clouddriver; "+
					"the files from \"fairlead install\" use one version for both")
		}},
		{"agents-current", "no agent is outdated", func(env *checkInput) string {
			if env.Agents == nil {
				return requiresBridge
			}
			return ""
		}, checkAgentVersions},
		{"accounts-work", "all accounts are connected and healthy", func(env *checkInput) string {
			if env.AccountProblems == nil && env.AccountsError == "" {
				return requiresBridge
			}
			return ""
		}, func(_ context.Context, env *checkInput) []Finding {
			return slices.Concat(checkAccountList(env), checkPolls(env), checkAccountHealth(env),
				checkUnservedAccounts(env), checkRejectedAccounts(env), checkUnlistedResources(env),
				checkSuspendedAccounts(env))
		}},
	}
}

// checkAccountList reports that there are no accounts, or that their health is unknown. The finding is only a warning,
// because an agent or the bridge may be starting, and the database has its own checks.
func checkAccountList(env *checkInput) []Finding {
	if env.HasNoAccounts {
		return warningFinding(reasoncode.Missing, "there are no accounts yet", accounthealth.NoAccountsAdvice)
	}
	if env.AccountsError == "" {
		return nil
	}
	return warningFinding(reasoncode.Unknown, "the accounts were not checked: "+env.AccountsError,
		`resolve any database findings, or wait for the bridge to start, and run "fairlead doctor" again`)
}

func checkPolls(env *checkInput) (findings []Finding) {
	for _, p := range env.PollProblems {
		findings = append(findings, errorFinding(p.Code, p.Text, p.Fix)...)
	}
	return findings
}

// checkUnservedAccounts reports the accounts that no agent serves. The finding is only a warning, because in a large
// fleet some agent is always restarting.
func checkUnservedAccounts(env *checkInput) []Finding {
	if len(env.AccountsWithoutAgent) == 0 {
		return nil
	}
	names := slices.Sorted(slices.Values(env.AccountsWithoutAgent))
	fix := fmt.Sprintf("run \"fairlead account show %s\" for the cause and the fix", shell.Quote(names[0]))
	if env.CanRollBackCA {
		fix = CALockoutAdvice + ". Otherwise, " + fix
	}
	return warningFinding(reasoncode.Disconnected, "no agent is connected for "+summarizeNames(names)+
		", so deployments fail and Spinnaker shows the last known state", fix)
}

// checkRejectedAccounts reports the rejected declarations. Deployments to such a name can succeed in another cluster.
func checkRejectedAccounts(env *checkInput) []Finding {
	if len(env.RejectedAccounts) == 0 {
		return nil
	}
	names := slices.Sorted(slices.Values(env.RejectedAccounts))
	return warningFinding(reasoncode.DeclarationRejected,
		"the bridge rejected an agent's declaration of "+summarizeNames(names)+
			"; deployments go to the built-in account or group of that name, or fail if there is none",
		fmt.Sprintf("run \"fairlead account show %s\" for the cause and the fix", shell.Quote(names[0])))
}

// checkUnlistedResources reports the healthy accounts that cannot list some kinds. The finding is only a warning,
// because a Role may omit kinds on purpose. checkAccountHealth reports the degraded accounts.
func checkUnlistedResources(env *checkInput) []Finding {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(env.UnlistedResources)),
		func(name string) bool { return env.AccountProblems[name] != "" })
	if len(names) == 0 {
		return nil
	}
	text := fmt.Sprintf("account %s cannot list or watch %s, so Spinnaker does not show these resources", names[0],
		summarizeNames(env.UnlistedResources[names[0]]))
	if len(names) > 1 {
		text += ". Other accounts that are not fully cached: " + summarizeNames(names[1:])
	}
	return warningFinding(reasoncode.ListFailed,
		text, fmt.Sprintf("run \"fairlead account show %s\" for the cause and the fix",
			shell.Quote(names[0])))
}

// checkSuspendedAccounts reports the frozen and the paused accounts. The findings are only warnings, because both
// states are intentional.
func checkSuspendedAccounts(env *checkInput) (findings []Finding) {
	if names := slices.Sorted(slices.Values(env.FrozenAccounts)); len(names) > 0 {
		findings = warningFinding(reasoncode.Frozen, "a freeze rejects changes to "+summarizeNames(names), freezeAdvice)
	}
	if names := slices.Sorted(slices.Values(env.PausedAccounts)); len(names) > 0 {
		findings = append(findings, warningFinding(reasoncode.Paused, "caching is paused for "+summarizeNames(names),
			fmt.Sprintf("run \"fairlead account show %s\" for the cause and the fix", shell.Quote(names[0])))...)
	}
	return findings
}

// summarizeNames joins the first maxListedNames names, and counts the others.
func summarizeNames(names []string) string { return english.List(names, maxListedNames) }

// comparePluginBuild warns about different development builds of one version, because only releases are compatible.
func comparePluginBuild(plugin, bridge string) []Finding {
	if versions.IsSame(plugin, bridge) || !versions.IsDevelopment(plugin) && !versions.IsDevelopment(bridge) {
		return nil
	}
	return warningFinding(reasoncode.Mismatch,
		fmt.Sprintf("the plugin (%s) and the bridge (%s) are different builds", plugin, bridge),
		"install the plugin from the bridge's build, and restart Clouddriver")
}

func isVersion(text string) bool {
	_, err := version.ParseGeneric(text)
	return err == nil
}

// maxListedNames is the maximum number of agents or accounts that a check lists by name.
const maxListedNames = 10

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
				warningFinding(reasoncode.Outdated,
					fmt.Sprintf("agent %s (version %s) is outdated: %s", a.Name, a.Version,
						a.OutdatedReason), `run "fairlead agent upgrade --dry-run"`)...)
		}
	}
	if omitted > 0 {
		findings = append(findings, warningFinding(reasoncode.Outdated,
			fmt.Sprintf("%d more agents should be upgraded", omitted),
			"run \"fairlead agent list --outdated\" to list them")...)
	}
	return findings
}

func checkAccountHealth(env *checkInput) (findings []Finding) {
	omitted := 0
	for _, name := range slices.Sorted(maps.Keys(env.AccountProblems)) {
		switch problem := env.AccountProblems[name]; {
		case problem == "":
		case len(findings) == maxListedNames:
			omitted++
		default:
			findings = append(findings, errorFinding(reasoncode.Degraded, "account "+name+": "+problem,
				fmt.Sprintf("run \"fairlead account show %s\" for the cause and the fix", shell.Quote(name)))...)
		}
	}
	if omitted > 0 {
		findings = append(findings, errorFinding(reasoncode.Degraded,
			fmt.Sprintf("%d more accounts are degraded", omitted),
			"run \"fairlead account list\" to list them")...)
	}
	return findings
}
