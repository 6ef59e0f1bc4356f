package spinnaker

import (
	"cmp"
	"fmt"
	"maps"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/bridge/internal/maintenance/install/yamledit"
	"github.com/fairlead/fairlead/bridge/internal/profile"
	"github.com/fairlead/fairlead/internal/yamltree"
)

// readSpinnakerService converts a SpinnakerService to the Halyard configuration that the Spinnaker Operator derives
// from it. file is used only in errors.
func readSpinnakerService(file string, service *yaml.Node) (*HalyardConfig, error) {
	config := yamledit.Get(service, "spec", "spinnakerConfig")
	h := &HalyardConfig{deployment: yamledit.Get(config, "config"), Profiles: map[string]ProfileFile{},
		ServiceSettings: map[string]*yaml.Node{}, patches: yamledit.Get(service, "spec", "kustomize")}
	profiles, err := profile.ServiceProfiles(file, service)
	if err != nil {
		return nil, err
	}
	for _, p := range profiles {
		var content []byte
		for _, document := range p.Documents {
			if err := yamltree.CheckAliases(document, yamledit.MaxValues); err != nil {
				return nil, fmt.Errorf("%s: %s: %w", file, p.Origin, err)
			}
			text, err := yaml.Marshal(yamledit.Clone(document))
			if err != nil {
				return nil, err
			}
			content = fmt.Appendf(content, "---\n%s", text)
		}
		h.Profiles[p.Name] = ProfileFile{content, p.Origin + " of the SpinnakerService"}
	}
	maps.Insert(h.ServiceSettings, yamledit.Entries(yamledit.Get(config, "service-settings")))
	h.Gate.Err = checkOperatorGate(config)
	return h, nil
}

// PodAnnotation returns an annotation of a service's pods, from its service settings or from the operator's strategic
// merge patches. It returns "" if neither sets it.
func (h *HalyardConfig) PodAnnotation(service, key string) string {
	value := yamledit.GetString(yamledit.Root(h.ServiceSettings[service]), "kubernetes", "podAnnotations", key)
	for _, patch := range yamledit.Items(yamledit.Get(h.patches, service, "deployment", "patchesStrategicMerge")) {
		documents, _ := yamledit.Parse([]byte(patch.Value)) // The operator rejects an invalid patch.
		for _, document := range documents {
			annotations := yamledit.Get(yamledit.Root(document), "spec", "template", "metadata", "annotations")
			value = cmp.Or(yamledit.GetString(annotations, key), value)
		}
	}
	return value
}

// stringProfiles returns the names of the profiles that Fairlead patches and that a SpinnakerService has as strings.
// Kustomize cannot merge a patch into a string.
func stringProfiles(service *yaml.Node) (names []string) {
	for _, name := range []string{"clouddriver", "spinnaker"} {
		n := yamledit.Get(service, "spec", "spinnakerConfig", "profiles", name)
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
	profiles := yamledit.Get(service, "spec", "spinnakerConfig", "profiles")
	for _, name := range stringProfiles(service) {
		documents, err := profile.EmbeddedDocuments(file, yamledit.Get(profiles, name))
		if err != nil {
			return false, err
		}
		if len(documents) > 1 {
			return false, fmt.Errorf("%s:%d: profiles.%s has several YAML documents; combine them into one", file,
				documents[1].Line, name)
		}
		yamledit.Set(profiles, name, yamledit.Clone(append(documents, yamledit.Mapping())[0]))
		edited = true
	}
	if metadata := yamledit.Get(service, "metadata"); yamledit.Get(metadata, "resourceVersion") != nil ||
		yamledit.Get(metadata, "uid") != nil {
		yamledit.RemoveKeys(service, "status")
		yamledit.RemoveKeys(metadata, "resourceVersion", "uid", "generation", "creationTimestamp", "managedFields",
			"selfLink")
		yamledit.RemoveKeys(yamledit.Get(metadata, "annotations"), "kubectl.kubernetes.io/last-applied-configuration")
		edited = true
	}
	return edited, nil
}

// loadSpinnakerService reads the base's SpinnakerService, which is one of objects. If the base is a file that kustomize
// cannot use as it is, loadSpinnakerService rewrites the copy of that file.
func (b *Base) loadSpinnakerService(file string, service *yaml.Node, objects []*yaml.Node) (err error) {
	b.InstallMethod, b.Namespace = Operator, yamledit.GetString(service, "metadata", "namespace")
	if b.Halyard, err = readSpinnakerService(file, service); err != nil {
		return err
	}
	if b.SpinnakerServiceYAML == nil {
		if names := stringProfiles(service); len(names) > 0 {
			return fmt.Errorf("%s: kustomize cannot add Fairlead to spec.spinnakerConfig.profiles.%s, because it is a "+
				"string; write the profile as a YAML mapping", file, names[0])
		}
		return nil
	}
	if b.IsRewritten, err = prepareForKustomize(file, service); err == nil && b.IsRewritten {
		b.SpinnakerServiceYAML, err = yamledit.Encode(objects, false)
	}
	return err
}
