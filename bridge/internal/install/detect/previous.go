package detect

import (
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/fairlead/fairlead/bridge/internal/base/dsn"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
)

const PreviousBridgeSource = "the installed bridge"

// The environment variables of the bridge that depend on the installation.
const (
	DatabaseUserEnvVar     = "FAIRLEAD_DATABASE_USER"
	DSNEnvVar              = "FAIRLEAD_DATABASE_DSN"
	PasswordFileEnvVar     = "FAIRLEAD_DATABASE_PASSWORD_FILE"
	CAFileEnvVar           = "FAIRLEAD_DATABASE_CA_FILE"
	TableNamespaceEnvVar   = "FAIRLEAD_CACHE_TABLE_NAMESPACE"
	FiatURLEnvVar          = "FAIRLEAD_FIAT_URL"
	ListenAddressEnvVar    = "FAIRLEAD_AGENTS_ADDRESS"
	AdvertiseAddressEnvVar = "FAIRLEAD_AGENTS_ADVERTISE"
	AgentTLSNamesEnvVar    = "FAIRLEAD_AGENTS_TLS_NAMES"
	PluginTLSNamesEnvVar   = "FAIRLEAD_PLUGIN_TLS_NAMES"
	RegistryEnvVar         = "FAIRLEAD_AGENTS_REGISTRY"
	PullSecretEnvVar       = "FAIRLEAD_AGENTS_IMAGE_PULL_SECRET"
)

// PreviousBridge is a bridge that an earlier run has installed. An upgrade keeps its settings unless a flag overrides
// them, so that omitting a flag does not disconnect agents. Its methods accept a nil receiver.
type PreviousBridge struct {
	deployment *appsv1.Deployment
	Container  *corev1.Container
	// isDeployed is false if only Halyard's configuration has the bridge.
	isDeployed bool
}

// findInstalledBridges finds the bridges in the cluster and in Halyard's configuration. Halyard's are the ones that the
// output replaces, because they can have edits that are not deployed yet.
func (s *sources) findInstalledBridges() error {
	var deployed, configured []*appsv1.Deployment
	if live := s.deployedSpinnaker; live != nil {
		s.DeployedClouddrivers = live.Clouddrivers
		candidates := slices.Clone(live.Clouddrivers)
		for i := range live.Deployments {
			candidates = append(candidates, &live.Deployments[i])
		}
		for _, d := range candidates {
			if spinnaker.FindContainer(d, spinnaker.BridgeContainerName) != nil && !slices.Contains(deployed, d) &&
				(deployed == nil || spinnaker.ClouddriverSortOrder(d) >= 0) {
				deployed = append(deployed, d)
			}
		}
	}
	if hal := s.Base.Halyard; hal != nil {
		for _, service := range hal.ClouddriverServices() {
			if d := spinnaker.HalyardBridge(hal.DeploymentEnvironment(), service); d != nil {
				configured = append(configured, d)
			}
		}
	}
	if all := slices.Concat(deployed, configured); len(all) > 0 {
		s.PreviousBridge = &PreviousBridge{all[0], spinnaker.FindContainer(all[0], spinnaker.BridgeContainerName),
			deployed != nil}
	}
	if s.InstalledBridges = configured; configured == nil {
		s.InstalledBridges = deployed
	}
	return nil
}

func (b *PreviousBridge) IsStandalone() bool {
	return b != nil && spinnaker.ClouddriverSortOrder(b.deployment) < 0
}

func (b *PreviousBridge) envValue(name string) string {
	if b == nil {
		return ""
	}
	return spinnaker.LiteralEnvValue(b.Container, name)
}

func (b *PreviousBridge) podAnnotation(key string) string {
	if b == nil {
		return ""
	}
	return b.deployment.Spec.Template.Annotations[key]
}

// installedDSN returns the DSN of the installed bridge. It returns "" if the DSN is unknown, or if it contains a
// password and therefore must not be copied.
func (s *sources) installedDSN() string {
	if s.PreviousBridge == nil {
		return s.offlineRecord().Database.DSN
	}
	text, _, _ := s.installedVariable(DSNEnvVar)
	user, _, _ := s.installedVariable(DatabaseUserEnvVar)
	caFile, _, _ := s.installedVariable(CAFileEnvVar)
	connection, err := dsn.Parse(text, dsn.Settings{User: user, HasCA: dsn.IsPostgres(text) && caFile != ""})
	if err != nil || connection.Password != "" {
		return ""
	}
	return connection.DSN
}

// secretKeyForFileVariable reads a file path from the named environment variable, and returns the Secret key that is
// mounted at that path. It returns nil if the variable is not set or no Secret provides the file.
func (b *PreviousBridge) secretKeyForFileVariable(name string) *spinnaker.SecretKeyRef {
	if b.envValue(name) == "" {
		return nil
	}
	return spinnaker.MountedSecretKey(b.deployment, b.Container, b.envValue(name))
}

// installedVariable returns the value of a variable of the installed bridge, which it looks for in the cluster and then
// in Halyard's configuration. found is false if neither has a bridge.
func (s *sources) installedVariable(name string) (value, source string, found bool) {
	switch b := s.PreviousBridge; {
	case b == nil:
		return "", "", false
	case b.isDeployed:
		return b.envValue(name), PreviousBridgeSource, true
	default:
		return b.envValue(name), "--base", true
	}
}
