package config

import (
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/internal/spelling"
)

// environmentPrefix is the prefix of variables that set keys. For example, FAIRLEAD_CLOUDDRIVER_GRPC sets
// clouddriver.grpc.
const environmentPrefix = "FAIRLEAD_"

// environmentSourceName replaces the file name in messages about environment variables.
const environmentSourceName = "environment " + environmentPrefix + "…"

// accountEnvVar is the environment variable that defines an account for the pod's own cluster. Its value is the
// account name. It lets an agent run without a configuration file.
const accountEnvVar = environmentPrefix + "ACCOUNT"

// inClusterAccountNode returns a configuration with one account for the cluster that the agent runs in.
func inClusterAccountNode(name string) *yaml.Node {
	text := func(value string) *yaml.Node { return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: value} }
	account := &yaml.Node{
		Kind:    yaml.MappingNode,
		Tag:     "!!map",
		Content: []*yaml.Node{text("name"), text(name), text("serviceAccount"), text("true")},
	}
	list := &yaml.Node{Kind: yaml.SequenceNode, Tag: "!!seq", Content: []*yaml.Node{account}}
	accounts := &yaml.Node{Kind: yaml.MappingNode, Tag: "!!map", Content: []*yaml.Node{text("accounts"), list}}
	return &yaml.Node{Kind: yaml.MappingNode, Tag: "!!map", Content: []*yaml.Node{text("kubernetes"), accounts}}
}

// treeFromEnvironment returns the settings from environment variables, or nil if there are none. A variable can hold a
// scalar or a comma-separated list of strings, but not a list of mappings such as accounts. If hasAccounts is true, the
// files already list accounts and FAIRLEAD_ACCOUNT is ignored.
func treeFromEnvironment(getenv func(string) string, hasAccounts bool) (*configTree, error) {
	root := &yaml.Node{Kind: yaml.MappingNode, Tag: "!!map"}
	addKeysFromEnvironment(root, knownKeys(), environmentPrefix, getenv)
	if name := strings.TrimSpace(getenv(accountEnvVar)); name != "" && !hasAccounts {
		mergeNodes(root, inClusterAccountNode(name))
	}
	if len(root.Content) == 0 {
		return nil, nil
	}
	content, err := yaml.Marshal(root)
	if err != nil {
		return nil, err
	}
	return parseTree(environmentSourceName, content)
}

func addKeysFromEnvironment(parent *yaml.Node, known map[string]keySpec, prefix string, getenv func(string) string) {
	for _, name := range slices.Sorted(maps.Keys(known)) {
		k, variable := known[name], prefix+strings.ToUpper(name)
		var value *yaml.Node
		switch k.valueType {
		case typeMapping:
			value = &yaml.Node{Kind: yaml.MappingNode, Tag: "!!map"}
			addKeysFromEnvironment(value, k.children, variable+"_", getenv)
			if len(value.Content) == 0 {
				continue
			}
		case typeMappingList, typeAny:
			continue
		default:
			text := strings.TrimSpace(getenv(variable))
			// Skip empty values and tcp:// values. Kubernetes injects variables such as NAME_PORT=tcp://... for each
			// Service, and their names can collide with a setting.
			if text == "" || strings.HasPrefix(text, "tcp://") {
				continue
			}
			value = &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: text}
			if k.valueType == typeStringList {
				value = splitList(text)
			}
		}
		parent.Content = append(parent.Content, &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: name}, value)
	}
}

// findMisspelledVariables returns a warning for each variable in environ that the agent ignores, and that resembles one
// of its own. The warnings omit the values, which can be secrets.
func findMisspelledVariables(environ []string) (notes []Note) {
	known := append(variableNames(knownKeys(), environmentPrefix),
		accountEnvVar, environmentPrefix+"TOKEN", environmentPrefix+"PIN")
	for _, variable := range slices.Sorted(slices.Values(environ)) {
		name, value, _ := strings.Cut(variable, "=")
		shortName, hasPrefix := strings.CutPrefix(name, environmentPrefix)
		isServiceLink := strings.HasSuffix(name, "_PORT") && strings.Contains(value, "://")
		if !hasPrefix || isServiceLink || slices.Contains(known, name) {
			continue
		}
		// Allow few edits, because Kubernetes, the CLI and the bridge have variables with the same prefix.
		maxEdits := min(len(shortName)/2, 2)
		if match := spelling.ClosestMatch(name, known, maxEdits+1); match != "" {
			notes = append(notes,
				Note{Key: name, Text: "unknown environment variable; did you mean " + match + "?", Warning: true})
		}
	}
	return notes
}

// variableNames returns the variables that addKeysFromEnvironment reads.
func variableNames(known map[string]keySpec, prefix string) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(known)) {
		variable := prefix + strings.ToUpper(name)
		switch known[name].valueType {
		case typeMapping:
			names = append(names, variableNames(known[name].children, variable+"_")...)
		case typeMappingList, typeAny:
		default:
			names = append(names, variable)
		}
	}
	return names
}

// splitList converts a comma-separated string to a YAML sequence.
func splitList(text string) *yaml.Node {
	list := &yaml.Node{Kind: yaml.SequenceNode, Tag: "!!seq"}
	for item := range strings.SplitSeq(text, ",") {
		if item = strings.TrimSpace(item); item != "" {
			list.Content = append(list.Content, &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: item})
		}
	}
	return list
}
