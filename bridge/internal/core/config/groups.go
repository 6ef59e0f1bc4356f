package config

import (
	"cmp"
	"fmt"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
)

// Wave is one step of a rollout.
type Wave = groupspec.Wave

// Groups is the setting accounts.groups.
type Groups []groupspec.Spec

func (*Groups) describeType() string { return "a list of groups" }

func (list *Groups) decode(r *decoder, n *yaml.Node, path string) {
	var specs []groupspec.Spec
	for i, item := range r.listItems(n, path) {
		fieldPath := fmt.Sprintf("%s[%d]", path, i)
		g := r.decodeGroup(item, fieldPath, groupspec.FileKeys())
		r.validateGroup(item, fieldPath, &g, specs)
		specs = append(specs, g)
	}
	*list = specs
}

// decodeGroup decodes the settings of one group and applies the defaults. names maps a stored key to its name in a
// file. It is nil for an encoded definition, which has the stored keys.
func (r *decoder) decodeGroup(n *yaml.Node, path string, names map[string]string) groupspec.Spec {
	g := groupspec.Default()
	fields := fieldDecoders{}
	for key, field := range g.Fields() {
		fields[cmp.Or(names[key], key)] = func(fieldPath string, n *yaml.Node) {
			r.decodeGroupField(n, fieldPath, field)
			g.MarkSet(key)
		}
	}
	r.decodeMapping(n, path, fields)
	return g
}

// groupFieldDecoder returns a fieldDecoder that calls decodeGroupField.
func (r *decoder) groupFieldDecoder(field any) fieldDecoder {
	return func(path string, n *yaml.Node) { r.decodeGroupField(n, path, field) }
}

// decodeGroupField decodes a YAML value into field, which is one of the pointers that groupspec.Spec.Fields returns.
func (r *decoder) decodeGroupField(n *yaml.Node, path string, field any) {
	switch field := field.(type) {
	case *string:
		r.decodeValue(n, path, "a name", field)
	case *[]string:
		r.decodeValue(n, path, "a list of patterns", field)
	case *map[string]string:
		r.decodeValue(n, path, "a mapping of label names to patterns", field)
	case *bool:
		r.decodeValue(n, path, "true or false", field)
	case *int:
		var number uint32
		r.decodeValue(n, path, "an integer, 0 or greater", &number)
		*field = int(number)
	case *time.Duration:
		r.decodeDuration(n, path, field)
	case *[]Wave:
		*field = r.decodeWaves(n, path)
	case *groupspec.Values:
		*field = r.decodeGroupValues(n, path)
	case *[]groupspec.Override:
		*field = decodeList(r, n, path, r.decodeOverride)
	default:
		r.addProblem(n, path, "unsupported setting type %T", field)
	}
}

func (r *decoder) decodeDuration(n *yaml.Node, path string, into *time.Duration) {
	if err := setFromString(into, n.Value); err != nil || *into < 0 {
		r.addProblem(n, path, "invalid duration %q; use a value such as 3m, or 0s to skip the wait", n.Value)
	}
}

func (r *decoder) validateGroup(n *yaml.Node, path string, g *groupspec.Spec, earlier []groupspec.Spec) {
	for _, invalid := range g.Validate(earlier) {
		r.addProblem(n, path+"."+invalid.Field, "%s", invalid.Description)
	}
	r.validateAccountPatterns(n, path+".accounts", g.Accounts)
	if len(g.Except) > 0 {
		r.validateAccountPatterns(n, path+".except", g.Except)
	}
}
