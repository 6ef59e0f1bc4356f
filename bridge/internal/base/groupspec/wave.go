package groupspec

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/fairlead/fairlead/internal/english"
	"github.com/fairlead/fairlead/internal/glob"
)

// allMembers is the size of a wave that updates all remaining members.
const allMembers = "all"

// maxTotalSoak limits the soak times of all waves together. It leaves five minutes of Orca's one-hour task timeout for
// the preflight and the waves.
const maxTotalSoak = 55 * time.Minute

// Wave describes one wave of a rollout. A wave has either a selector or a size.
type Wave struct {
	// Accounts and Share are the cumulative size: the number of members that are updated by the end of the wave. The
	// size is either a number of accounts or a fraction of all members, from 0 to 1.
	Accounts int
	Share    float64
	// Selector chooses the members of the wave. It is nil if the wave has a size.
	Selector *WaveSelector
	// Soak is how long the members of the wave must stay healthy before the rollout continues.
	Soak time.Duration
	// SkipSoak is true if the user has set a soak time of zero, which overrides Spec.CanarySoak.
	SkipSoak bool
	// MaxConcurrent limits the members of the wave that are changed but not yet healthy. If it is zero, the limit of
	// the group applies.
	MaxConcurrent int
}

// WaveSelector matches the members that match one of its account patterns and all of its label patterns. If it has no
// account patterns, only the labels count.
type WaveSelector struct {
	Accounts []string
	Labels   map[string]string
}

func (s *WaveSelector) matches(name string, labels map[string]string) bool {
	return (len(s.Accounts) == 0 || glob.MatchAny(s.Accounts, name)) && matchLabels(s.Labels, labels)
}

// String returns the account and label patterns for use in a message. It abbreviates a long list of accounts.
func (s *WaveSelector) String() string {
	const maxListedPatterns = 3
	var parts []string
	if len(s.Accounts) > 0 {
		parts = append(parts, "accounts "+english.List(s.Accounts, maxListedPatterns))
	}
	for _, label := range slices.Sorted(maps.Keys(s.Labels)) {
		parts = append(parts, "label "+label+"="+s.Labels[label])
	}
	return strings.Join(parts, ", ")
}

// ParseWaveSize parses a number of accounts or a percentage. The size of the last wave may also be "all".
func ParseWaveSize(text string, isLast bool) (Wave, error) {
	share, isShare := strings.CutSuffix(strings.TrimSpace(text), "%")
	number, err := strconv.Atoi(strings.TrimSpace(share))
	switch {
	case IsAllMembers(text) && isLast:
		return Wave{Share: 1}, nil
	case err != nil || number < 1 || isShare && number > 100:
		return Wave{}, fmt.Errorf("invalid value %q: must be a number of accounts or a percentage such as 10%%", text)
	case isShare:
		return Wave{Share: float64(number) / 100}, nil
	}
	return Wave{Accounts: number}, nil
}

// IsAllMembers reports whether size is the keyword for all remaining members.
func IsAllMembers(size string) bool { return strings.EqualFold(size, allMembers) }

// formatSize returns the size as a user writes it.
func (w Wave) formatSize() string {
	if w.Accounts > 0 {
		return strconv.Itoa(w.Accounts)
	}
	return fmt.Sprintf("%.0f%%", w.Share*100)
}

// SetsSoak reports whether the user has set the soak time of the wave.
func (w Wave) SetsSoak() bool { return w.Soak > 0 || w.SkipSoak }

// DefaultSoak returns the soak time that a wave gets in addition to its settings if it is the canary. It gets
// only the time that those settings leave of maxTotalSoak.
func (s *Spec) DefaultSoak(w Wave) time.Duration {
	if w.SetsSoak() || s.ReadinessTimeout == 0 {
		return 0
	}
	return max(0, min(s.CanarySoak, maxTotalSoak-s.TotalSoak()))
}

// TotalSoak returns the sum of the soak times that the waves set.
func (s *Spec) TotalSoak() (total time.Duration) {
	for _, w := range s.Waves {
		total += min(w.Soak, math.MaxInt64-total) // Do not overflow.
	}
	return total
}

// validateWaves returns the problems that the waves have regardless of the group's members.
func (s *Spec) validateWaves() (problems []*FieldError) {
	if total := s.TotalSoak(); total > maxTotalSoak {
		problems = append(problems, newFieldError("waves", "the soak times add up to %s, but the limit is %s, "+
			"because Orca waits only one hour for a rollout; for a longer wait, use two groups with a Wait stage "+
			"between them", formatDuration(total), formatDuration(maxTotalSoak)))
	}
	if i := slices.IndexFunc(s.Waves, func(w Wave) bool { return w.Soak > 0 }); i >= 0 && s.ReadinessTimeout == 0 {
		problems = append(problems, newFieldError(fmt.Sprintf("waves[%d].soak", i), "a soak of %s needs health "+
			"checks, which readinessTimeout: 0s disables; remove one of the settings",
			formatDuration(s.Waves[i].Soak)))
	}
	return problems
}

// WaveWarnings returns a message for each wave that no member can be in, because an earlier wave is at least as large.
// It does not compare a number with a percentage, because their order depends on the number of members.
func (s *Spec) WaveWarnings() (messages []string) {
	for i, w := range s.Waves {
		covers := func(earlier Wave) bool {
			return earlier.Selector == nil && earlier.Accounts >= w.Accounts && earlier.Share >= w.Share
		}
		if j := slices.IndexFunc(s.Waves[:i], covers); j >= 0 && w.Selector == nil {
			messages = append(messages, fmt.Sprintf("waves[%d] is always empty, because its size of %s does not "+
				"exceed the size of waves[%d], %s; a size includes all earlier waves, so increase it or remove the wave",
				i, w.formatSize(), j, s.Waves[j].formatSize()))
		}
	}
	return messages
}

// WaveAssignment records which wave selects each member of a group. Spec.AssignWaves returns it.
type WaveAssignment struct {
	// waves ends with the implicit last wave. Each wave has its effective concurrency limit.
	waves []Wave
	// indexByMember has the index in waves for each member that a selector matches.
	indexByMember map[string]int
}

// AssignedWave is a wave with its members.
type AssignedWave struct {
	Wave

	// Index is the position in Spec.Waves. The implicit last wave has the index len(Spec.Waves).
	Index   int
	Members []string
}

// AssignWaves matches the selectors of the waves against all members of the group. labelsByMember has an entry for each
// member. The error reports the first selector that matches no member, or that shares a member with an earlier
// selector. The assignment can be shown in spite of an error, but a rollout must not use it.
func (s *Spec) AssignWaves(labelsByMember map[string]map[string]string) (a WaveAssignment, err error) {
	a = WaveAssignment{waves: append(slices.Clone(s.Waves), Wave{Share: 1}), indexByMember: map[string]int{}}
	for i := range a.waves {
		w := &a.waves[i]
		w.MaxConcurrent = cmp.Or(w.MaxConcurrent, s.MaxConcurrent)
		if w.Selector == nil {
			continue
		}
		var shared []string
		matched := false
		for name, labels := range labelsByMember {
			if !w.Selector.matches(name, labels) {
				continue
			}
			matched = true
			if _, isAssigned := a.indexByMember[name]; isAssigned {
				shared = append(shared, name)
			} else {
				a.indexByMember[name] = i
			}
		}
		switch {
		case err != nil:
		case !matched:
			err = fmt.Errorf("%s matches no member of the group; correct the selector or remove the wave", a.Describe(i))
		case len(shared) > 0:
			name := slices.Min(shared)
			err = fmt.Errorf("%s and %s both match account %q; change the selectors so that each member is in one wave",
				a.Describe(a.indexByMember[name]), a.Describe(i), name)
		}
	}
	return a, err
}

// Describe names the wave at an index that has a selector, for use in a message. The name is the path of the setting,
// because the wave numbers of a rollout omit empty waves.
func (a WaveAssignment) Describe(index int) string {
	return fmt.Sprintf("waves[%d] (%s)", index, a.waves[index].Selector)
}

// SelectingWave returns the index of the wave whose selector matches a member. It returns false if there is none.
func (a WaveAssignment) SelectingWave(member string) (index int, found bool) {
	index, found = a.indexByMember[member]
	return index, found
}

// Split distributes the members that take part in a rollout over all waves, including the waves that stay empty.
//
// A member that a selector matches is always in that selector's wave. A wave with a size takes the other members, in
// order, until its members and those of all earlier waves add up to that size.
func (a WaveAssignment) Split(members []string) []AssignedWave {
	waves := make([]AssignedWave, len(a.waves))
	var unselected []string
	for _, name := range members {
		if i, found := a.indexByMember[name]; found {
			waves[i].Members = append(waves[i].Members, name)
		} else {
			unselected = append(unselected, name)
		}
	}
	updated := 0
	for i, w := range a.waves {
		waves[i].Wave, waves[i].Index = w, i
		if w.Selector == nil {
			n := min(max(0, w.cumulativeSize(len(members))-updated), len(unselected))
			waves[i].Members, unselected = unselected[:n:n], unselected[n:]
		}
		updated += len(waves[i].Members)
	}
	return waves
}

// cumulativeSize returns how many of total members are updated by the end of the wave.
func (w Wave) cumulativeSize(total int) int {
	// Compute with whole percentages, because 0.07 * 100 exceeds 7 in floating point and would be rounded up to 8.
	percent := int(math.Round(w.Share * 100))
	return min(total, max(1, w.Accounts, (percent*total+99)/100))
}
