package yamledit

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
	kubernetesyaml "sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/internal/safeyaml"
	"github.com/fairlead/fairlead/internal/yamltree"
)

// FromObject returns the tree of a value that has JSON tags.
func FromObject(value any) (*yaml.Node, error) {
	content, err := kubernetesyaml.Marshal(value)
	if err != nil {
		return nil, err
	}
	var document yaml.Node
	if err := safeyaml.Unmarshal(content, &document); err != nil {
		return nil, err
	}
	return Root(&document), nil
}

// ToObject decodes a tree into a value that has JSON tags. Its error quotes nothing, because the tree may have secrets.
func ToObject(n *yaml.Node, into any) error {
	content, err := yaml.Marshal(n)
	if cmp.Or(err, safeyaml.UnmarshalObject(content, into)) != nil {
		return fmt.Errorf("%s is invalid", cmp.Or(GetString(n, "metadata", "name"), ItemName(n), "a manifest"))
	}
	return nil
}

// Flatten returns the scalars below n that are not null, by paths such as "containers[NAME].args[0]".
func Flatten(n *yaml.Node) map[string]string {
	values := map[string]string{}
	var visit func(name string, n *yaml.Node)
	visit = func(name string, n *yaml.Node) {
		for key, value := range Entries(n) {
			visit(name+"."+key, value)
		}
		for i, item := range Items(n) {
			visit(name+"["+cmp.Or(GetString(item, "name"), strconv.Itoa(i))+"]", item)
		}
		if n != nil && n.Kind == yaml.ScalarNode && !yamltree.IsNull(n) {
			values[strings.TrimPrefix(name, ".")] = n.Value
		}
	}
	visit("", n)
	return values
}

// ConvertYAML11 rewrites the values that kustomize reads differently from kubectl and Spring, which use YAML 1.1, and
// reports whether there were any. Only kubectl also reads the letters y and n as booleans.
func ConvertYAML11(n *yaml.Node, withLetters bool) (edited bool) {
	for i, below := range n.Content {
		if n.Kind != yaml.MappingNode || i%2 == 1 {
			edited = ConvertYAML11(below, withLetters) || edited
		}
	}
	if n.Kind != yaml.ScalarNode || n.Style != 0 || len(n.Value) == 1 && !withLetters {
		return edited
	}
	switch {
	case slices.Contains([]string{"y", "Y", "yes", "Yes", "YES", "on", "On", "ON"}, n.Value):
		n.Tag, n.Value = "!!bool", "true"
	case slices.Contains([]string{"n", "N", "no", "No", "NO", "off", "Off", "OFF"}, n.Value):
		n.Tag, n.Value = "!!bool", "false"
	case n.Tag == "!!timestamp":
		n.Tag, n.Style = "!!str", yaml.DoubleQuotedStyle
	default:
		return false
	}
	return true
}
