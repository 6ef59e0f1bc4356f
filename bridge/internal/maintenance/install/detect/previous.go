package detect

import (
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/fairlead/fairlead/bridge/internal/dsn"
	"github.com/fairlead/fairlead/bridge/internal/maintenance/install/spinnaker"
	"github.com/fairlead/fairlead/bridge/internal/maintenance/install/yamledit"
)

const PreviousBridgeSource = "the installed bridge"

// The environment variables of the bridge that depend on the installation.
const (
	databaseUserEnvVar     = "FAIRLEAD_DATABASE_USER"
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

// PreviousBridge is a bridge that already runs in the cluster. An upgrade keeps its settings unless a flag overrides
// them, so that omitting a flag does not disconnect agents. Its methods accept a nil receiver.
type PreviousBridge struct {
	deployment *appsv1.Deployment
	Container  *corev1.Container
}

func findPreviousBridge(s *spinnaker.Installation) *PreviousBridge {
	if s == nil {
		return nil
	}
	candidates := slices.Clone(s.Clouddrivers)
	for i := range s.Deployments {
		candidates = append(candidates, &s.Deployments[i])
	}
	for _, d := range candidates {
		if c := spinnaker.FindContainer(d, spinnaker.BridgeContainerName); c != nil {
			return &PreviousBridge{d, c}
		}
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
	text, _, _ := s.installedVariable(DSNEnvVar)
	user, _, _ := s.installedVariable(databaseUserEnvVar)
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
	if s.PreviousBridge != nil {
		return s.PreviousBridge.envValue(name), PreviousBridgeSource, true
	}
	if s.Base.Halyard != nil {
		for _, sidecars := range yamledit.Entries(yamledit.Get(s.Base.Halyard.DeploymentEnvironment(), "sidecars")) {
			if bridge := yamledit.FindItem(sidecars, spinnaker.BridgeContainerName); bridge != nil {
				return yamledit.GetString(bridge, "env", name), "--base", true
			}
		}
	}
	return "", "", false
}
