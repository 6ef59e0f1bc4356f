package render

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/bridge/internal/install/detect"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
	"github.com/fairlead/fairlead/bridge/internal/install/yamledit"
	"github.com/fairlead/fairlead/operator"
	"github.com/fairlead/fairlead/plugin-descriptor/deck"
	"github.com/fairlead/fairlead/plugin-descriptor/deck/repository"
)

// deckPluginMountPath is where Halyard and the operators mount the repository in Gate's container.
const deckPluginMountPath = "/opt/fairlead/deck"

// deckPluginRenderer configures Gate to serve the Deck plugin. A method that returns an error leaves files unchanged.
type deckPluginRenderer struct {
	*renderer
	files, templates FileSet
	// profile holds Gate's settings for a repository at deckPluginMountPath.
	profile *File
}

// addDeckPlugin adds the Deck plugin's ConfigMap, and configures Gate to serve it. Fairlead works without the plugin,
// so a Gate that cannot be configured causes only a warning.
func (r *renderer) addDeckPlugin(files FileSet) error {
	if !r.DeckPlugin {
		// The empty repository records the choice, and removes the plugin from a Gate that still mounts the ConfigMap.
		r.addDeckPluginConfigMap(files, map[string][]byte{repository.IndexFile: []byte("[]\n")})
		return nil
	}
	data, err := repository.Files(deck.Script())
	if err != nil {
		return err
	}
	if r.InstallMethod == spinnaker.Kustomize {
		data["gate.yml"] = repository.GateProfile(spinnaker.ConfigDirectory + "/fairlead")
	}
	r.addDeckPluginConfigMap(files, data)

	profile, err := yamledit.Parse(repository.GateProfile(deckPluginMountPath))
	if err != nil {
		return err
	}
	d := deckPluginRenderer{renderer: r, files: files, templates: FileSet{}, profile: &File{documents: profile}}
	if err := r.addEmbeddedFiles(d.templates, "", operator.Files, "deck-plugin"); err != nil {
		return err
	}
	if err := d.configureGate(); err != nil {
		r.Warn("Cannot add the Deck plugin to Gate: %v. Fairlead works without it. To add it manually, see "+
			"docs/reference/installation.md#the-deck-plugin.", err)
	} else if r.Spinnaker != nil && len(r.Spinnaker.ServiceDeployments("deck")) == 0 {
		r.Notes = append(r.Notes, "No Deck Deployment was found. Any Deck that uses this Gate loads the Deck plugin.")
	}
	return nil
}

func (r *renderer) addDeckPluginConfigMap(files FileSet, data map[string][]byte) {
	generator := yamledit.Mapping("name", detect.DeckPluginConfigMap)
	generator.HeadComment = "The repository from which Gate serves the Deck plugin. Gate reloads it every minute."
	r.setNamespace(generator)
	for _, name := range slices.Sorted(maps.Keys(data)) {
		files[componentDir+"/deck/"+name] = &File{RawContent: data[name]}
		yamledit.PutItem(generator, "files", yamledit.Scalar("deck/"+name))
	}
	yamledit.Set(yamledit.EnsureMapping(generator, "options"), "disableNameSuffixHash",
		&yaml.Node{Kind: yaml.ScalarNode, Value: "true"})
	yamledit.PutItem(files[componentDir+"/"+KustomizationFile].root(), "configMapGenerator", generator)
}

func (d deckPluginRenderer) configureGate() error {
	hal := cmp.Or(d.Base.Halyard, &spinnaker.HalyardConfig{DeploymentName: "default"})
	switch {
	case d.LacksGate:
		return errors.New("no Gate Deployment was found")
	case hal.Gate.Err != nil:
		return hal.Gate.Err
	case d.InstallMethod == spinnaker.Halyard:
		return d.mergeHalyardFiles(hal)
	case d.InstallMethod == spinnaker.Operator:
		d.patchSpinnakerService()
		return nil
	}
	return d.patchDeployments()
}

// patchDeployments adds the repository and the profile to the configuration volume of each Gate.
func (d deckPluginRenderer) patchDeployments() error {
	byIndex := map[int][]string{0: {"gate"}}
	if d.Spinnaker != nil {
		clear(byIndex)
		for _, gate := range d.Spinnaker.ServiceDeployments("gate") {
			index := d.configVolumeIndex(gate)
			if index < 0 {
				return fmt.Errorf("the volume of Deployment %s at %s is not a projected volume", gate.Name,
					spinnaker.ConfigDirectory)
			}
			byIndex[index] = append(byIndex[index], gate.Name)
		}
	}
	patches, err := configVolumePatches(d.templates["kustomize.yml"].root(), byIndex)
	if err != nil {
		return err
	}
	list := yamledit.Get(d.files[componentDir+"/"+KustomizationFile].root(), "patches")
	list.Content = slices.Concat(patches, list.Content)
	return nil
}

func (d deckPluginRenderer) patchSpinnakerService() {
	profiles := yamledit.Get(d.files[componentDir+"/profile.yml"].root(), "spec", "spinnakerConfig", "profiles")
	yamledit.Set(profiles, "gate", d.profile.root())
	d.files[componentDir+"/gate.yml"] = d.templates["operator-patch.yml"]
	component := d.files[componentDir+"/"+KustomizationFile].root()
	yamledit.PutItem(yamledit.FindItem(yamledit.Get(component, "configMapGenerator"), "fairlead-patches"), "files",
		yamledit.Scalar("gate.yml"))
	replacements := yamledit.Get(component, "replacements")
	replacements.Content = append(replacements.Content, d.templates["operator-replacement.yml"].root())
}

func (d deckPluginRenderer) mergeHalyardFiles(hal *spinnaker.HalyardConfig) error {
	profile, err := mergeProfile(hal.Gate.Profile, d.profile)
	if err != nil {
		return err
	}
	settings := &File{documents: []*yaml.Node{yamledit.NewDocument()}}
	if own := hal.Gate.ServiceSettings; own != nil {
		if err := CheckDuplicateKeys(spinnaker.GateSettingsPath, own); err != nil {
			return err
		}
		settings = &File{documents: []*yaml.Node{yamledit.Clone(own)}, IsSensitive: true}
	}
	yamledit.PutItem(yamledit.EnsureMapping(settings.root(), "kubernetes"), "volumes",
		yamledit.Mapping("id", detect.DeckPluginConfigMap, "type", "configMap", "mountPath", deckPluginMountPath))
	directory := HalyardDir + "/" + hal.DeploymentName + "/"
	d.files[directory+spinnaker.GateProfilePath], d.files[directory+spinnaker.GateSettingsPath] = profile, settings
	return nil
}
