package config

import (
	"strconv"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/internal/yamltree"
)

// decodeOverride decodes one item of a group's overrides.
func (r *decoder) decodeOverride(n *yaml.Node, path string) (o groupspec.Override) {
	r.decodeMapping(n, path, fieldDecoders{
		"accounts": r.groupFieldDecoder(&o.Accounts),
		"labels":   r.groupFieldDecoder(&o.Labels),
		"values":   r.groupFieldDecoder(&o.Values),
	})
	if len(o.Accounts) > 0 {
		r.validateAccountPatterns(n, path+".accounts", o.Accounts)
	}
	return o
}

// decodeGroupValues decodes a mapping of names to values. Unlike the names of settings, these names are case-sensitive.
func (r *decoder) decodeGroupValues(n *yaml.Node, path string) groupspec.Values {
	if yamltree.IsNull(n) {
		return nil
	}
	entries, invalidMerge := yamltree.MappingEntries(n, yamltree.CaseSensitive)
	if n.Kind != yaml.MappingNode || invalidMerge != nil {
		r.addProblem(n, path, "expected a mapping of names to values, such as {replicas: 2}")
		return nil
	}
	values := groupspec.Values{}
	for _, entry := range entries {
		name := entry.Key.Value
		if _, isDuplicate := values[name]; isDuplicate {
			r.addProblem(entry.Key, path+"."+name, "duplicate value; remove one of the entries")
		} else if value, ok := r.decodeGroupValue(entry.Value, path+"."+name); ok {
			values[name] = value
		}
	}
	return values
}

// decodeGroupValue decodes a string, an int64 or a bool. It reports a problem for any other type.
func (r *decoder) decodeGroupValue(n *yaml.Node, path string) (value any, ok bool) {
	const allowedTypes = "use a string, an integer, true or false"
	switch tag := n.ShortTag(); {
	case n.Kind == yaml.SequenceNode:
		r.addProblem(n, path, "a list is not allowed; %s", allowedTypes)
	case n.Kind == yaml.MappingNode:
		r.addProblem(n, path, "a mapping is not allowed; %s", allowedTypes)
	case tag == "!!null":
		r.addProblem(n, path, `null is not allowed; %s, or "" for an empty string`, allowedTypes)
	case tag == "!!str", tag == "!!timestamp":
		return n.Value, true
	case tag == "!!bool":
		var enabled bool
		r.decodeValue(n, path, "true or false", &enabled)
		return enabled, true
	case tag == "!!int", tag == "!!float":
		// YAML reads 010 as 8 and 1.10 as 1.1. Accept only the numbers that reach the manifest exactly as written.
		if number, err := strconv.ParseInt(n.Value, 10, 64); err == nil && strconv.FormatInt(number, 10) == n.Value {
			return number, true
		}
		r.addProblem(n, path, "%s is not a plain 64-bit integer; write %q to use it as a string", n.Value, n.Value)
	default:
		r.addProblem(n, path, "the YAML tag %s is not allowed; %s", tag, allowedTypes)
	}
	return nil, false
}
