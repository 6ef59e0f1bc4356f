package install

import (
	"fmt"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/bridge/internal/profile"
	"github.com/fairlead/fairlead/internal/yamltree"
)

// readSpinnakerService converts a SpinnakerService to the Halyard configuration that the Spinnaker Operator derives
// from it. file is used only in errors.
func readSpinnakerService(file string, service *yaml.Node) (*halyardConfig, error) {
	config := nodeAt(service, "spec", "spinnakerConfig")
	h := &halyardConfig{deployment: nodeAt(config, "config"), profiles: map[string]profileFile{},
		serviceSettings: map[string]*yaml.Node{}}
	profiles, err := profile.ServiceProfiles(file, service)
	if err != nil {
		return nil, err
	}
	for _, p := range profiles {
		var content []byte
		for _, document := range p.Documents {
			if err := yamltree.CheckAliases(document, maxYAMLValues); err != nil {
				return nil, fmt.Errorf("%s: %s: %w", file, p.Origin, err)
			}
			text, err := yaml.Marshal(cloneNode(document))
			if err != nil {
				return nil, err
			}
			content = fmt.Appendf(content, "---\n%s", text)
		}
		h.profiles[p.Name] = profileFile{content, p.Origin + " of the SpinnakerService"}
	}
	for name, settings := range mappingEntries(nodeAt(config, "service-settings")) {
		h.serviceSettings[name] = settings
	}
	return h, nil
}

// stringProfiles returns the names of the profiles that Fairlead patches and that a SpinnakerService has as strings.
// Kustomize cannot merge a patch into a string.
func stringProfiles(service *yaml.Node) (names []string) {
	for _, name := range []string{"clouddriver", "spinnaker"} {
		n := nodeAt(service, "spec", "spinnakerConfig", "profiles", name)
		if n != nil && n.Kind == yaml.ScalarNode && !yamltree.IsNull(n) {
			names = append(names, name)
		}
	}
	return names
}

// prepareForKustomize edits a SpinnakerService so that it can be patched and applied, and reports whether that was
// necessary. It converts string profiles to mappings, and removes the fields that the API server sets. With an old
// resourceVersion, "kubectl apply" would fail.
func prepareForKustomize(file string, service *yaml.Node) (edited bool, err error) {
	profiles := nodeAt(service, "spec", "spinnakerConfig", "profiles")
	for _, name := range stringProfiles(service) {
		documents, err := profile.EmbeddedDocuments(file, nodeAt(profiles, name))
		if err != nil {
			return false, err
		}
		if len(documents) > 1 {
			return false, fmt.Errorf("%s:%d: profiles.%s has several YAML documents; combine them into one", file,
				documents[1].Line, name)
		}
		setKey(profiles, name, cloneNode(append(documents, mappingNode())[0]))
		edited = true
	}
	if metadata := nodeAt(service, "metadata"); nodeAt(metadata, "resourceVersion") != nil ||
		nodeAt(metadata, "uid") != nil {
		removeKeys(service, "status")
		removeKeys(metadata, "resourceVersion", "uid", "generation", "creationTimestamp", "managedFields", "selfLink")
		removeKeys(nodeAt(metadata, "annotations"), "kubectl.kubernetes.io/last-applied-configuration")
		edited = true
	}
	return edited, nil
}

// loadSpinnakerService reads the base's SpinnakerService, which is one of objects. If the base is a file that kustomize
// cannot use as it is, loadSpinnakerService rewrites the copy of that file.
func (b *baseConfig) loadSpinnakerService(file string, service *yaml.Node, objects []*yaml.Node) (err error) {
	b.installMethod, b.namespace = Operator, scalarAt(service, "metadata", "namespace")
	if b.halyard, err = readSpinnakerService(file, service); err != nil {
		return err
	}
	if b.spinnakerServiceYAML == nil {
		if names := stringProfiles(service); len(names) > 0 {
			return fmt.Errorf("%s: kustomize cannot add Fairlead to spec.spinnakerConfig.profiles.%s, because it is a "+
				"string; write the profile as a YAML mapping", file, names[0])
		}
		return nil
	}
	if b.isRewritten, err = prepareForKustomize(file, service); err == nil && b.isRewritten {
		b.spinnakerServiceYAML, err = encodeYAML(objects, false)
	}
	return err
}
