// Package yamltree goes through parsed YAML as people write it: with aliases, merged sections ("<<") and places.
package yamltree

import (
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Value follows aliases to the value that they stand for.
func Value(n *yaml.Node) *yaml.Node {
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
func Exactly(name string) string { return name }

// Keys returns the keys of a section: its own in their order, then those that it merges. Own keys win over merged ones,
// and earlier merged ones over later ones. A key that the section itself has twice comes twice, because callers differ
// in what they make of it. Names that fold makes equal are one key.
//
// It also returns the first merged value that is no section, or nil.
func Keys(section *yaml.Node, fold func(name string) string) (keys []Key, wrong *yaml.Node) {
	taken := map[string]bool{}
	entered := map[*yaml.Node]bool{} // a section may merge itself, and what it merges may merge the same again
	var enter func(from *yaml.Node)
	enter = func(from *yaml.Node) {
		entered[from] = true
		var merged []*yaml.Node
		for i := 0; from.Kind == yaml.MappingNode && i+1 < len(from.Content); i += 2 {
			name, value := Value(from.Content[i]), Value(from.Content[i+1])
			folded := fold(name.Value)
			switch {
			case name.ShortTag() == "!!merge" && value.Kind == yaml.SequenceNode:
				merged = append(merged, value.Content...)
			case name.ShortTag() == "!!merge":
				merged = append(merged, value)
			case from == section || !taken[folded]:
				taken[folded] = true
				keys = append(keys, Key{Name: name, Value: value})
			}
		}
		for _, m := range merged {
			m = Value(m)
			if m.Kind != yaml.MappingNode && !IsNull(m) && wrong == nil {
				wrong = m
			}
			if !entered[m] {
				enter(m)
			}
		}
	}
	enter(section)
	return keys, wrong
}

// At returns the key at the end of a path, whatever its letters' case; nil: there is none.
func At(section *yaml.Node, path ...string) (found *Key) {
	if section == nil {
		return nil
	}
	for _, name := range path {
		keys, _ := Keys(section, strings.ToLower)
		at := slices.IndexFunc(keys, func(k Key) bool {
			return strings.EqualFold(strings.TrimSpace(k.Name.Value), name)
		})
		if at < 0 {
			return nil
		}
		found, section = &keys[at], keys[at].Value
	}
	return found
}

// Bounded returns an error if aliases hold themselves, or multiply to more than so many values.
func Bounded(n *yaml.Node, maximum int) error {
	return bounded(n, map[*yaml.Node]bool{}, new(int), maximum)
}

func bounded(n *yaml.Node, above map[*yaml.Node]bool, count *int, maximum int) error {
	*count++
	switch {
	case above[n]:
		return fmt.Errorf("line %d: an alias refers to itself", n.Line)
	case *count > maximum:
		return fmt.Errorf("more than %d values after expanding aliases", maximum)
	}
	above[n] = true
	defer delete(above, n)
	for _, inner := range n.Content {
		if err := bounded(inner, above, count, maximum); err != nil {
			return err
		}
	}
	if n.Kind == yaml.AliasNode {
		return bounded(n.Alias, above, count, maximum)
	}
	return nil
}
