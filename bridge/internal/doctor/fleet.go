package doctor

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/fairlead/fairlead/bridge/internal/shell"
)

// pluginPatience is how long Clouddriver may take to start, and to come back.
const pluginPatience = 3 * time.Minute

func fleetChecks() []check {
	needsPlugin := func(v *visit) string {
		if v.Plugin == nil {
			return "only a bridge that runs knows whether the plugin calls"
		}
		return ""
	}
	return []check{
		{"configuration-file", "the bridge has the configuration file that it was told of", func(v *visit) string {
			if v.Config == nil || v.Config.File == "" {
				return "the bridge was told of no file: its variables are its configuration"
			}
			return ""
		}, func(_ context.Context, v *visit) []Finding {
			if !v.Config.Absent() {
				return nil
			}
			return warning(v.Config.File+" is not there: the bridge has what its variables say, and no policies",
				"make the ConfigMap fairlead-bridge-config (operator/bridge-config.yml) and edit it; the bridge takes its policies "+
					"within two minutes, anything else when it starts again")
		}},
		{"plugin-loaded", "Clouddriver's plugin calls", needsPlugin, func(_ context.Context, v *visit) []Finding {
			const fix = "is Clouddriver up? Its log says at start whether Fairlead.Bridge was loaded: spinnaker.extensibility.plugins.Fairlead.Bridge.enabled, the jar in plugins-root-path, and secretFile the same file for both"
			p := v.Plugin
			switch {
			case p.Calling:
				return nil
			case v.besideArmory():
				return warning("Clouddriver's plugin does not call while the Armory Scale Agent's is on",
					onceMoved+"switch that one off")
			case p.Network:
				return warning("no Clouddriver's plugin calls this bridge; it may call another one",
					"ask the others too: fairlead_bridge_plugin_calling is 1 at one of them while a Clouddriver lives")
			case p.Last.IsZero() && v.Now.Sub(p.Since) <= pluginPatience:
				return warning(fmt.Sprintf("Clouddriver's plugin has not called yet; the bridge has listened for %s",
					v.Now.Sub(p.Since).Round(time.Second)), fix)
			case p.Last.IsZero():
				return fault(fmt.Sprintf(
					"Clouddriver's plugin has never called, in %s: it is not loaded, or it cannot reach this bridge",
					v.Now.Sub(p.Since).Round(time.Second)), fix)
			case v.Now.Sub(p.Last) > pluginPatience:
				return fault(fmt.Sprintf("Clouddriver's plugin has not called for %s",
					v.Now.Sub(p.Last).Round(time.Second)), fix)
			}
			return nil
		}},
		{"plugin-version", "plugin and bridge are of one version", func(v *visit) string {
			if why := needsPlugin(v); why != "" {
				return why
			}
			if v.Plugin.Version == "" || !release(v.Version) {
				return "the plugin has not said its version, or this bridge is not a release"
			}
			return ""
		}, func(_ context.Context, v *visit) []Finding {
			plugin, err := version.ParseGeneric(v.Plugin.Version)
			own, ownErr := version.ParseGeneric(v.Version)
			if err == nil && ownErr == nil && plugin.Major() == own.Major() && plugin.Minor() == own.Minor() {
				return nil
			}
			return fault(fmt.Sprintf("Clouddriver has plugin %s, and this bridge is %s", v.Plugin.Version, v.Version),
				"install the plugin of the bridge's version (images and Halyard snippets of one release belong together) and restart Clouddriver")
		}},
		{"agents-current", "no agent is too old", func(v *visit) string {
			if v.Agents == nil {
				return "only a bridge that runs knows its agents"
			}
			return ""
		}, outdatedAgents},
		{"accounts-work", "every account has an agent, and works", func(v *visit) string {
			if v.Accounts == nil {
				return "only a bridge that runs knows its accounts"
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
	return warning("no agent is connected for "+named+": deploys fail, and views show the last state",
		fmt.Sprintf("\"fairlead account show %s\" says what to do", shell.Word(names[0])))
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
		fix := "upgrade the agent to the bridge's version: helm upgrade, or the image's tag"
		if a.Refused {
			found = append(found,
				fault(fmt.Sprintf("agent %s (version %s) is too old: %s", a.Name, a.Version, a.Outdated), fix)...)
		} else {
			found = append(found,
				warning(fmt.Sprintf("agent %s (version %s) is old: %s", a.Name, a.Version, a.Outdated), fix)...)
		}
	}
	if more > 0 {
		found = append(found, warning(fmt.Sprintf("%d more agents should be upgraded", more),
			"\"fairlead agent list --outdated\" names them")...)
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
				fmt.Sprintf("\"fairlead account show %s\" says what to do", shell.Word(name)))...)
		}
	}
	if more > 0 {
		found = append(found, fault(fmt.Sprintf("%d more accounts do not work as they should", more),
			"\"fairlead account list\" names them")...)
	}
	return found
}
