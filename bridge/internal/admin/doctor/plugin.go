package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/fairlead/fairlead/bridge/internal/core/cache/cacheprobe"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/versions"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

// CheckPlugin is the name of the check of the plugin's connection.
const CheckPlugin = "plugin-loaded"

const (
	// pluginCallGap is the longest time between two calls of a plugin that still counts as connected.
	pluginCallGap = 10 * time.Second
	// pluginSilenceTimeout is how long a plugin may be silent before that is a problem. A sidecar bridge outlives its
	// stopping Clouddriver by up to 30 seconds.
	pluginSilenceTimeout = 40 * time.Second
	// pluginConnectTimeout is how long Clouddriver may take to start or restart before the check reports an error.
	pluginConnectTimeout = 3 * time.Minute
)

const hungClouddriverFix = "check Clouddriver's heap and CPU limit, and restart Clouddriver if it does not respond"

// PluginStatus is the connection status of the Clouddriver plugin, as seen by one bridge.
type PluginStatus struct {
	// Version is the version of the plugin that called most recently, or "" if that plugin did not report a version.
	Version string
	// Connected is true while the plugin has a call to the bridge in progress. A running plugin always keeps a call
	// open. IsConnectedElsewhere is true if another bridge has a plugin.
	Connected, IsConnectedElsewhere bool
	// LastCallAt is when the last call ended. ListeningSince is when the bridge started listening.
	LastCallAt, ListeningSince time.Time
	// LastRequestAt is when a plugin last started a call, which it does every few seconds, or zero.
	LastRequestAt time.Time
	// Rejection is why the bridge currently rejects the calls of a plugin, or nil.
	Rejection error
	// IsRemote is true if plugins connect over the network instead of from the bridge's own pod. In that case, each
	// plugin is connected to only one of the bridges.
	IsRemote bool
	// SelfCheck is the result of the plugin's startup checks, or nil if no plugin has reported it.
	SelfCheck *clouddriverv1.SelfCheck
	// CacheReads is whether each Clouddriver reads what the bridge writes, by name.
	CacheReads map[string]cacheprobe.Result
	// TaskRepositories and WebServers are whether each Clouddriver can store tasks and serves requests, by name.
	TaskRepositories, WebServers map[string]cacheprobe.ServiceResult
	// MarkerError is why the bridge cannot write the marker for those reads, or nil.
	MarkerError error
	// SilentClouddrivers names the Clouddrivers that are connected, but have stopped reporting.
	SilentClouddrivers []string
}

func pluginChecks() []check {
	return []check{
		{CheckPlugin, "the plugin is connected", pluginSkipReason, checkPluginConnection},
		{"plugin-version", "the plugin and bridge versions match", func(env *checkInput) string {
			if env.Plugin != nil && (env.Plugin.Version == "" || !isVersion(env.BridgeVersion)) {
				return "the version of the plugin or the bridge is unknown"
			}
			return pluginSkipReason(env)
		}, checkPluginVersion},
	}
}

func pluginSkipReason(env *checkInput) string {
	if env.Plugin == nil {
		return requiresBridge
	}
	return ""
}

func checkPluginConnection(_ context.Context, env *checkInput) []Finding {
	switch p := env.Plugin; {
	case errors.Is(p.Rejection, versions.ErrUnsupported):
		return errorFinding(reasoncode.Unsupported, "the bridge rejects the Clouddriver plugin: "+p.Rejection.Error(),
			"install the plugin of the bridge's release")
	case p.Rejection != nil && p.IsRemote: // The caller can be a Clouddriver that is no longer in use.
		return []Finding{{Level: Warning, Code: reasoncode.Unauthorized,
			Text:    "the bridge rejects a Clouddriver plugin: " + p.Rejection.Error(),
			Fix:     `search the bridge's log for "request rejected", and give that Clouddriver a new certificate`,
			Command: "fairlead plugin certificate"}}
	case p.Rejection != nil:
		return errorFinding(reasoncode.Unauthorized,
			"the bridge rejects the Clouddriver plugin, so deployments fail: "+p.Rejection.Error(),
			"mount one secret file in both containers, and set the bridge's plugin.secretFile and the plugin's "+
				"secretFile to it")
	case len(p.SilentClouddrivers) > 0:
		return errorFinding(reasoncode.Timeout, nameClouddrivers(p.SilentClouddrivers...)+
			" is connected, but has stopped reporting, so its deployments and views can fail", hungClouddriverFix)
	case p.Connected && !p.LastRequestAt.IsZero() && env.Now.Sub(p.LastRequestAt) > pluginSilenceTimeout:
		return errorFinding(reasoncode.Timeout,
			fmt.Sprintf("the Clouddriver plugin is connected, but has sent no request for %s",
				env.Now.Sub(p.LastRequestAt).Round(time.Second)),
			hungClouddriverFix)
	case p.Connected, p.IsRemote && p.IsConnectedElsewhere, env.Now.Sub(p.LastCallAt) <= pluginCallGap:
		return nil
	case env.isArmoryActive():
		return warningFinding(reasoncode.ServedByArmory,
			"the Fairlead plugin is inactive while the Armory Scale Agent plugin is enabled",
			afterMigrationAdvice+"disable the Armory plugin")
	}
	return []Finding{describeMissingPlugin(env)}
}

func describeMissingPlugin(env *checkInput) Finding {
	p := env.Plugin
	absence := env.Now.Sub(cmp.Or(p.LastCallAt, p.ListeningSince)).Round(time.Second)
	f := Finding{Level: Warning, Code: reasoncode.Disconnected,
		Text: fmt.Sprintf("the Clouddriver plugin has been disconnected for %s", absence),
		Fix: "check that Clouddriver is running with the jar in plugins-root-path, with " +
			"spinnaker.extensibility.plugins.Fairlead.Bridge.enabled, and with the bridge's address and secretFile"}
	if absence <= pluginConnectTimeout {
		f.Fix = fmt.Sprintf("Clouddriver may still be starting, which can take %g minutes, but "+
			"if the plugin does not connect, %s", pluginConnectTimeout.Minutes(), f.Fix)
	}
	if p.LastCallAt.IsZero() {
		f.Text = fmt.Sprintf("the Clouddriver plugin has not connected yet (the bridge started %s ago)", absence)
	}
	switch {
	case absence > pluginConnectTimeout && !p.IsRemote: // A remote plugin may use another bridge.
		if f.Level = Fault; p.LastCallAt.IsZero() {
			f.Text = fmt.Sprintf("the Clouddriver plugin has not connected since the bridge started %s ago, "+
				"so the plugin is not loaded or cannot reach this bridge", absence)
		}
	case !p.LastCallAt.IsZero():
		f.IsNote = absence <= pluginSilenceTimeout
	case p.IsConnectedElsewhere: // The new pod of a rolling update is starting.
		f.IsNote = true
	case absence <= pluginSilenceTimeout:
		f.ProblemCode = reasoncode.NotReady
	}
	return f
}

func checkPluginVersion(_ context.Context, env *checkInput) []Finding {
	text := fmt.Sprintf("the plugin version %s does not match the bridge version %s", env.Plugin.Version, env.BridgeVersion)
	const fix = "install the plugin version that matches the bridge and restart Clouddriver"
	plugin, pluginErr := version.ParseGeneric(env.Plugin.Version)
	bridge, bridgeErr := version.ParseGeneric(env.BridgeVersion)
	if pluginErr != nil || bridgeErr != nil || plugin.Major() != bridge.Major() {
		return errorFinding(reasoncode.Mismatch, text, fix)
	}

	if plugin.Minor() == bridge.Minor() {
		return comparePluginBuild(env.Plugin.Version, env.BridgeVersion)
	}
	isAdjacentRelease := plugin.Minor()+1 == bridge.Minor() || plugin.Minor() == bridge.Minor()+1
	if isAdjacentRelease {
		return noteFinding(reasoncode.Mismatch, text+", which is supported during an upgrade", fix)
	}
	return errorFinding(reasoncode.Mismatch, text, fix)
}

// comparePluginBuild warns about different development builds of one version, because only releases are compatible.
func comparePluginBuild(plugin, bridge string) []Finding {
	if versions.IsSame(plugin, bridge) || !versions.IsDevelopment(plugin) && !versions.IsDevelopment(bridge) {
		return nil
	}
	return noteFinding(reasoncode.Mismatch,
		fmt.Sprintf("the plugin (%s) and the bridge (%s) are different builds", plugin, bridge),
		"install the plugin from the bridge's build, and restart Clouddriver")
}

func isVersion(text string) bool {
	_, err := version.ParseGeneric(text)
	return err == nil
}
