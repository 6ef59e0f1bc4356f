package diff

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
)

// This file identifies the items of lists. A key is a comma-separated list of field names, such as "port,protocol".

// listKey returns the key that identifies each item in all versions of a list, or "" if there is none. It prefers the
// key in the managed fields, which comes from the kind's schema. Atomic lists have none.
func (m managedFields) listKey(p path, versions ...[]any) string {
	for _, key := range append([]string{m.declaredKey(p)}, conventionalKeys(p.fieldFromEnd(0))...) {
		isAmbiguous := func(list []any) bool { return len(indexByKey(list, key)) < len(list) }
		if key != "" && !slices.ContainsFunc(versions, isAmbiguous) {
			return key
		}
	}
	return ""
}

func (m managedFields) declaredKey(p path) string {
	for _, entry := range m {
		fields := entry.NestedObject("fieldsV1")
		for _, s := range p {
			fields = childFields(fields, s)
		}
		for name := range fields {
			if keys := parseItemKeys(name); keys != nil {
				return strings.Join(slices.Sorted(maps.Keys(keys)), ",")
			}
		}
	}
	return ""
}

// conventionalKeys returns the keys of the named list in the built-in kinds. Custom resources usually have the same.
func conventionalKeys(list string) []string {
	switch list {
	case "ports":
		return []string{"containerPort,protocol", "port,protocol", "name"}
	case "volumeMounts":
		return []string{"mountPath"}
	case "volumeDevices":
		return []string{"devicePath"}
	case "hostAliases":
		return []string{"ip"}
	case "topologySpreadConstraints":
		return []string{"topologyKey,whenUnsatisfiable"}
	}
	return []string{"name"}
}

// patchKey returns the part of a key by which a strategic merge patch matches items.
func patchKey(key string) string {
	first, _, _ := strings.Cut(key, ",")
	return first
}

// isMerged is like isMergedList for the list at a path. A list inside a list without keys is replaced with that list.
func (m managedFields) isMerged(p path) bool {
	return m.declaredKey(p) != "" || isMergedList(p.fieldFromEnd(0)) &&
		!slices.ContainsFunc(p, func(s segment) bool { return s.isItem && s.mergeKey == "" })
}

// isMergedList reports whether an apply keeps the items that others have added to the named list. An apply replaces any
// other list, so a manifest sets such a list as a whole.
func isMergedList(list string) bool {
	switch list {
	case "containers", "initContainers", "ephemeralContainers", "volumes", "env", "imagePullSecrets", "secrets",
		"webhooks", "schedulingGates", "resourceClaims", "matchConditions", "ports", "volumeMounts", "volumeDevices",
		"hostAliases", "topologySpreadConstraints", "ownerReferences":
		return true
	}
	return false
}

// indexByKey maps the merge key of each item to the item's index. It omits the items without the key.
func indexByKey(list []any, key string) map[string]int {
	indexes := make(map[string]int, len(list))
	for i, item := range list {
		if name := keyOf(item, key); name != "" {
			indexes[name] = i
		}
	}
	return indexes
}

// keyOf returns an item's values for a key, such as "443/UDP", or "" if one is missing. It omits the default protocol.
func keyOf(item any, key string) string {
	fields, _ := item.(map[string]any)
	var values []string
	for name := range strings.SplitSeq(key, ",") {
		if name == "protocol" && (fields[name] == nil || fields[name] == "TCP") {
			continue
		}
		switch value := fields[name].(type) {
		case string:
			values = append(values, value)
		case json.Number:
			values = append(values, strings.TrimSuffix(value.String(), ".0"))
		default:
			return ""
		}
	}
	return strings.Join(values, "/")
}
