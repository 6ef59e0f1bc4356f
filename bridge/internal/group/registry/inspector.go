package registry

import (
	"errors"
	"fmt"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/operations/call"
	"github.com/fairlead/fairlead/internal/reasoncode"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// State lists the current members of a group, and whether Clouddriver can see the group.
type State struct {
	Name    string
	Members []string
	// Waves lists the waves that have members, in rollout order.
	Waves []*adminv1.Group_Wave
	// WaveProblem is why rollouts are rejected: the selectors of the waves or overrides do not fit the current members,
	// or the members have no common role.
	WaveProblem rollout.Problem
	// HiddenProblem is why the group is hidden from Clouddriver. It is empty if the group is visible.
	HiddenProblem rollout.Problem
}

// ToProto returns the waves and problems of a group in the admin API's form.
func (s State) ToProto() *adminv1.Group {
	return &adminv1.Group{Name: s.Name, Waves: s.Waves,
		Problem: s.HiddenProblem.Reason, ProblemCode: string(s.HiddenProblem.ReasonCode),
		WaveProblem: s.WaveProblem.Reason, WaveProblemCode: string(s.WaveProblem.ReasonCode)}
}

// maxListedOverrides limits the unmatched overrides that one error names.
const maxListedOverrides = 5

// States returns the state of every group.
func (d *Directory) States() (states []State) {
	specs := d.Specs()
	if len(specs) == 0 {
		return nil
	}
	all, complete := d.Accounts.List()
	for _, r := range specs {
		states = append(states, d.newState(&r, all, complete))
	}
	return states
}

// State returns the state of one group.
func (d *Directory) State(spec *groupspec.Spec) State {
	all, complete := d.Accounts.List()
	return d.newState(spec, all, complete)
}

func (d *Directory) newState(spec *groupspec.Spec, all []call.Account, complete bool) State {
	members := MembersOf(spec, all)
	s := State{Name: spec.Name, Members: AccountNames(members)}
	if complete { // Report no problem before that, because accounts that are still loading may be members.
		_, s.HiddenProblem = d.visibleAccount(spec, all)
	}
	assignment, err := AssignWaves(spec, members)
	switch {
	case !complete || len(members) == 0:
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
			s.Waves = append(s.Waves, &adminv1.Group_Wave{Accounts: wave.Members,
				SoakMs: uint32(wave.Soak.Milliseconds()), MaxConcurrent: uint32(wave.MaxConcurrent)})
		}
	}
	return s
}

// Problems returns a message for each group that is hidden from Clouddriver.
func (d *Directory) Problems() (problems []string) {
	for _, s := range d.States() {
		if s.HiddenProblem.Reason != "" {
			problems = append(problems, fmt.Sprintf("group %q: %s", s.Name, s.HiddenProblem.Reason))
		}
	}
	return problems
}

// AssignWaves matches the wave selectors of a group against its members. It also returns an error if the selector of an
// override matches no member, because the members that it was meant for would get the wrong values.
func AssignWaves(spec *groupspec.Spec, members []call.Account) (groupspec.WaveAssignment, error) {
	labelsByMember := labelsOf(members)
	assignment, err := spec.AssignWaves(labelsByMember)
	if unmatched := spec.UnmatchedOverrides(labelsByMember); err == nil && len(unmatched) > 0 {
		err = errors.New(strings.Join(rollout.LimitReasons(unmatched, maxListedOverrides), "; "))
	}
	return assignment, reasoncode.UnmatchedSelector.Wrap(err)
}
