package config

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"
)

// Group is an account of Clouddriver that stands for several.
type Group struct {
	Name string
	// Accounts and Except are patterns of names, * for any characters.
	Accounts, Except []string
	// Zones are patterns of their agents' zones, Labels those of the values of labels that they have.
	Zones  []string
	Labels map[string]string
	// Waves are how many accounts have a change when each has ended; the last one, which is not named, is all of them.
	Waves []Wave
	// MaximumFailures of accounts do not stop a change.
	MaximumFailures int
	// SkipAbsent leaves out accounts without an agent.
	SkipAbsent bool
	// AwaitAbsent is how long they are waited for first.
	AwaitAbsent time.Duration
	// Settle is how long the workloads of a wave may take to be ready.
	Settle time.Duration
	// LastWaveSettle extends Settle for the last wave. It is zero if settle is configured.
	LastWaveSettle time.Duration
}

// Wave is a number of accounts, or a share of them from 0 to 1.
type Wave struct {
	Accounts int
	Share    float64
}

// Groups are accounts.groups.
type Groups []Group

func (*Groups) kind() string { return "a list of groups" }

const (
	defaultSettle = 3 * time.Minute
	// defaultLastWaveSettle is how long Orca waits for a single account. No later wave depends on the last one.
	defaultLastWaveSettle = 30 * time.Minute
)

func (list *Groups) read(r *reader, n *yaml.Node, path string) {
	*list = nil
	for i, item := range r.items(n, path) {
		g := Group{
			Waves: []Wave{{Accounts: 1}, {Share: 0.1}}, Settle: defaultSettle, LastWaveSettle: defaultLastWaveSettle,
		}
		at := fmt.Sprintf("%s[%d]", path, i)
		r.members(item, at, map[string]func(string, *yaml.Node){
			"name":     func(at string, n *yaml.Node) { r.decode(n, at, "a name", &g.Name) },
			"accounts": func(at string, n *yaml.Node) { r.decode(n, at, "a list of patterns", &g.Accounts) },
			"except":   func(at string, n *yaml.Node) { r.decode(n, at, "a list of patterns", &g.Except) },
			"zones":    func(at string, n *yaml.Node) { r.decode(n, at, "a list of patterns", &g.Zones) },
			"labels":   func(at string, n *yaml.Node) { r.decode(n, at, "a mapping of label names to patterns", &g.Labels) },
			"waves":    func(at string, n *yaml.Node) { g.Waves = r.waves(n, at) },
			"maximumFailures": func(at string, n *yaml.Node) {
				var most uint32
				r.decode(n, at, "an integer", &most)
				g.MaximumFailures = int(most)
			},
			"skipAbsent":  func(at string, n *yaml.Node) { r.decode(n, at, "true or false", &g.SkipAbsent) },
			"awaitAbsent": func(at string, n *yaml.Node) { r.wait(n, at, &g.AwaitAbsent) },
			"settle": func(at string, n *yaml.Node) {
				r.wait(n, at, &g.Settle)
				g.LastWaveSettle = 0
			},
		})
		r.checkGroup(item, at, &g, *list)
		*list = append(*list, g)
	}
}

func (r *reader) wait(n *yaml.Node, path string, into *time.Duration) {
	if err := set(into, n.Value); err != nil || *into < 0 {
		r.problem(n, "%s: invalid duration %q; use a value such as 3m, or 0s to skip the wait", path, n.Value)
	}
}

func (r *reader) checkGroup(n *yaml.Node, path string, g *Group, before []Group) {
	if !accountPattern.MatchString(g.Name) || strings.Contains(g.Name, "*") {
		r.problem(n, "%s.name: %q is not a valid account name; use the name that pipelines will deploy to", path, g.Name)
	}
	if slices.ContainsFunc(before, func(other Group) bool { return strings.EqualFold(other.Name, g.Name) }) {
		r.problem(n, "%s.name: duplicate group name %q; rename one of the groups", path, g.Name)
	}
	r.checkPatterns(n, path, g.Accounts)
	if len(g.Except) > 0 {
		r.checkPatterns(n, path+".except", g.Except)
	}
}

// waves reads numbers and shares that rise.
func (r *reader) waves(n *yaml.Node, path string) (waves []Wave) {
	var given []string
	r.decode(n, path, `a list such as [1, 10%]`, &given)
	for i, text := range given {
		share, isShare := strings.CutSuffix(strings.TrimSpace(text), "%")
		number, err := strconv.Atoi(strings.TrimSpace(share))
		switch {
		case strings.EqualFold(text, "all") && i == len(given)-1:
		case err != nil || number < 1 || isShare && number > 100:
			r.problem(n, "%s: invalid value %q: must be a number of accounts or a percentage such as 10%%", path, text)
		case isShare:
			waves = append(waves, Wave{Share: float64(number) / 100})
		default:
			waves = append(waves, Wave{Accounts: number})
		}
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
