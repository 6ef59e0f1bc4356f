package join

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
	"k8s.io/apimachinery/pkg/util/json"

	"github.com/fairlead/fairlead/agent/deploy"
	"github.com/fairlead/fairlead/internal/safeyaml"
)

// yamlDocument is a YAML resource that keeps its key order and comments when it is edited. Errors from edits are
// collected in err, and encodeDocuments returns them.
type yamlDocument struct {
	root *yaml.Node
	err  error
}

// parseDocuments parses a stream of YAML documents.
func parseDocuments(content []byte) ([]*yamlDocument, error) {
	nodes, err := safeyaml.Parse(content)
	if err != nil {
		return nil, err
	}
	var documents []*yamlDocument
	for _, node := range nodes {
		documents = append(documents, &yamlDocument{root: node.Content[0]})
	}
	return documents, nil
}

// loadEmbeddedResources reads embedded files below agent/deploy/kustomize, and returns their resources by kind.
func loadEmbeddedResources(files ...string) (map[string]*yamlDocument, error) {
	byKind := map[string]*yamlDocument{}
	for _, file := range files {
		content, err := deploy.Manifests.ReadFile("kustomize/" + file)
		if err != nil {
			return nil, err
		}
		documents, err := parseDocuments(content)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		for _, d := range documents {
			byKind[d.find("kind").Value] = d
		}
	}
	return byKind, nil
}

// find returns the node at a path such as "spec/containers/agent". List items are selected by their name field.
func (d *yamlDocument) find(path string) *yaml.Node {
	node := d.root
	for step := range strings.FieldsFuncSeq(path, func(r rune) bool { return r == '/' }) {
		if node = findChild(node, step); node == nil {
			d.err = errors.Join(d.err, fmt.Errorf("the embedded manifest has no field %s", path))
			return &yaml.Node{}
		}
	}
	return node
}

func findChild(parent *yaml.Node, name string) *yaml.Node {
	if parent.Kind == yaml.SequenceNode {
		for _, item := range parent.Content {
			if itemName := findChild(item, "name"); itemName != nil && itemName.Value == name {
				return item
			}
		}
	} else if i := keyIndex(parent, name); i >= 0 {
		return parent.Content[i+1]
	}
	return nil
}

func keyIndex(mapping *yaml.Node, key string) int {
	for i := 0; i+1 < len(mapping.Content); i += 2 {
		if mapping.Content[i].Value == key {
			return i
		}
	}
	return -1
}

func (d *yamlDocument) newNode(value any) *yaml.Node {
	node := &yaml.Node{}
	d.err = errors.Join(d.err, node.Encode(value))
	return node
}

// toFields returns the JSON fields of a value, because Kubernetes types have no YAML tags.
func (d *yamlDocument) toFields(value any) (fields map[string]any) {
	text, err := json.Marshal(value)
	d.err = errors.Join(d.err, err, json.Unmarshal(text, &fields))
	return fields
}

// set adds or replaces a key in the mapping at a path.
func (d *yamlDocument) set(path, key string, value any) {
	mapping, node := d.find(path), d.newNode(value)
	if i := keyIndex(mapping, key); i >= 0 {
		mapping.Content[i+1] = node
		return
	}
	mapping.Content = append(mapping.Content, d.newNode(key), node)
}

// remove deletes keys from the mapping at a path.
func (d *yamlDocument) remove(path string, keys ...string) {
	mapping := d.find(path)
	for _, key := range keys {
		if i := keyIndex(mapping, key); i >= 0 {
			mapping.Content = slices.Delete(mapping.Content, i, i+2)
		}
	}
}

// encodeDocuments returns the documents as one YAML stream.
func encodeDocuments(documents ...*yamlDocument) (string, error) {
	var text strings.Builder
	encoder := yaml.NewEncoder(&text)
	encoder.SetIndent(2)
	for _, d := range documents {
		if err := errors.Join(d.err, encoder.Encode(d.root)); err != nil {
			return "", err
		}
	}
	err := encoder.Close()
	return text.String(), err
}
