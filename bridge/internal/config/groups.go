package config

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/bridge/internal/operations/group/groupspec"
)

// Group is an account of Clouddriver that stands for several.
type Group = groupspec.Spec

// Wave is a number of accounts, or a share of them from 0 to 1.
type Wave = groupspec.Wave

// Groups are accounts.groups.
type Groups []Group

func (*Groups) kind() string { return "a list of groups" }

func (list *Groups) read(r *reader, n *yaml.Node, path string) {
	*list = nil
	for i, item := range r.items(n, path) {
		g := groupspec.Default()
		at := fmt.Sprintf("%s[%d]", path, i)
		known := fieldDecoders{}
		for key, field := range g.Fields() {
			known[key] = func(at string, n *yaml.Node) {
				r.decodeGroupField(n, at, field)
				g.MarkSet(key)
			}
		}
		r.members(item, at, known)
		r.checkGroup(item, at, &g, *list)
		*list = append(*list, g)
	}
}

// decodeGroupField decodes a value into one of the pointers of groupspec.Spec.Fields.
func (r *reader) decodeGroupField(n *yaml.Node, path string, field any) {
	switch field := field.(type) {
	case *string:
		r.decode(n, path, "a name", field)
	case *[]string:
		r.decode(n, path, "a list of patterns", field)
	case *map[string]string:
		r.decode(n, path, "a mapping of label names to patterns", field)
	case *bool:
		r.decode(n, path, "true or false", field)
	case *int:
		var number uint32
		r.decode(n, path, "an integer", &number)
		*field = int(number)
	case *time.Duration:
		r.wait(n, path, field)
	case *[]Wave:
		*field = r.waves(n, path)
	default:
		r.problem(n, "%s: unsupported setting type %T", path, field)
	}
}

func (r *reader) wait(n *yaml.Node, path string, into *time.Duration) {
	if err := set(into, n.Value); err != nil || *into < 0 {
		r.problem(n, "%s: invalid duration %q; use a value such as 3m, or 0s to skip the wait", path, n.Value)
	}
}

func (r *reader) checkGroup(n *yaml.Node, path string, g *Group, before []Group) {
	for _, err := range g.Validate(before) {
		r.problem(n, "%s.%v", path, err)
	}
	r.checkPatterns(n, path, g.Accounts)
	if len(g.Except) > 0 {
		r.checkPatterns(n, path+".except", g.Except)
	}
}

// waves reads numbers and shares that rise.
func (r *reader) waves(n *yaml.Node, path string) []Wave {
	var given []string
	r.decode(n, path, `a list such as [1, 10%]`, &given)
	waves, problems := groupspec.ParseWaves(given)
	for _, err := range problems {
		r.problem(n, "%s: %v", path, err)
	}
	return waves
}

// ParseGroup reads one group, written in JSON as accounts.groups has it.
func ParseGroup(definition string) (g Group, err error) {
	var list Groups
	if err := parseRules(&list, "["+definition+"]"); err != nil {
		// The definition is one line of generated JSON, so its position means nothing to a user.
		positions := strings.NewReplacer("value:1: ", "", "rules[0].", "", "rules[0]: ", "")
		return g, errors.New(positions.Replace(err.Error()))
	}
	if len(list) != 1 {
		return g, errors.New("expected exactly one group")
	}
	return list[0], nil
}
