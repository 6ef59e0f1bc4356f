package config

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/internal/spelling"
	"github.com/fairlead/fairlead/internal/yamltree"
)

type decoder struct {
	cfg      *Config
	file     string
	problems []error
	sources  valueSources
	// omittedPrefix is left out of the paths in problems.
	omittedPrefix string
	// mistypedPaths lists the settings whose values have the wrong type. Further problems of such a setting would
	// describe its zero value, so they are omitted.
	mistypedPaths []string
}

// sourceOf returns the position of a node in the file.
func (r *decoder) sourceOf(node *yaml.Node) valueSource {
	return valueSource(fmt.Sprintf("%s:%d", r.file, node.Line))
}

// maxProblems limits the reported problems, because a few bytes of input can cause a long message.
const maxProblems = 200

func (r *decoder) addProblem(node *yaml.Node, path, format string, args ...any) {
	if len(r.problems) >= maxProblems || slices.Contains(r.mistypedPaths, path) {
		return
	}
	r.problems = append(r.problems, r.sourceOf(node).annotate(&groupspec.FieldError{
		Field: strings.TrimPrefix(path, r.omittedPrefix), Description: fmt.Sprintf(format, args...)}))
}

// forEachKey calls visit for each key of a YAML mapping. It passes the key's full path, normalized by
// canonicalize. It skips a key that repeats a setting.
func (r *decoder) forEachKey(
	n *yaml.Node, path string, canonicalize func(path string) string, visit func(name, value *yaml.Node, path string),
) {
	if n.Kind != yaml.MappingNode {
		r.addProblem(n, cmp.Or(path, "top level"), "expected a mapping")
		return
	}
	pathOf := func(name string) string { return canonicalize(strings.TrimPrefix(path+"."+name, ".")) }
	keys, invalidMerge := yamltree.MappingEntries(n, func(name string) string { return strings.ToLower(pathOf(name)) })
	if invalidMerge != nil {
		r.addProblem(invalidMerge, cmp.Or(path, "top level"), "expected a mapping after <<")
	}
	seen := map[string]bool{}
	for _, k := range keys {
		fullPath := pathOf(k.Key.Value)
		if seen[fullPath] {
			r.addProblem(k.Key, fullPath, "duplicate setting; remove one of the entries")
			continue
		}
		seen[fullPath] = true
		visit(k.Key, k.Value, fullPath)
	}
}

// listItems returns the items of a list. It reports a problem and returns nil if n is not a list.
func (r *decoder) listItems(n *yaml.Node, path string) []*yaml.Node {
	if yamltree.IsNull(n) {
		return nil
	}
	if n.Kind != yaml.SequenceNode {
		r.addProblem(n, path, "expected a list")
		return nil
	}
	items := make([]*yaml.Node, len(n.Content))
	for i, item := range n.Content {
		items[i] = yamltree.ResolveAlias(item)
	}
	return items
}

// decodeList returns the decoded items of a list. decodeItem receives each item with its indexed path.
func decodeList[T any](r *decoder, n *yaml.Node, path string, decodeItem func(*yaml.Node, string) T) (list []T) {
	for i, item := range r.listItems(n, path) {
		list = append(list, decodeItem(item, fmt.Sprintf("%s[%d]", path, i)))
	}
	return list
}

// fieldDecoder decodes the value of one key. The path is used in error messages.
type fieldDecoder = func(path string, value *yaml.Node)

// fieldDecoders maps the valid keys of a mapping to their decoders.
type fieldDecoders = map[string]fieldDecoder

// decoderFor returns a fieldDecoder that stores the decoded value in the pointer into. want describes the expected type
// in error messages.
func (r *decoder) decoderFor(want string, into any) fieldDecoder {
	return func(path string, n *yaml.Node) { r.decodeValue(n, path, want, into) }
}

// decodeMapping passes each value of a mapping to its decoder in fields, and reports unknown keys.
func (r *decoder) decodeMapping(n *yaml.Node, path string, fields fieldDecoders) {
	validKeys := slices.Sorted(maps.Keys(fields))
	canonicalize := func(fullPath string) string {
		for _, key := range validKeys {
			if strings.EqualFold(path+"."+key, fullPath) {
				return path + "." + key
			}
		}
		return fullPath
	}
	r.forEachKey(n, path, canonicalize, func(name, value *yaml.Node, fullPath string) {
		key := strings.TrimPrefix(fullPath, path+".")
		if decode, ok := fields[key]; ok {
			decode(fullPath, value)
			return
		}
		r.addProblem(name, strings.TrimSuffix(fullPath, key)+yamltree.KeyForMessage(key),
			"unknown setting (valid settings: %s)%s", strings.Join(validKeys, ", "), suggestField(key, validKeys))
	})
}

// suggestField returns a "did you mean" hint with the valid key closest to name, or "" if none is close.
func suggestField(name string, validKeys []string) string {
	if best := spelling.ClosestMatch(name, validKeys, len(name)/3+2); best != "" {
		return fmt.Sprintf("; did you mean %s?", best)
	}
	return ""
}

func (r *decoder) decodeValue(n *yaml.Node, path, want string, into any) {
	if yamltree.IsNull(n) {
		return
	}
	if err := decodeInto(into, n); err != nil {
		r.addProblem(n, path, "expected %s", want)
		r.mistypedPaths = append(r.mistypedPaths, path)
	}
}

// decodeInto decodes the YAML node n into a pointer. Unlike n.Decode, it also accepts numbers and booleans that are
// written as strings.
func decodeInto(into any, n *yaml.Node) error {
	if n.Kind != yaml.ScalarNode {
		return n.Decode(into)
	}
	switch target := into.(type) {
	case *bool:
		return setFromString(target, n.Value)
	case *uint32:
		number, err := strconv.ParseUint(strings.TrimSpace(n.Value), 10, 32)
		*target = uint32(number)
		return err
	}
	return n.Decode(into)
}
