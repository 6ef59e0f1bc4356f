package detect

import (
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
	"github.com/fairlead/fairlead/plugin-descriptor/deck/repository"
)

// DeckPluginConfigMap holds the repository from which Gate serves the Deck plugin. If the user has turned the plugin
// off, the repository is empty. If the ConfigMap is missing, the user has not chosen yet.
const DeckPluginConfigMap = "fairlead-deck-plugin"

// resolveDeckPlugin reports whether to install the Deck plugin.
func (s *sources) resolveDeckPlugin() (bool, error) {
	const setting, flag = "Deck plugin", "--deck-plugin"
	record := func(enabled bool, source string) (bool, error) {
		s.RecordSetting(setting, map[bool]string{true: "on", false: "off"}[enabled], source)
		return enabled, nil
	}
	if s.DeckPlugin != nil {
		return record(*s.DeckPlugin, flag)
	}
	if s.cluster == nil {
		s.RecordDefault(setting, "on", flag+"=false")
		return true, nil
	}
	ref := spinnaker.ObjectRef{Kind: spinnaker.ConfigMapKind, Name: DeckPluginConfigMap}
	installed, err := s.readSecretOrConfigMap(ref)
	if err != nil {
		return false, err
	}
	if installed == nil {
		return record(true, "the default")
	}
	return record(installed[repository.BundleFile] != nil, ref.String())
}

func (s *sources) lacksGate() bool {
	if s.Spinnaker == nil {
		return s.offlineRecord().LacksGate
	}
	return len(s.Spinnaker.ServiceDeployments("gate")) == 0
}
