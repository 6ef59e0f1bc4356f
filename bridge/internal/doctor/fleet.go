package doctor

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/fairlead/fairlead/internal/shell"
)

// pluginPatience is how long Clouddriver may take to start, and to come back.
const pluginPatience = 3 * time.Minute

func fleetChecks() []check {
	needsPlugin := func(v *visit) string {
		if v.Plugin == nil {
			return "requires a running bridge"
		}
		return ""
	}
	return []check{
		{"configuration-file", "the bridge configuration file exists", func(v *visit) string {
			if v.Config == nil || v.Config.File == "" {
				return "no configuration file is specified; the bridge is configured by environment variables"
			}
			return ""
		}, func(_ context.Context, v *visit) []Finding {
			if !v.Config.Absent() {
				return nil
			}
			return warning(v.Config.File+" does not exist, so the bridge uses only environment variables and has no policies",
				"apply the files from \"fairlead install\", which include the ConfigMap fairlead-bridge-config; the bridge "+
					"loads policies within two minutes and other settings at its next restart")
		}},
		{"plugin-loaded", "the plugin is connected", needsPlugin, func(_ context.Context, v *visit) []Finding {
			const fix = "check that Clouddriver is running and that its startup log shows Fairlead.Bridge as loaded; spinnaker.extensibility.plugins.Fairlead.Bridge.enabled must be true, the jar must be in plugins-root-path, and the plugin and the bridge must use the same secretFile"
			p := v.Plugin
			switch {
			case p.Calling:
				return nil
			case v.besideArmory():
				return warning("the Fairlead plugin is inactive while the Armory Scale Agent plugin is enabled",
					onceMoved+"disable the Armory plugin")
			case p.Network:
				return warning("no Clouddriver plugin is connected to this bridge; the plugin may be connected to another bridge",
					"check the other bridges; while Clouddriver is running, fairlead_bridge_plugin_calling is 1 on at least one of them")
			case p.Last.IsZero() && v.Now.Sub(p.Since) <= pluginPatience:
				return warning(fmt.Sprintf("the Clouddriver plugin has not connected yet; the bridge started %s ago",
					v.Now.Sub(p.Since).Round(time.Second)), fix)
			case p.Last.IsZero():
				return fault(fmt.Sprintf(
					"the Clouddriver plugin has not connected since the bridge started %s ago; the plugin is not loaded or cannot reach this bridge",
					v.Now.Sub(p.Since).Round(time.Second)), fix)
			case v.Now.Sub(p.Last) > pluginPatience:
				return fault(fmt.Sprintf("the Clouddriver plugin has been disconnected for %s",
					v.Now.Sub(p.Last).Round(time.Second)), fix)
			}
			return nil
		}},
		{"plugin-version", "the plugin and bridge versions match", func(v *visit) string {
			if why := needsPlugin(v); why != "" {
				return why
			}
			if v.Plugin.Version == "" || !release(v.Version) {
				return "the plugin has not reported its version, or this bridge is a development build"
			}
			return ""
		}, func(_ context.Context, v *visit) []Finding {
			plugin, err := version.ParseGeneric(v.Plugin.Version)
			own, ownErr := version.ParseGeneric(v.Version)
			if err == nil && ownErr == nil && plugin.Major() == own.Major() && plugin.Minor() == own.Minor() {
				return nil
			}
			return fault(fmt.Sprintf("the plugin version %s does not match the bridge version %s", v.Plugin.Version, v.Version),
				"install the plugin version that matches the bridge and restart Clouddriver; "+
					"the files from \"fairlead install\" use one version for both")
		}},
		{"agents-current", "no agent is outdated", func(v *visit) string {
			if v.Agents == nil {
				return "requires a running bridge"
			}
			return ""
		}, outdatedAgents},
		{"accounts-work", "all accounts are connected and healthy", func(v *visit) string {
			if v.Accounts == nil {
				return "requires a running bridge"
			}
			return ""
		}, func(_ context.Context, v *visit) []Finding {
			return append(troubledAccounts(v), unservedAccounts(v)...)
		}},
	}
}

// unservedAccounts is a warning, and no fault: in a large fleet some agent always restarts.
func unservedAccounts(v *visit) []Finding {
	if len(v.Unserved) == 0 {
		return nil
	}
	names := slices.Sorted(slices.Values(v.Unserved))
	named := strings.Join(names[:min(len(names), maximumNamed)], ", ")
	if more := len(names) - maximumNamed; more > 0 {
		named += fmt.Sprintf(" and %d more", more)
	}
	return warning("no agent is connected for "+named+", so deployments fail and Spinnaker shows the last known state",
		fmt.Sprintf("run \"fairlead account show %s\" for the cause and the fix", shell.Word(names[0])))
}

func release(v string) bool {
	_, err := version.ParseGeneric(v)
	return err == nil
}

// maximumNamed is how many agents are named one by one.
const maximumNamed = 10

func outdatedAgents(_ context.Context, v *visit) (found []Finding) {
	more := 0
	for _, a := range v.Agents {
		if a.Outdated == "" {
			continue
		}
		if len(found) == maximumNamed {
			more++
			continue
		}
		fix := "upgrade the agent to the bridge's version with helm upgrade or by changing the image tag"
		if a.Refused {
			found = append(found,
				fault(fmt.Sprintf("agent %s (version %s) is too old: %s", a.Name, a.Version, a.Outdated), fix)...)
		} else {
			found = append(found,
				warning(fmt.Sprintf("agent %s (version %s) is outdated: %s", a.Name, a.Version, a.Outdated), fix)...)
		}
	}
	if more > 0 {
		found = append(found, warning(fmt.Sprintf("%d more agents should be upgraded", more),
			"run \"fairlead agent list --outdated\" to list them")...)
	}
	return found
}

func troubledAccounts(v *visit) (found []Finding) {
	more := 0
	for _, name := range slices.Sorted(maps.Keys(v.Accounts)) {
		switch problem := v.Accounts[name]; {
		case problem == "":
		case len(found) == maximumNamed:
			more++
		default:
			found = append(found, fault("account "+name+": "+problem,
				fmt.Sprintf("run \"fairlead account show %s\" for the cause and the fix", shell.Word(name)))...)
		}
	}
	if more > 0 {
		found = append(found, fault(fmt.Sprintf("%d more accounts are degraded", more),
			"run \"fairlead account list\" to list them")...)
	}
	return found
}
