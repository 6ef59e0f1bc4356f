package registry

import (
	"errors"
	"fmt"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/operations/call"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// Inspector describes groups for the admin API.
type Inspector struct{ Directory *Directory }

// State lists the current members of a group, and whether Clouddriver can see the group.
type State struct {
	Name    string
	Members []string
	// Waves lists the members in rollout order. WaveSettings has the settings of each of these waves.
	Waves        [][]string
	WaveSettings []groupspec.Wave
	// WaveProblem is why rollouts are rejected: the selectors of the waves or overrides do not fit the current members,
	// or the members have no common role.
	WaveProblem rollout.Problem
	// HiddenProblem is why the group is hidden from Clouddriver. It is empty if the group is visible.
	HiddenProblem rollout.Problem
}

// maxListedOverrides limits the unmatched overrides that one error names.
const maxListedOverrides = 5

// States returns the state of every group.
func (in Inspector) States() (states []State) {
	specs := in.Directory.Specs()
	if len(specs) == 0 {
		return nil
	}
	all, complete := in.Directory.Accounts.List()
	for _, r := range specs {
		states = append(states, in.newState(&r, all, complete))
	}
	return states
}

// State returns the state of one group.
func (in Inspector) State(spec *groupspec.Spec) State {
	all, complete := in.Directory.Accounts.List()
	return in.newState(spec, all, complete)
}

func (in Inspector) newState(spec *groupspec.Spec, all []call.Account, complete bool) State {
	members := MembersOf(spec, all)
	state := State{Name: spec.Name}
	if complete { // Report no problem before that, because accounts that are still loading may be members.
		_, state.HiddenProblem = in.Directory.visibleAccount(spec, all)
	}
	state.setWaves(spec, members, complete)
	return state
}

// Problems returns a message for each group that is hidden from Clouddriver.
func (in Inspector) Problems() (problems []string) {
	for _, s := range in.States() {
		if s.HiddenProblem.Reason != "" {
			problems = append(problems, fmt.Sprintf("group %q: %s", s.Name, s.HiddenProblem.Reason))
		}
	}
	return problems
}

// AssignWaves matches the wave selectors of a group against its members. It also returns an error if the selector of an
// override matches no member, because the members that it was meant for would get the wrong values.
func AssignWaves(spec *groupspec.Spec, members []call.Account) (groupspec.WaveAssignment, error) {
	labelsByMember := make(map[string]map[string]string, len(members))
	for _, m := range members {
		labelsByMember[m.Declaration.GetName()] = m.Labels
	}
	assignment, err := spec.AssignWaves(labelsByMember)
	if unmatched := spec.UnmatchedOverrides(labelsByMember); err == nil && len(unmatched) > 0 {
		err = errors.New(strings.Join(rollout.LimitReasons(unmatched, maxListedOverrides), "; "))
	}
	return assignment, reasoncode.UnmatchedSelector.Wrap(err)
}

// setWaves sets the members, the waves of a rollout to all of them, and any problem that would reject that rollout.
func (s *State) setWaves(spec *groupspec.Spec, members []call.Account, accountsLoaded bool) {
	s.Members = AccountNames(members)
	assignment, err := AssignWaves(spec, members)
	switch {
	case !accountsLoaded || len(members) == 0:
	case err != nil:
		s.WaveProblem = rollout.ProblemOf(err)
	default:
		s.WaveProblem = permissionProblem(members)
	}
	for _, wave := range assignment.Split(s.Members) {
		if len(s.Waves) == 0 {
			wave.Soak += spec.DefaultSoak(wave.Wave)
		}
		if len(wave.Members) > 0 {
			s.Waves, s.WaveSettings = append(s.Waves, wave.Members), append(s.WaveSettings, wave.Wave)
		}
	}
}
