package helmvalues

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/internal/textfile"
)

// This file reads and takes apart the nested keys of a chart's values.

// mapping parses a file of keys; an empty one has none.
func parseMapping(file string, content []byte) (map[string]any, error) {
	top, err := textfile.Document(file, content)
	if err != nil || top == nil {
		return map[string]any{}, err
	}
	if top.Kind != yaml.MappingNode {
		return nil, fmt.Errorf("%s:%d: expected a YAML mapping, as in values.yaml", file, top.Line)
	}
	keys := map[string]any{}
	if err := top.Decode(&keys); err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	dropNulls(keys)
	return keys, nil
}

// without takes keys without a value out: in a chart they would delete its defaults. Permissions stay as they are: ones
// that hold nothing have the agent refuse their account, without them it would be open to everybody.
func dropNulls(keys map[string]any) {
	for name, value := range keys {
		if strings.EqualFold(name, "permissions") || strings.EqualFold(name, "requiredGroupMembership") {
			continue
		}
		switch v := value.(type) {
		case nil:
			delete(keys, name)
		case map[string]any:
			dropNulls(v)
		case []any:
			for _, item := range v {
				if inner, ok := item.(map[string]any); ok {
					dropNulls(inner)
				}
			}
		}
	}
}

// lay lays keys over others, as Helm does.
func mergeInto(dst, src map[string]any) {
	for name, value := range src {
		a, dstIsMap := dst[name].(map[string]any)
		b, srcIsMap := value.(map[string]any)
		if dstIsMap && srcIsMap {
			mergeInto(a, b)
			continue
		}
		dst[name] = value
	}
}

// taken takes a value out of nested keys. Keys are found without regard to case, as the former agent did.
func popPath(keys map[string]any, path ...string) any {
	for name, value := range keys {
		if !strings.EqualFold(name, path[0]) {
			continue
		}
		if len(path) == 1 {
			delete(keys, name)
			return value
		}
		inner, ok := value.(map[string]any)
		if !ok {
			return nil
		}
		found := popPath(inner, path[1:]...)
		if len(inner) == 0 {
			delete(keys, name)
		}
		return found
	}
	return nil
}

func stringValue(value any) string {
	if value == nil {
		return ""
	}
	return strings.TrimSpace(fmt.Sprint(value))
}

// leafs are the paths of all values.
func leafPaths(path string, value any) []string {
	keys, ok := value.(map[string]any)
	if !ok {
		return []string{path}
	}
	var all []string
	for _, name := range slices.Sorted(maps.Keys(keys)) {
		all = append(all, leafPaths(strings.TrimPrefix(path+"."+name, "."), keys[name])...)
	}
	return all
}

// prune takes out sections that have become empty.
func pruneEmpty(keys map[string]any) {
	for name, value := range keys {
		if inner, ok := value.(map[string]any); ok {
			if pruneEmpty(inner); len(inner) == 0 {
				delete(keys, name)
			}
		}
	}
}
