// Package yamltree goes through parsed YAML as people write it: with aliases, merged sections ("<<") and places.
package yamltree

import (
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Value follows aliases to the value that they stand for.
func Resolve(n *yaml.Node) *yaml.Node {
	for n.Kind == yaml.AliasNode {
		n = n.Alias
	}
	return n
}

// IsNull tells a key without a value.
func IsNull(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.ShortTag() == "!!null" }

// Key is one key of a section with its value, whose aliases are followed. Name has the key's place.
type Key struct{ Name, Value *yaml.Node }

// Exactly is for sections in which names that differ in their letters' case are different keys.
func CaseSensitive(name string) string { return name }

// Keys returns the keys of a section: its own in their order, then those that it merges. Own keys win over merged ones,
// and earlier merged ones over later ones. A key that the section itself has twice comes twice, because callers differ
// in what they make of it. Names that fold makes equal are one key.
//
// It also returns the first merged value that is no section, or nil.
func Keys(mapping *yaml.Node, fold func(name string) string) (keys []Key, invalid *yaml.Node) {
	seen := map[string]bool{}
	visited := map[*yaml.Node]bool{} // a section may merge itself, and what it merges may merge the same again
	var visit func(from *yaml.Node)
	visit = func(from *yaml.Node) {
		visited[from] = true
		var merged []*yaml.Node
		for i := 0; from.Kind == yaml.MappingNode && i+1 < len(from.Content); i += 2 {
			name, value := Resolve(from.Content[i]), Resolve(from.Content[i+1])
			folded := fold(name.Value)
			switch {
			case name.ShortTag() == "!!merge" && value.Kind == yaml.SequenceNode:
				merged = append(merged, value.Content...)
			case name.ShortTag() == "!!merge":
				merged = append(merged, value)
			case from == mapping || !seen[folded]:
				seen[folded] = true
				keys = append(keys, Key{Name: name, Value: value})
			}
		}
		for _, m := range merged {
			m = Resolve(m)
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

// At returns the key at the end of a path, whatever its letters' case; nil: there is none.
func Lookup(mapping *yaml.Node, path ...string) (found *Key) {
	if mapping == nil {
		return nil
	}
	for _, name := range path {
		keys, _ := Keys(mapping, strings.ToLower)
		index := slices.IndexFunc(keys, func(k Key) bool {
			return strings.EqualFold(strings.TrimSpace(k.Name.Value), name)
		})
		if index < 0 {
			return nil
		}
		found, mapping = &keys[index], keys[index].Value
	}
	return found
}

// Bounded returns an error if aliases hold themselves, or multiply to more than so many values.
func CheckAliases(n *yaml.Node, maxValues int) error {
	return checkAliases(n, map[*yaml.Node]bool{}, new(int), maxValues)
}

func checkAliases(n *yaml.Node, ancestors map[*yaml.Node]bool, count *int, maxValues int) error {
	*count++
	switch {
	case ancestors[n]:
		return fmt.Errorf("line %d: an alias refers to itself", n.Line)
	case *count > maxValues:
		return fmt.Errorf("more than %d values after expanding aliases", maxValues)
	}
	ancestors[n] = true
	defer delete(ancestors, n)
	for _, child := range n.Content {
		if err := checkAliases(child, ancestors, count, maxValues); err != nil {
			return err
		}
	}
	if n.Kind == yaml.AliasNode {
		return checkAliases(n.Alias, ancestors, count, maxValues)
	}
	return nil
}
