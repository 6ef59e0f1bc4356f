package config

import (
	"fmt"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/internal/spelling"
	"github.com/fairlead/fairlead/internal/textfile"
	"github.com/fairlead/fairlead/internal/yamltree"
)

// readFile sets what a file gives and returns what is wrong with it.
func readFile(c *Config, file string, content []byte) []error {
	top, err := textfile.Document(file, content)
	if err != nil {
		return []error{err}
	}
	r := &reader{c: c, file: file}
	if top != nil {
		r.section(top, "")
	}
	return r.problems
}

// section reads the members of a section; path is "" for the whole file, else it ends in a dot.
func (r *reader) section(n *yaml.Node, path string) {
	if yamltree.IsNull(n) {
		return
	}
	r.keys(n, strings.TrimSuffix(path, "."), spelt, func(name, value *yaml.Node, full string) {
		switch {
		case isSection(full + "."), formerSection(full + "."):
			r.section(value, full+".")
		case find(full) != nil:
			r.value(find(full), value)
		case r.former(name, value, full):
		default:
			r.problem(name, "%s: unknown setting%s", full, nearest(full))
		}
	})
}

// value reads one key's value. One that is empty counts as not given.
func (r *reader) value(k *Key, n *yaml.Node) {
	if yamltree.IsNull(n) {
		return
	}
	field := k.field(r.c)
	list, isList := field.(*[]string)
	policies, isPolicies := field.(*[]CachePolicy)
	listed, isRules := field.(rules)
	switch {
	case isRules:
		listed.read(r, n, k.Path)
	case isPolicies:
		*policies = r.policies(n)
	case isList && n.Kind == yaml.SequenceNode:
		*list = nil
		for _, item := range n.Content {
			if item = yamltree.Value(item); item.Kind != yaml.ScalarNode || yamltree.IsNull(item) {
				r.problem(item, "%s: expected a list of strings", k.Path)
				return
			}
			*list = append(*list, item.Value)
		}
	case n.Kind == yaml.ScalarNode && !isList:
		if err := set(field, n.Value); err != nil {
			r.problem(n, "%s: %w", k.Path, err)
		}
	default:
		r.problem(n, "%s: expected %s", k.Path, kind(field))
	}
}

// spelt is a path as the table of keys has it, whatever its letters' case.
func spelt(path string) string {
	for _, known := range names() {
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

func find(path string) *Key {
	for i := range keys {
		if keys[i].Path == path {
			return &keys[i]
		}
	}
	return nil
}

// nearest suggests what an unknown key was meant to be: a key of that name elsewhere, or one that is spelt alike.
func nearest(path string) string {
	name := path[strings.LastIndexByte(path, '.')+1:]
	best, least := "", len(path)/3+2
	for _, known := range names() {
		d := spelling.Distance(strings.ToLower(path), strings.ToLower(known))
		if strings.EqualFold(name, known[strings.LastIndexByte(known, '.')+1:]) {
			d = min(d, 1)
		}
		if d < least {
			best, least = known, d
		}
	}
	if best == "" {
		return `; run "fairlead-bridge config keys" to list all settings`
	}
	return fmt.Sprintf("; did you mean %s?", best)
}

// names are all keys and the sections that they stand in.
func names() []string {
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
