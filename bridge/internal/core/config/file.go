package config

import (
	"fmt"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/internal/spelling"
	"github.com/fairlead/fairlead/internal/textfile"
	"github.com/fairlead/fairlead/internal/yamltree"
)

// decodeFile applies the settings in content to c. It returns their sources and their problems, or an error if content
// is not a YAML document.
func decodeFile(c *Config, file string, content []byte) (valueSources, []error, error) {
	r := &decoder{cfg: c, file: file, sources: valueSources{}}
	root, err := textfile.ParseYAMLDocument(file, content)
	if err != nil {
		return r.sources, nil, err
	}
	if root != nil {
		r.decodeSection(root, "")
	}
	return r.sources, r.problems, nil
}

// decodeSection decodes the keys of a section. path is empty for the top level, and otherwise ends in a dot.
func (r *decoder) decodeSection(n *yaml.Node, path string) {
	if yamltree.IsNull(n) {
		return
	}
	r.forEachKey(n, strings.TrimSuffix(path, "."), canonicalPath, func(name, value *yaml.Node, fullPath string) {
		switch {
		case isSection(fullPath + "."):
			r.decodeSection(value, fullPath+".")
		case findKey(fullPath) != nil:
			r.decodeSetting(findKey(fullPath), value)
		default:
			r.addProblem(name, yamltree.KeyForMessage(fullPath), "unknown setting%s", suggestKey(fullPath))
		}
	})
}

// decodeSetting decodes the value of one key. A null value counts as unset.
func (r *decoder) decodeSetting(k *Key, n *yaml.Node) {
	if yamltree.IsNull(n) {
		return
	}
	problemsBefore := len(r.problems)
	field := k.field(r.cfg)
	list, isList := field.(*[]string)
	policies, isPolicies := field.(*[]CachePolicy)
	ruleList, isRules := field.(listSetting)
	switch {
	case isRules:
		ruleList.decode(r, n, k.Path)
	case isPolicies:
		*policies = r.decodeCachePolicies(n)
	case isList && n.Kind == yaml.SequenceNode:
		*list = nil
		for _, item := range n.Content {
			if item = yamltree.ResolveAlias(item); item.Kind != yaml.ScalarNode || yamltree.IsNull(item) {
				r.addProblem(item, k.Path, "expected a list of strings")
				return
			}
			*list = append(*list, item.Value)
		}
	case n.Kind == yaml.ScalarNode && !isList:
		if err := setFromString(field, n.Value); err != nil {
			r.addProblem(n, k.Path, "%v", err)
		}
	default:
		r.addProblem(n, k.Path, "expected %s", describeType(field))
	}
	if len(r.problems) == problemsBefore {
		r.sources[k.Path] = r.sourceOf(n)
	}
}

// canonicalPath returns path with the capitalization that the key table uses.
func canonicalPath(path string) string {
	for _, known := range allPaths() {
		if strings.EqualFold(known, path) {
			return known
		}
	}
	return path
}

func isSection(prefix string) bool {
	for i := range keys {
		if strings.HasPrefix(keys[i].Path, prefix) {
			return true
		}
	}
	return false
}

func findKey(path string) *Key {
	for i := range keys {
		if keys[i].Path == path {
			return &keys[i]
		}
	}
	return nil
}

// suggestKey returns a hint for an unknown key: a key with the same name in another section, or a key with a similar
// spelling.
func suggestKey(path string) string {
	if path == "health.logLines" { // Only an account policy has this setting.
		return "; did you mean accounts.policies[].health.logLines?"
	}
	name := path[strings.LastIndexByte(path, '.')+1:]
	best, minDistance := "", len(path)/3+2
	for _, known := range allPaths() {
		d := spelling.EditDistance(strings.ToLower(path), strings.ToLower(known))
		if strings.EqualFold(name, known[strings.LastIndexByte(known, '.')+1:]) {
			d = min(d, 1)
		}
		if d < minDistance {
			best, minDistance = known, d
		}
	}
	if best == "" {
		return `; run "fairlead-bridge config keys" to list all settings`
	}
	return fmt.Sprintf("; did you mean %s?", best)
}

// allPaths returns the paths of all keys and of their sections.
func allPaths() []string {
	var list []string
	for _, k := range keys {
		list = append(list, k.Path)
		for section := k.Path; strings.Contains(section, "."); {
			section = section[:strings.LastIndexByte(section, '.')]
			list = append(list, section)
		}
	}
	return list
}
