package settings

import (
	"fmt"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/internal/textfile"
	"github.com/fairlead/fairlead/internal/yamltree"
)

// Profiles returns the documents of a profile of Clouddriver. Of a SpinnakerService, or of kubectl's list of them, it
// returns those of the profiles in it that Clouddriver reads.
func Profiles(file string, content []byte) ([]*yaml.Node, error) {
	documents, err := textfile.Documents(file, content)
	if err != nil {
		return nil, err
	}
	var profiles []*yaml.Node
	for _, document := range documents {
		objects := []*yaml.Node{document}
		if items := nodeAt(document, "items"); items.Kind == yaml.SequenceNode {
			objects = items.Content
		}
		isService := false
		for _, object := range objects {
			config := nodeAt(object, "spec", "spinnakerConfig")
			isService = isService || config.Kind == yaml.MappingNode
			inner, err := profilesOfService(file, config)
			if err != nil {
				return nil, err
			}
			profiles = append(profiles, inner...)
		}
		if !isService {
			profiles = append(profiles, document)
		}
	}
	return profiles, nil
}

// profilesOfService reads spec.spinnakerConfig, where a profile is a section or a text.
func profilesOfService(file string, config *yaml.Node) (profiles []*yaml.Node, err error) {
	for _, location := range [][2]string{{"profiles", ""}, {"files", "profiles__"}} {
		keys, _ := yamltree.Keys(nodeAt(config, location[0]), yamltree.Exactly)
		for _, k := range keys {
			name, ok := strings.CutPrefix(k.Name.Value, location[1])
			if !ok || !strings.HasPrefix(name, "clouddriver") && !strings.HasPrefix(name, "spinnaker") {
				continue
			}
			if k.Value.Kind != yaml.ScalarNode {
				profiles = append(profiles, k.Value)
				continue
			}
			// Empty lines in front make the lines of a block those of the file.
			inner, err := textfile.Documents(file, []byte(strings.Repeat("\n", k.Value.Line)+k.Value.Value))
			if err != nil {
				return nil, fmt.Errorf("%s.%s: %w", location[0], k.Name.Value, err)
			}
			profiles = append(profiles, inner...)
		}
	}
	return profiles, nil
}

// below is what stands in nested sections, or an empty node.
func nodeAt(n *yaml.Node, names ...string) *yaml.Node {
	for _, name := range names {
		keys, _ := yamltree.Keys(n, yamltree.Exactly)
		n = &yaml.Node{}
		for _, k := range keys {
			if k.Name.Value == name {
				n = k.Value
			}
		}
	}
	return n
}
