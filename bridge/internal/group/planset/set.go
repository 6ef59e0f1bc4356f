// Package planset holds the plan of each member for one change.
//
// Values are substituted after planning, so that Clouddriver chooses one version number for all members. A member never
// gets another member's values, and a resumed rollout keeps the values that it started with.
package planset

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/annotations"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/substitution"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// Set holds the plans of a change for all members of a group.
type Set struct {
	Spec *groupspec.Spec
	// Members lists the accounts that may take part, in rollout order. Plans has an entry for each member.
	Members []string
	Plans   map[string]MemberPlan
	// Values holds the values that were substituted in plans. It is nil if the rollout does not substitute.
	Values *substitution.Snapshot
	// NewMemberPlan is the plan for a member that has no workloads yet, or nil (see package query).
	NewMemberPlan *plan.Plan
	// ReplanEachWave is true if the plans depend on live objects, so that each wave needs new plans.
	ReplanEachWave bool
	// HasExplicitNames is true if a user has named the objects, instead of Clouddriver choosing their versions.
	HasExplicitNames bool
}

// MemberPlan is a member's plan, or the reason why it has none.
type MemberPlan struct {
	*plan.Plan

	Problem rollout.Problem
}

// New returns a set without plans.
func New(spec *groupspec.Spec, members []string) *Set {
	return &Set{Spec: spec, Members: members, Plans: map[string]MemberPlan{}}
}

// PlanningFailed reports whether the member has a problem instead of a plan.
func (p MemberPlan) PlanningFailed() bool { return p.Plan == nil }

// SetSharedPlan gives all members the same plan. A resumed rollout keeps the members that it started with.
func (s *Set) SetSharedPlan(p *plan.Plan, existing *journal.Record) {
	for _, name := range s.Members {
		s.Plans[name] = MemberPlan{Plan: p}
	}
	if existing != nil {
		for _, m := range existing.State.Members {
			s.Plans[m.Name] = MemberPlan{Plan: p}
		}
	}
}

// HasStep reports whether the plan of any member has a step that matches.
func (s *Set) HasStep(matches func(member string, step plan.Step) bool) bool {
	return slices.ContainsFunc(s.Members, func(member string) bool {
		p := s.Plans[member]
		return !p.PlanningFailed() &&
			slices.ContainsFunc(p.Steps, func(step plan.Step) bool { return matches(member, step) })
	})
}

// HasVersionCollision reports whether a step would overwrite different content with a version that was chosen as
// unused. live can be nil.
func (s *Set) HasVersionCollision(step plan.Step, live kube.Object) bool {
	return !s.HasExplicitNames && diff.IsOtherVersion(live, step.Manifest)
}

// HasVerification reports whether the plan of any member has a verification Job.
func (s *Set) HasVerification() bool {
	return slices.ContainsFunc(s.Members, func(member string) bool {
		return !s.Plans[member].PlanningFailed() && len(s.Plans[member].Verifications) > 0
	})
}

// maxSnapshotBytes limits the values that a rollout records, because each write to the journal includes them.
const maxSnapshotBytes = 2 << 20

// Substitute replaces each plan of a request with the plan that has the member's values. A resumed rollout uses the
// values that it started with, even if the group has disabled substitution since.
func (s *Set) Substitute(ctx context.Context, directory *registry.Directory, existing *journal.Record) error {
	if existing != nil {
		s.Values = existing.Detail.Values
	}
	if s.Values == nil && (existing != nil || !s.Spec.Substitute) {
		return nil
	}
	if s.NewMemberPlan != nil { // This plan never runs, but the desired state gets its replicas.
		if _, err := substitution.Parse(s.NewMemberPlan, s.Spec); err != nil {
			return err
		}
	}
	members := slices.Sorted(maps.Keys(s.Plans))
	templates, references := map[*plan.Plan]*substitution.Template{}, sets.New[string]()
	for _, member := range members {
		p := s.Plans[member].Plan
		if _, parsed := templates[p]; p == nil || parsed {
			continue
		}
		t, err := substitution.Parse(p, s.Spec)
		if err != nil {
			return err
		}
		if templates[p] = t; t != nil {
			references.Insert(t.References()...)
		}
	}
	current := func(member string) substitution.Lookup { return directory.LookupFor(ctx, s.Spec, member) }
	if s.Values == nil {
		s.Values = substitution.NewSnapshot(sets.List(references), members, current)
		if encoded, err := json.Marshal(s.Values); err != nil {
			return err
		} else if len(encoded) > maxSnapshotBytes {
			return fmt.Errorf("the values that the manifests use exceed %d MiB for all members; "+
				"use fewer or shorter values, or split the group", maxSnapshotBytes>>20)
		}
	}
	size := 0
	for _, member := range members {
		t := templates[s.Plans[member].Plan]
		if t == nil {
			continue
		}
		before := t.RenderedBytes()
		p, err := t.Render(s.Values.Lookup(member, current(member)))
		if errors.Is(err, substitution.ErrTooLarge) {
			return err
		}
		if s.Plans[member] = (MemberPlan{Plan: p}); err != nil {
			problem := rollout.Problemf(reasoncode.SubstitutionFailed, "%s", err)
			problem.Summary = problem.Reason // Equal problems of several members share one line.
			s.Plans[member] = MemberPlan{Problem: problem}
		}
		if size += t.RenderedBytes() - before; size > substitution.MaxRenderedBytes {
			return substitution.ErrTooLarge
		}
	}
	return nil
}

// SubstitutionWarnings returns a warning if a request has placeholders that the group leaves unchanged.
func (s *Set) SubstitutionWarnings() []string {
	prefix, checked := "group "+s.Spec.Name+": ", map[*plan.Plan]bool{nil: true}
	for _, member := range s.Members {
		p := s.Plans[member].Plan
		if checked[p] {
			continue
		}
		if checked[p] = true; p.Template != nil {
			return nil
		}
		steps := p.AllSteps()
		if i := slices.IndexFunc(steps, substitution.StepHasPlaceholder); i >= 0 && s.Values == nil {
			return []string{fmt.Sprintf(`%s%s has a ((fairlead…)) placeholder, which is not replaced `+
				`because the group does not set "substitute: true"`, prefix, steps[i].Ref)}
		}
	}
	return nil
}

// AnnotationWarnings returns the warnings about the annotations in one plan. All plans have the stage's manifests.
func (s *Set) AnnotationWarnings() []string {
	for _, member := range s.Members {
		if p := s.Plans[member].Plan; p != nil && !p.IsEmpty() {
			var manifests []kube.Object
			for _, step := range p.AllSteps() {
				manifests = append(manifests, step.Manifest)
			}
			return annotations.Warnings(manifests)
		}
	}
	return nil
}
