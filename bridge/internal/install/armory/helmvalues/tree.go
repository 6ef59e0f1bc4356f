package helmvalues

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/internal/textfile"
)

// This file has helpers for the nested maps of Helm values.

// parseMapping parses a YAML mapping. An empty file yields an empty map.
func parseMapping(file string, content []byte) (map[string]any, error) {
	top, err := textfile.ParseYAMLDocument(file, content)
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

// dropNulls removes the keys whose value is null, because a null value makes Helm delete the chart's default.
//
// Null permissions are kept, so that the agent rejects the account. Removing the permissions would open the account to
// all users.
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

// mergeInto merges src into dst recursively, as Helm does.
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

// popPath removes the value at path from nested maps and returns it. Keys match case-insensitively, as in the Armory
// agent.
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

// leafPaths returns the dotted paths of all leaf values.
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

// pruneEmpty removes empty sections recursively.
func pruneEmpty(keys map[string]any) {
	for name, value := range keys {
		if inner, ok := value.(map[string]any); ok {
			if pruneEmpty(inner); len(inner) == 0 {
				delete(keys, name)
			}
		}
	}
}
