package profile

import (
	"encoding/base64"
	"fmt"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/internal/yamltree"
)

// Objects returns the documents, with each Kubernetes List replaced by its items.
func Objects(documents []*yaml.Node) (objects []*yaml.Node) {
	for _, document := range documents {
		items, kind := NodeAt(document, "items"), scalarAt(document, "kind")
		if items.Kind != yaml.SequenceNode || kind != "" && !strings.HasSuffix(kind, "List") {
			objects = append(objects, document)
			continue
		}
		for _, item := range items.Content {
			if item = yamltree.ResolveAlias(item); item.Kind == yaml.MappingNode {
				objects = append(objects, item)
			}
		}
	}
	return objects
}

// IsSpinnakerService reports whether an object is a SpinnakerService, or an excerpt of one that has no kind.
func IsSpinnakerService(object *yaml.Node) bool {
	return scalarAt(object, "kind") == "SpinnakerService" ||
		NodeAt(object, "spec", "spinnakerConfig").Kind == yaml.MappingNode
}

// CheckSingleService returns an error if the profiles belong to more than one Spinnaker installation. It accepts a
// SpinnakerService together with its patches, which may omit the namespace.
func CheckSingleService(file string, profiles []Profile) error {
	for _, field := range []string{"name", "namespace"} {
		first := ""
		for _, p := range profiles {
			if p.Service == nil {
				continue
			}
			switch value := scalarAt(p.Service, "metadata", field); {
			case first == "":
				first = value
			case value != "" && value != first:
				return fmt.Errorf("%s contains several SpinnakerServices; specify a file with only one", file)
			}
		}
	}
	return nil
}

// ServiceProfiles returns the Clouddriver profiles that the user wrote in a SpinnakerService. If two profiles have the
// same name, the later one applies.
func ServiceProfiles(file string, service *yaml.Node) (profiles []Profile, err error) {
	config := NodeAt(service, "spec", "spinnakerConfig")
	for _, section := range []string{"profiles", "files"} {
		n := NodeAt(config, section)
		if n.Kind != 0 && n.Kind != yaml.MappingNode && !yamltree.IsNull(n) {
			return nil, fmt.Errorf("%s:%d: spec.spinnakerConfig.%s: expected a YAML mapping", file, n.Line, section)
		}
		for _, entry := range entries(n) {
			key := entry.Key.Value
			p := Profile{Name: key + "-local.yml", Origin: "profile " + key, Service: service}
			isProfile := true
			if section == "files" {
				p.Origin = "file " + key
				p.Name, isProfile = strings.CutPrefix(key, "profiles__")
			}
			if !isProfile || !isProfileName(p.Name) {
				continue
			}
			if p.Documents, err = EmbeddedDocuments(file, entry.Value); err != nil {
				return nil, fmt.Errorf("%s.%s: %w", section, key, err)
			}
			profiles = append(profiles, p)
		}
	}
	return profiles, nil
}

// dataProfiles returns the Clouddriver profiles in a ConfigMap or Secret.
func dataProfiles(file string, object *yaml.Node) (profiles []Profile, err error) {
	for _, section := range []string{"data", "stringData"} {
		for _, entry := range entries(NodeAt(object, section)) {
			p, value := Profile{Name: entry.Key.Value}, entry.Value
			if !isProfileName(p.Name) {
				continue
			}
			if section == "data" && scalarAt(object, "kind") == "Secret" {
				text, err := base64.StdEncoding.DecodeString(value.Value)
				if err != nil {
					return nil, fmt.Errorf("%s:%d: data.%s is not valid base64", file, value.Line, p.Name)
				}
				value = &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: string(text), Line: value.Line}
			}
			if p.Documents, err = EmbeddedDocuments(file, value); err != nil {
				return nil, fmt.Errorf("%s.%s: %w", section, p.Name, err)
			}
			profiles = append(profiles, p)
		}
	}
	return profiles, nil
}

// EmbeddedDocuments returns the documents of a profile that a manifest embeds as a mapping or as a string.
func EmbeddedDocuments(file string, n *yaml.Node) ([]*yaml.Node, error) {
	switch {
	case n.Kind == yaml.MappingNode:
		return []*yaml.Node{n}, nil
	case n.Kind != yaml.ScalarNode:
		return nil, fmt.Errorf("%s:%d: expected a YAML mapping or a string", file, n.Line)
	case yamltree.IsNull(n):
		return nil, nil
	}
	// Pad with empty lines, so that line numbers in a literal block match those in the file.
	documents, err := parseMappings(file, []byte(strings.Repeat("\n", n.Line)+n.Value))
	if n.Style&yaml.LiteralStyle == 0 {
		// The lines of any other string do not correspond to lines of the file, so refer to where the string starts.
		for _, document := range documents {
			setLine(document, n.Line)
		}
	}
	return documents, err
}

func setLine(n *yaml.Node, line int) {
	n.Line = line
	for _, child := range n.Content {
		setLine(child, line)
	}
}
