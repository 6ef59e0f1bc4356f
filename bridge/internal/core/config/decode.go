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
	// earlierName is the name of the key that is being decoded, if the key has been renamed since.
	earlierName string
	// mistypedPaths lists the settings whose values have the wrong type. Further problems of such a setting would
	// describe its zero value, so they are omitted.
	mistypedPaths []string
}

// sourceOf returns the source of a node of the key that is being decoded.
func (r *decoder) sourceOf(node *yaml.Node) valueSource {
	return valueSource{location: fmt.Sprintf("%s:%d", r.file, node.Line), earlierName: r.earlierName}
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

// forEachKey calls visit for each key of a YAML mapping. It passes the key's full path, with the current name of a
// renamed key, and normalized by canonicalize. It skips a key that repeats a setting.
func (r *decoder) forEachKey(
	n *yaml.Node, path string, canonicalize func(path string) string, visit func(name, value *yaml.Node, path string),
) {
	if n.Kind != yaml.MappingNode {
		r.addProblem(n, cmp.Or(path, "top level"), "expected a mapping")
		return
	}
	pathOf := func(name string) string {
		return canonicalize(strings.TrimPrefix(path+"."+currentName(path, name), "."))
	}
	keys, invalidMerge := yamltree.MappingEntries(n, func(name string) string { return strings.ToLower(pathOf(name)) })
	if invalidMerge != nil {
		r.addProblem(invalidMerge, cmp.Or(path, "top level"), "expected a mapping after <<")
	}
	seen := map[string]yamltree.MappingEntry{}
	for _, k := range keys {
		fullPath := pathOf(k.Key.Value)
		first, isRepeated := seen[fullPath]
		switch {
		case isRepeated && strings.EqualFold(first.Key.Value, k.Key.Value):
			r.addProblem(k.Key, fullPath, "duplicate setting; remove one of the entries")
		case isRepeated && !yamltree.IsNull(first.Value):
			r.checkSameValue(first, k, fullPath)
		default:
			seen[fullPath] = k
			if currentName(path, k.Key.Value) != k.Key.Value {
				r.earlierName = k.Key.Value
			}
			visit(k.Key, k.Value, fullPath)
			r.earlierName = ""
		}
	}
}

// checkSameValue records a problem if the second name of a renamed setting has another value than the first. Every
// renamed setting is a scalar. A null value counts as unset.
func (r *decoder) checkSameValue(first, second yamltree.MappingEntry, path string) {
	if yamltree.IsNull(second.Value) {
		return
	}
	if first.Value.Kind != second.Value.Kind || !isSameValue(path, first.Value.Value, second.Value.Value) {
		r.addProblem(second.Key, path, "%s",
			describeConflict(first.Key.Value, first.Value.Value, second.Key.Value, second.Value.Value))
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
	r.decodeMappingWithAliases(n, path, fields, nil)
}

// decodeMappingWithAliases is like decodeMapping. names maps further accepted names to the keys of fields.
func (r *decoder) decodeMappingWithAliases(n *yaml.Node, path string, fields fieldDecoders, names map[string]string) {
	validKeys := slices.Sorted(maps.Keys(fields))
	canonicalize := func(fullPath string) string {
		for name, key := range names {
			if strings.EqualFold(path+"."+name, fullPath) {
				return path + "." + key
			}
		}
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
