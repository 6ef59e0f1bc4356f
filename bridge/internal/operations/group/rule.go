package group

import (
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/operations/call"
	"github.com/fairlead/fairlead/internal/glob"
)

// Rule is a group as the configuration has it.
type Rule struct {
	Name string
	// Accounts and Except are patterns of the members' names.
	Accounts, Except []string
	// Zones are patterns of the zones of members' agents, Labels those of labels that members have; empty: any.
	Zones  []string
	Labels map[string]string
	// Waves rise; the last one is all members.
	Waves []Wave
	// MaximumFailures is how many members may fail without stopping the next wave.
	MaximumFailures int
	// SkipAbsent leaves out members without an agent; otherwise a group does nothing without them.
	SkipAbsent bool
	// AwaitAbsent is how long a change waits for members without an agent before that.
	AwaitAbsent time.Duration
	// Settle is how long the workloads of a wave may take until they are ready, before the next one begins.
	Settle time.Duration
	// LastWaveSettle extends Settle for the last wave.
	LastWaveSettle time.Duration
}

// Wave is how many members have a change when it has ended: a number, or a share of all.
type Wave struct {
	Members int
	Share   float64
}

func (w Wave) of(all int) int {
	return min(all, max(1, w.Members, int(math.Ceil(w.Share*float64(all)))))
}

// covers tells whether an account is a member.
func (r *Rule) covers(a *call.Account) bool {
	name := a.Declared.GetName()
	if name == r.Name || !matches(r.Accounts, name) || matches(r.Except, name) ||
		len(r.Zones) > 0 && !matches(r.Zones, a.Declared.GetZone()) {
		return false
	}
	for label, pattern := range r.Labels {
		if value, has := a.Labels[label]; !has || !glob.Match(pattern, value) {
			return false
		}
	}
	return true
}

// wanted says which accounts it covers.
func (r *Rule) wanted() string {
	said := strings.Join(r.Accounts, ", ")
	if len(r.Zones) > 0 {
		said += " in zone " + strings.Join(r.Zones, ", ")
	}
	for _, label := range slices.Sorted(maps.Keys(r.Labels)) {
		said += " with " + label + "=" + r.Labels[label]
	}
	return said
}

// matches tells whether one of the patterns covers a text.
func matches(patterns []string, text string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool { return glob.Match(pattern, text) })
}

// parts cuts members into waves.
func (r *Rule) parts(members []string) (waves [][]string) {
	begun := 0
	for _, w := range append(slices.Clone(r.Waves), Wave{Share: 1}) {
		if upTo := w.of(len(members)); upTo > begun {
			waves = append(waves, members[begun:upTo])
			begun = upTo
		}
	}
	return waves
}
