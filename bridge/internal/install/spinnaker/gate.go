package spinnaker

import (
	"errors"
	"path/filepath"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/bridge/internal/install/yamledit"
	"github.com/fairlead/fairlead/internal/textfile"
	"github.com/fairlead/fairlead/internal/yamltree"
)

// The paths of Gate's files in the directory of a Halyard deployment.
const (
	GateProfilePath  = "profiles/gate-local.yml"
	GateSettingsPath = "service-settings/gate.yml"
)

// GateConfig is the user's configuration of Gate, to which the Deck plugin is added.
type GateConfig struct {
	// Profile and ServiceSettings are set if Halyard's directory has these files.
	Profile         ProfileFile
	ServiceSettings *yaml.Node
	// Err is the reason why the configuration cannot be extended. It does not fail the install.
	Err error
}

// readHalyardGate reads Gate's files from the directory of a Halyard deployment.
func readHalyardGate(directory string) (gate GateConfig) {
	if file := filepath.Join(directory, GateProfilePath); IsFile(file) {
		gate.Profile.Origin = file
		gate.Profile.Content, gate.Err = textfile.ReadBytes(file)
	}
	if file := filepath.Join(directory, GateSettingsPath); IsFile(file) && gate.Err == nil {
		gate.ServiceSettings, gate.Err = readUserDocument(file)
	}
	return gate
}

// checkOperatorGate returns an error if a patch of profiles.gate would conflict with the user's profile, instead of
// being merged into it. config is the spinnakerConfig of a SpinnakerService.
func checkOperatorGate(config *yaml.Node) error {
	profile := yamledit.Get(config, "profiles", "gate")
	if yamledit.Get(config, "files", "profiles__gate-local.yml") != nil ||
		profile != nil && profile.Kind != yaml.MappingNode && !yamltree.IsNull(profile) {
		return errors.New("the SpinnakerService has Gate's profile as text, not as a mapping in " +
			"spec.spinnakerConfig.profiles.gate")
	}
	return nil
}
