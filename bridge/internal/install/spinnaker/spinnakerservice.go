package spinnaker

import (
	"cmp"
	"fmt"
	"maps"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/bridge/internal/base/profile"
	"github.com/fairlead/fairlead/bridge/internal/install/yamledit"
	"github.com/fairlead/fairlead/internal/yamltree"
)

// readSpinnakerService converts a SpinnakerService to the Halyard configuration that the Spinnaker Operator derives
// from it. file is used only in errors.
func readSpinnakerService(file string, service *yaml.Node) (*HalyardConfig, error) {
	config := yamledit.Get(service, "spec", "spinnakerConfig")
	h := &HalyardConfig{deployment: yamledit.Get(config, "config"), Profiles: map[string]ProfileFile{},
		ServiceSettings: map[string]*yaml.Node{}, patches: yamledit.Get(service, "spec", "kustomize"),
		spec: yamledit.Get(service, "spec")}
	profiles, err := profile.ServiceProfiles(file, service)
	if err != nil {
		return nil, err
	}
	for _, p := range profiles {
		var content []byte
		for _, document := range p.Documents {
			text, err := yaml.Marshal(yamledit.Clone(document))
			if err != nil {
				return nil, err
			}
			content = fmt.Appendf(content, "---\n%s", text)
		}
		h.Profiles[p.Name] = ProfileFile{Content: content, Origin: p.Origin + " of the SpinnakerService"}
	}
	maps.Insert(h.ServiceSettings, yamledit.Entries(yamledit.Get(config, "service-settings")))
	for _, name := range AllClouddriverServices() {
		if n := yamledit.Get(config, "files", "service-settings__"+name+".yml"); n != nil &&
			h.ServiceSettings[name] == nil {
			documents, _ := profile.EmbeddedDocuments(file, n) // Halyard validates the file.
			h.ServiceSettings[name] = cmp.Or(documents...)
		}
	}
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

// Mentions reports whether a key or a value of the SpinnakerService, such as a patch, contains text.
func (h *HalyardConfig) Mentions(text string) (found bool) {
	if h.spec != nil {
		yamledit.Walk(h.spec, func(n *yaml.Node) { found = found || strings.Contains(n.Value, text) })
	}
	return found
}

// textProfile is a profile that a SpinnakerService has as a string at spec.spinnakerConfig.SECTION.KEY.
type textProfile struct{ name, section, key string }

// textProfiles returns the profiles that Fairlead cannot patch. Kustomize cannot merge a patch into a string, and a
// profile under files replaces the one under profiles.
func textProfiles(service *yaml.Node) (found []textProfile) {
	for _, name := range []string{"clouddriver", "spinnaker"} {
		for _, p := range []textProfile{{name, "profiles", name}, {name, "files", "profiles__" + name + "-local.yml"}} {
			n := yamledit.Get(service, "spec", "spinnakerConfig", p.section, p.key)
			if n != nil && n.Kind == yaml.ScalarNode && !yamltree.IsNull(n) {
				found = append(found, p)
			}
		}
	}
	return found
}

// prepareForKustomize edits a SpinnakerService so that it can be patched and applied, and reports whether that was
// necessary. It converts string profiles to mappings, and removes the fields that the API server sets. With an old
// resourceVersion, "kubectl apply" would fail.
func prepareForKustomize(file string, service *yaml.Node) (edited bool, err error) {
	config := yamledit.Get(service, "spec", "spinnakerConfig")
	for _, p := range textProfiles(service) {
		text := yamledit.Get(config, p.section, p.key)
		documents, err := profile.EmbeddedDocuments(file, text)
		if err != nil {
			return false, err
		}
		if len(documents) > 1 {
			return false, fmt.Errorf("%s:%d: %s.%s has several YAML documents; combine them into one", file,
				documents[1].Line, p.section, p.key)
		}
		if hidden := yamledit.Get(config, "profiles", p.name); hidden != nil && len(hidden.Content) > 0 {
			return false, fmt.Errorf("%s:%d: files.%s hides profiles.%s; combine them in spec.spinnakerConfig.profiles.%[4]s",
				file, text.Line, p.key, p.name)
		}
		converted := yamledit.Clone(append(documents, yamledit.Mapping())[0])
		yamledit.ConvertYAML11(converted, false)
		yamledit.RemoveKeys(yamledit.Get(config, p.section), p.key)
		yamledit.Set(yamledit.EnsureMapping(config, "profiles"), p.name, converted)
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
		found := textProfiles(service)
		if len(found) == 0 {
			return nil
		}
		p := found[0]
		for _, source := range b.sourceFiles {
			if fileContains(source, p.key+": |") || p.section == "files" && fileContains(source, p.key) {
				file = source
			}
		}
		return fmt.Errorf("%s: kustomize cannot add Fairlead to spec.spinnakerConfig.%s.%s, because it is a string; "+
			"write the profile as a YAML mapping in spec.spinnakerConfig.profiles.%s", file, p.section, p.key, p.name)
	}
	converted := yamledit.ConvertYAML11(&yaml.Node{Kind: yaml.SequenceNode, Content: objects}, true)
	edited, err := prepareForKustomize(file, service)
	if err == nil && (edited || converted) {
		b.SpinnakerServiceYAML, err = yamledit.Encode(objects, false)
	}
	return err
}
