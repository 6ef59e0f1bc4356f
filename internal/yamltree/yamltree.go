// Package yamltree traverses parsed YAML. It resolves aliases and merge keys ("<<"), and preserves source positions.
package yamltree

import (
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// ResolveAlias follows aliases and returns the node that they refer to.
func ResolveAlias(n *yaml.Node) *yaml.Node {
	for n.Kind == yaml.AliasNode {
		n = n.Alias
	}
	return n
}

// IsNull reports whether n is null, such as the value of a key without a value.
func IsNull(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.ShortTag() == "!!null" }

// MappingEntry is a key and its value in a YAML mapping, with aliases resolved. Key is the key's node, which has the
// source position.
type MappingEntry struct{ Key, Value *yaml.Node }

// CaseSensitive returns name unchanged. Pass it to MappingEntries as the fold argument to compare keys
// case-sensitively.
func CaseSensitive(name string) string { return name }

// MappingEntries returns the entries of a mapping. The mapping's own entries come first, in order, followed by the
// entries from merge keys ("<<"). Own entries override merged entries, and earlier merged entries override later ones.
// Keys are compared after applying fold.
//
// A duplicate key in the mapping itself is returned twice, because callers handle duplicates differently. invalid is
// the first merged value that is not a mapping, or nil.
func MappingEntries(mapping *yaml.Node, fold func(name string) string) (keys []MappingEntry, invalid *yaml.Node) {
	seen := map[string]bool{}
	// Track visited mappings, because merge keys can form a cycle or name the same mapping twice.
	visited := map[*yaml.Node]bool{}
	var visit func(from *yaml.Node)
	visit = func(from *yaml.Node) {
		visited[from] = true
		var merged []*yaml.Node
		for i := 0; from.Kind == yaml.MappingNode && i+1 < len(from.Content); i += 2 {
			name, value := ResolveAlias(from.Content[i]), ResolveAlias(from.Content[i+1])
			folded := fold(name.Value)
			switch {
			case name.ShortTag() == "!!merge" && value.Kind == yaml.SequenceNode:
				merged = append(merged, value.Content...)
			case name.ShortTag() == "!!merge":
				merged = append(merged, value)
			case from == mapping || !seen[folded]:
				seen[folded] = true
				keys = append(keys, MappingEntry{Key: name, Value: value})
			}
		}
		for _, m := range merged {
			m = ResolveAlias(m)
			if m.Kind != yaml.MappingNode && !IsNull(m) && invalid == nil {
				invalid = m
			}
			if !visited[m] {
				visit(m)
			}
		}
	}
	visit(mapping)
	return keys, invalid
}

// Lookup returns the entry at a case-insensitive path, or nil if there is none.
func Lookup(mapping *yaml.Node, path ...string) (found *MappingEntry) {
	if mapping == nil {
		return nil
	}
	for _, name := range path {
		keys, _ := MappingEntries(mapping, strings.ToLower)
		index := slices.IndexFunc(keys, func(k MappingEntry) bool {
			return strings.EqualFold(strings.TrimSpace(k.Key.Value), name)
		})
		if index < 0 {
			return nil
		}
		found, mapping = &keys[index], keys[index].Value
	}
	return found
}

// KeyForMessage returns a key as an error may quote it. Without a space after the colon, as in "{dsn:user:password}",
// the value is part of the key, so KeyForMessage omits everything after a separator.
func KeyForMessage(key string) string {
	end := strings.IndexAny(key, ":= ")
	if end < 0 || end == len(key)-1 {
		return key
	}
	return key[:end+1] + "…"
}
