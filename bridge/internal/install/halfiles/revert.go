package halfiles

import (
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/bridge/internal/install/extras"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
	"github.com/fairlead/fairlead/bridge/internal/install/yamledit"
)

// Revert returns the files that change if Fairlead is removed, by their path in Halyard's directory. A file without
// content is to be deleted.
func Revert(hal *spinnaker.HalyardConfig) (map[string][]byte, error) {
	record, err := Load(hal)
	if err != nil {
		return nil, err
	}
	files := map[string][]byte{}
	if err := yamledit.CheckDuplicateKeys("config", hal.Document); err != nil {
		return nil, err
	}
	config := yamledit.Clone(hal.Document)
	deployment := yamledit.FindItem(yamledit.Get(yamledit.Root(config), "deploymentConfigurations"), hal.DeploymentName)
	if revertEnvironment(yamledit.Get(deployment, "deploymentEnvironment")) {
		if files["config"], err = yamledit.Encode([]*yaml.Node{config}, true); err != nil {
			return nil, err
		}
	}
	for _, file := range spinnaker.EditedHalyardFiles() {
		content, changed, err := record.revertFile(file, hal.Files[file])
		if err != nil {
			return nil, err
		}
		if changed {
			files[hal.DeploymentName+"/"+file] = content
		}
	}
	if _, found := hal.Files[spinnaker.HalyardRecordFile]; found {
		files[hal.DeploymentName+"/"+spinnaker.HalyardRecordFile] = nil
	}
	return files, nil
}

func isFairleadSetting(name string) bool {
	return slices.ContainsFunc([]string{"plugins.Fairlead.Bridge", "deck-proxy.plugins.Fairlead.Deck",
		"repositories.fairlead"}, func(prefix string) bool {
		return strings.HasPrefix(spinnaker.NormalizeKey(name),
			spinnaker.NormalizeKey("spinnaker.extensibility."+prefix))
	})
}

func (r *Record) revertFile(file string, content []byte) (reverted []byte, changed bool, err error) {
	documents, err := yamledit.ParseUserFile(file, content)
	if err != nil {
		return nil, false, err
	}
	var kept []*yaml.Node
	for _, document := range documents {
		if err := yamledit.CheckDuplicateKeys(file, document); err != nil {
			return nil, false, err
		}
		document = yamledit.Clone(document)
		added := map[*yaml.Node]bool{}
		for _, s := range Settings(document) {
			if i := r.index(file, s); i >= 0 && r.Changes[i].Previous != nil {
				s.Node.Value, s.Node.Tag, changed = *r.Changes[i].Previous, "", true
			} else if i >= 0 {
				added[s.Node] = true
			}
		}
		changed = yamledit.Prune(yamledit.Root(document), "", func(name string, n *yaml.Node) bool {
			return added[n] || isFairleadSetting(name) ||
				name == "kubernetes.volumes" && extras.IsGeneratedVolume(yamledit.ItemName(n)) ||
				name == "kubernetes.podLabels."+spinnaker.AgentsLabel ||
				// Clouddriver does not start if a health group names a missing indicator.
				strings.HasPrefix(name, "management.endpoint.health.group.") && n.Value == "fairlead"
		}) || changed
		if len(yamledit.Root(document).Content) > 0 {
			kept = append(kept, document)
		}
	}
	if len(kept) > 0 {
		reverted, err = yamledit.Encode(kept, false)
	} else if changed && documents[0].HeadComment != "" {
		reverted = []byte(documents[0].HeadComment + "\n")
	}
	return reverted, changed, err
}

func revertEnvironment(environment *yaml.Node) (changed bool) {
	for section, container := range map[string]string{"initContainers": spinnaker.PluginContainerName,
		"sidecars": spinnaker.BridgeContainerName} {
		lists := yamledit.Get(environment, section)
		isOurs := func(_ string, n *yaml.Node) bool { return yamledit.ItemName(n) == container }
		if !yamledit.Prune(lists, "", isOurs) {
			continue
		}
		changed = true
		// An install can copy the shared list for a service.
		shared := yamledit.Get(lists, spinnaker.SharedHalyardKey)
		for _, service := range spinnaker.AllClouddriverServices() {
			if own := yamledit.Get(lists, "spin-"+service); own != nil && shared != nil &&
				maps.Equal(yamledit.Flatten(own), yamledit.Flatten(shared)) {
				yamledit.RemoveKeys(lists, "spin-"+service)
			}
		}
	}
	return changed
}
