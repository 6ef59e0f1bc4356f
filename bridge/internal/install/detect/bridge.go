package detect

import (
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/fairlead/fairlead/bridge/internal/install/extras"
	"github.com/fairlead/fairlead/bridge/internal/install/report"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
	"github.com/fairlead/fairlead/bridge/internal/install/yamledit"
	"github.com/fairlead/fairlead/internal/textfile"
	"github.com/fairlead/fairlead/internal/yamltree"
)

const (
	HealthFailAfterEnvVar = "FAIRLEAD_HEALTH_FAIL_AFTER"
	// defaultHealthFailAfter is the bridge's default for health.failAfter.
	defaultHealthFailAfter = "5m"
)

// BridgeSettings holds the bridge's configuration file, and the settings that need only one variable.
type BridgeSettings struct {
	// Config is the content of the configuration file to install. It is nil if the default configuration is installed.
	Config []byte
	// ConfigFile is the value of --bridge-config.
	ConfigFile          string
	FiatURL, PullSecret string
	// InheritedPullSecrets are those of Clouddriver's ServiceAccounts. Kubernetes adds them only to a pod that has no
	// pull Secret, so Clouddriver's pod must list them next to PullSecret.
	InheritedPullSecrets []string
	// HealthFailAfter is the value of HealthFailAfterEnvVar. It is empty if the output does not set the variable.
	HealthFailAfter string
	// Extras are the user's additions to the container. HasExtrasFile is true if they come from --bridge-extras.
	Extras        extras.Extras
	HasExtrasFile bool
}

func (b *BridgeSettings) resolveFiatURL(s *sources) error {
	fiat := spinnaker.SpringProperty{Text: s.FiatURL, Origin: "--fiat-url"}
	if fiat.Text == "" {
		fiat = spinnaker.SpringProperty{Text: s.PreviousBridge.envValue(FiatURLEnvVar), Origin: PreviousBridgeSource}
		if s.Recorded != nil {
			fiat.Text, fiat.Origin, _ = s.keptVariable(FiatURLEnvVar)
		}
		if s.clouddriverConfig != nil && fiat.Text != "" {
			const key = "services.fiat.baseUrl"
			switch current := s.clouddriverConfig.IgnoringErrors().Get(key); {
			case current.Text == "" || current.Text == fiat.Text:
			case s.deployedConfig != nil && s.deployedConfig.IgnoringErrors().Get(key).Text == fiat.Text:
				fiat = current
			default:
				s.Warn("The bridge keeps its Fiat URL, which differs from Clouddriver's %s. To change it, pass --fiat-url.", key)
			}
		}
	}
	if fiat.Text == "" && s.clouddriverConfig != nil {
		if fiat = s.clouddriverConfig.Get("services.fiat.baseUrl"); s.clouddriverConfig.Err != nil {
			return fmt.Errorf("%w; pass --fiat-url", s.clouddriverConfig.Err)
		}
	}
	if b.FiatURL = fiat.Text; b.FiatURL != "" {
		// The bridge gets the URL in any case, so that enabling Fiat needs no other change.
		if s.clouddriverConfig != nil &&
			s.clouddriverConfig.IgnoringErrors().Get("services.fiat.enabled").Text == "false" {
			fiat.Text += " (disabled)"
		}
		s.RecordSetting("Fiat", fiat.Text, fiat.Origin)
	} else {
		if b.FiatURL = "http://spin-fiat:7003"; s.InstallMethod == spinnaker.Kustomize {
			b.FiatURL = "http://fiat:7003"
		}
		s.RecordDefault("Fiat", b.FiatURL, "--fiat-url")
	}
	return nil
}

func (b *BridgeSettings) readConfig(s *sources) (err error) {
	const setting = "Bridge configuration"
	if b.ConfigFile = s.BridgeConfigFile; b.ConfigFile != "" {
		if b.Config, err = textfile.ReadBytes(s.BridgeConfigFile); err == nil {
			_, err = yamledit.ParseUserFile(s.BridgeConfigFile, b.Config)
		}
		if err != nil {
			return report.InvalidOptionf("--bridge-config: %v; specify a %s file", err, BridgeConfigFile)
		}
		s.RecordSetting(setting, s.BridgeConfigFile, "--bridge-config")
		return nil
	}
	if s.Recorded != nil {
		s.RecordSetting(setting, OutputConfigFile, "the earlier output")
		b.Config, err = s.readOutputFile(OutputConfigFile, "--bridge-config")
		return err
	}
	data, err := s.readSecretOrConfigMap(spinnaker.ObjectRef{Kind: spinnaker.ConfigMapKind,
		Name: spinnaker.BridgeConfigMap})
	if b.Config = data[BridgeConfigFile]; b.Config != nil {
		s.RecordSetting(setting, "copied unchanged", "ConfigMap "+spinnaker.BridgeConfigMap)
	} else if s.cluster == nil {
		s.RecordDefault(setting, "default, replacing any installed one", "--bridge-config")
	}
	return err
}

// resolveHealthFailAfter takes the limit from the flag, the bridge configuration or the installed bridge. The variable
// would override the bridge configuration, so the output omits it unless the user has chosen a value.
func (b *BridgeSettings) resolveHealthFailAfter(s *sources) {
	const setting = "Fail after"
	configured := configuredValue(b.Config, "health", "failAfter")
	installed, source, _ := s.keptVariable(HealthFailAfterEnvVar)
	switch {
	case s.HealthFailAfter != "":
		b.HealthFailAfter = s.HealthFailAfter
		s.RecordSetting(setting, b.HealthFailAfter, "--fail-after")
		if configured != "" {
			s.Warn("--fail-after overrides health.failAfter in the bridge configuration. Remove one of them.")
		}
	case configured != "" && (s.BridgeConfigFile != "" || installed == ""):
		s.RecordSetting(setting, configured, "health.failAfter in the bridge configuration")
	case installed != "":
		b.HealthFailAfter = installed
		s.RecordSetting(setting, installed, source)
	default:
		s.RecordSetting(setting, defaultHealthFailAfter, "the bridge's default")
	}
	if b.HealthFailAfter == defaultHealthFailAfter && configured == "" {
		b.HealthFailAfter = ""
	}
}

// configuredValue returns a setting of a bridge configuration, or "" if it is not set.
func configuredValue(bridgeConfig []byte, section, key string) string {
	root, err := textfile.ParseYAMLDocument(BridgeConfigFile, bridgeConfig)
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

// IsReplacedByConfig reports whether the bridge configuration, or its default, replaces a variable of the installed
// bridge.
func (b BridgeSettings) IsReplacedByConfig(v corev1.EnvVar) bool {
	switch v.Name {
	case HealthFailAfterEnvVar:
		return v.Value == defaultHealthFailAfter || configuredValue(b.Config, "health", "failAfter") != ""
	case CacheModeEnvVar:
		return configuredValue(b.Config, "cache", "mode") != ""
	}
	return false
}
