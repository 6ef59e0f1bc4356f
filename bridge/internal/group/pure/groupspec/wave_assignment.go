package groupspec

import (
	"cmp"
	"fmt"
	"math"
	"slices"
)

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
