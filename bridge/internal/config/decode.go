package config

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/internal/spelling"
	"github.com/fairlead/fairlead/internal/yamltree"
)

type reader struct {
	c        *Config
	file     string
	problems []error
}

func (r *reader) problem(at *yaml.Node, format string, args ...any) {
	r.problems = append(r.problems, fmt.Errorf("%s:%d: %w", r.file, at.Line, fmt.Errorf(format, args...)))
}

// keys hands over each key of a section once, with its path as spelt has it.
func (r *reader) keys(
	n *yaml.Node, path string, spelt func(path string) string, read func(name, value *yaml.Node, path string),
) {
	if n.Kind != yaml.MappingNode {
		r.problem(n, "%s: expected a mapping", cmp.Or(path, "top level"))
		return
	}
	keys, unread := yamltree.Keys(n, strings.ToLower)
	if unread != nil {
		r.problem(unread, "%s: expected a mapping after <<", cmp.Or(path, "top level"))
	}
	seen := map[string]bool{}
	for _, k := range keys {
		full := spelt(strings.TrimPrefix(path+"."+k.Name.Value, "."))
		if seen[full] {
			r.problem(k.Name, "%s: duplicate setting; remove one of the entries", full)
			continue
		}
		seen[full] = true
		read(k.Name, k.Value, full)
	}
}

// items are the members of a list; none, with a complaint, if it is no list.
func (r *reader) items(n *yaml.Node, path string) []*yaml.Node {
	if yamltree.IsNull(n) {
		return nil
	}
	if n.Kind != yaml.SequenceNode {
		r.problem(n, "%s: expected a list", path)
		return nil
	}
	items := make([]*yaml.Node, len(n.Content))
	for i, item := range n.Content {
		items[i] = yamltree.Value(item)
	}
	return items
}

// decodeList returns the decoded items of a list. decodeItem receives each item with its indexed path.
func decodeList[T any](r *reader, n *yaml.Node, path string, decodeItem func(*yaml.Node, string) T) (list []T) {
	for i, item := range r.items(n, path) {
		list = append(list, decodeItem(item, fmt.Sprintf("%s[%d]", path, i)))
	}
	return list
}

// fieldDecoder decodes the value of one key. The path is used in error messages.
type fieldDecoder = func(path string, value *yaml.Node)

// fieldDecoders maps the valid keys of a mapping to their decoders.
type fieldDecoders = map[string]fieldDecoder

// field returns a decoder that stores a value in into. want describes the expected type in error messages.
func (r *reader) field(want string, into any) fieldDecoder {
	return func(path string, n *yaml.Node) { r.decode(n, path, want, into) }
}

// members hands each member of a section to who knows it.
func (r *reader) members(n *yaml.Node, path string, known fieldDecoders) {
	all := slices.Sorted(maps.Keys(known))
	spelt := func(full string) string {
		for _, key := range all {
			if strings.EqualFold(path+"."+key, full) {
				return path + "." + key
			}
		}
		return full
	}
	r.keys(n, path, spelt, func(name, value *yaml.Node, full string) {
		key := strings.TrimPrefix(full, path+".")
		if read, ok := known[key]; ok {
			read(full, value)
			return
		}
		r.problem(name, "%s: unknown setting (valid settings: %s)%s", full, strings.Join(all, ", "), alike(key, all))
	})
}

// alike suggests which of a section's keys was meant.
func alike(name string, all []string) string {
	if best := spelling.Nearest(name, all, len(name)/3+2); best != "" {
		return fmt.Sprintf("; did you mean %s?", best)
	}
	return ""
}

func (r *reader) decode(n *yaml.Node, path, want string, into any) {
	if yamltree.IsNull(n) {
		return
	}
	if err := decodeInto(into, n); err != nil {
		r.problem(n, "%s: expected %s", path, want)
	}
}

// decodeInto takes numbers and booleans that are written as texts, too.
func decodeInto(into any, n *yaml.Node) error {
	if n.Kind != yaml.ScalarNode {
		return n.Decode(into)
	}
	switch to := into.(type) {
	case *bool:
		return set(to, n.Value)
	case *uint32:
		number, err := strconv.ParseUint(strings.TrimSpace(n.Value), 10, 32)
		*to = uint32(number)
		return err
	}
	return n.Decode(into)
}
