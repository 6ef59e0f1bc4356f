package install

import (
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/fairlead/fairlead/bridge/internal/dsn"
	"github.com/fairlead/fairlead/internal/textfile"
	"github.com/fairlead/fairlead/internal/yamltree"
)

const previousBridgeSource = "the installed bridge"

// The environment variables of the bridge that depend on the installation.
const (
	databaseUserEnvVar     = "FAIRLEAD_DATABASE_USER"
	dsnEnvVar              = "FAIRLEAD_DATABASE_DSN"
	passwordFileEnvVar     = "FAIRLEAD_DATABASE_PASSWORD_FILE"
	caFileEnvVar           = "FAIRLEAD_DATABASE_CA_FILE"
	tableNamespaceEnvVar   = "FAIRLEAD_CACHE_TABLE_NAMESPACE"
	fiatURLEnvVar          = "FAIRLEAD_FIAT_URL"
	listenAddressEnvVar    = "FAIRLEAD_AGENTS_ADDRESS"
	advertiseAddressEnvVar = "FAIRLEAD_AGENTS_ADVERTISE"
	agentTLSNamesEnvVar    = "FAIRLEAD_AGENTS_TLS_NAMES"
	pluginTLSNamesEnvVar   = "FAIRLEAD_PLUGIN_TLS_NAMES"
	registryEnvVar         = "FAIRLEAD_AGENTS_REGISTRY"
	pullSecretEnvVar       = "FAIRLEAD_AGENTS_IMAGE_PULL_SECRET"
)

// previousBridge is a bridge that already runs in the cluster. An upgrade keeps its settings unless a flag overrides
// them, so that omitting a flag does not disconnect agents. Its methods accept a nil receiver.
type previousBridge struct {
	deployment *appsv1.Deployment
	container  *corev1.Container
}

func findPreviousBridge(s *spinnakerInstallation) *previousBridge {
	if s == nil {
		return nil
	}
	candidates := slices.Clone(s.clouddrivers)
	for i := range s.deployments {
		candidates = append(candidates, &s.deployments[i])
	}
	for _, d := range candidates {
		if c := findContainer(d, bridgeContainerName); c != nil {
			return &previousBridge{d, c}
		}
	}
	return nil
}

func (b *previousBridge) isStandalone() bool {
	return b != nil && clouddriverSortOrder(b.deployment) < 0
}

func (b *previousBridge) envValue(name string) string {
	if b == nil {
		return ""
	}
	return literalEnvValue(b.container, name)
}

// installedDSN returns the DSN of the installed bridge. It returns "" if the DSN is unknown, or if it contains a
// password and therefore must not be copied.
func (s *sources) installedDSN() string {
	text, _, _ := s.installedVariable(dsnEnvVar)
	user, _, _ := s.installedVariable(databaseUserEnvVar)
	caFile, _, _ := s.installedVariable(caFileEnvVar)
	connection, err := dsn.Parse(text, dsn.Settings{User: user, HasCA: dsn.IsPostgres(text) && caFile != ""})
	if err != nil || connection.Password != "" {
		return ""
	}
	return connection.DSN
}

// secretKeyForFileVariable reads a file path from the named environment variable, and returns the Secret key that is
// mounted at that path. It returns nil if the variable is not set or no Secret provides the file.
func (b *previousBridge) secretKeyForFileVariable(name string) *secretKeyRef {
	if b.envValue(name) == "" {
		return nil
	}
	return mountedSecretKey(b.deployment, b.container, b.envValue(name))
}

// warnAboutDroppedVariables warns about FAIRLEAD_ environment variables that the installed bridge has but the output
// does not set.
func (r *renderer) warnAboutDroppedVariables(files fileSet) {
	if r.previousBridge == nil {
		return
	}
	// Do not warn about the variables that only a sidecar bridge needs. They are dropped on purpose when the user
	// switches to standalone bridges.
	sidecarVariables := []string{"FAIRLEAD_PLUGIN_SECRET_FILE", "FAIRLEAD_PLUGIN_OUTLIVE"}
	var dropped []string
	for _, e := range r.previousBridge.container.Env {
		if strings.HasPrefix(e.Name, "FAIRLEAD_") && !files.containsText(e.Name) &&
			!slices.Contains(sidecarVariables, e.Name) && !r.bridge.isReplacedByConfig(e.Name) {
			dropped = append(dropped, e.Name)
		}
	}
	if len(dropped) > 0 {
		r.warn("The installed bridge sets %s, and the new files do not. Move these settings to the bridge "+
			"configuration and pass it with --bridge-config.", strings.Join(dropped, ", "))
	}
}

// installedVariable returns the value of a variable of the installed bridge, which it looks for in the cluster and then
// in Halyard's configuration. found is false if neither has a bridge.
func (s *sources) installedVariable(name string) (value, source string, found bool) {
	if s.previousBridge != nil {
		return s.previousBridge.envValue(name), previousBridgeSource, true
	}
	if s.base.halyard != nil {
		for _, sidecars := range mappingEntries(nodeAt(s.base.halyard.deploymentEnvironment(), "sidecars")) {
			if bridge := findItem(sidecars, bridgeContainerName); bridge != nil {
				return scalarAt(bridge, "env", name), "--base", true
			}
		}
	}
	return "", "", false
}

// configuredValue returns a setting of a bridge configuration, or "" if it is not set.
func configuredValue(bridgeConfig []byte, section, key string) string {
	root, err := textfile.ParseYAMLDocument(bridgeConfigFile, bridgeConfig)
	if err != nil {
		return ""
	}
	for _, path := range [][]string{{section, key}, {section + "." + key}} {
		if entry := yamltree.Lookup(root, path...); entry != nil && !yamltree.IsNull(entry.Value) {
			return strings.TrimSpace(entry.Value.Value)
		}
	}
	return ""
}

// isReplacedByConfig reports whether the user has moved a variable of the installed bridge to the bridge
// configuration.
func (b bridgeSettings) isReplacedByConfig(variable string) bool {
	return variable == healthFailAfterEnvVar && configuredValue(b.config, "health", "failAfter") != "" ||
		variable == cacheModeEnvVar && configuredValue(b.config, "cache", "mode") != ""
}
