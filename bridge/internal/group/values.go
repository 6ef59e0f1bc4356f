package group

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/group/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/group/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/substitution"
)

// This file substitutes the values of each member in the plans of a request.

const (
	// maxSubstitutedBytes limits the total size of the distinct substituted manifests that one request keeps in memory.
	maxSubstitutedBytes = 64 << 20
	// maxSnapshotBytes limits the values that a rollout records, because each write to the journal includes them.
	maxSnapshotBytes = 2 << 20
)

// substitute replaces each plan of a request with the plan that has the member's values. A resumed rollout uses the
// values that it started with, even if the group has disabled substitution since.
func (s *planSet) substitute(ctx context.Context, directory *Directory, existing *journalRecord) error {
	if existing != nil {
		s.values = existing.detail.Values
	}
	if s.values == nil && (existing != nil || !s.spec.Substitute) {
		return nil
	}
	if s.newMemberPlan != nil { // This plan never runs, but the desired state gets its replicas.
		if _, err := substitution.Parse(s.newMemberPlan, s.spec); err != nil {
			return err
		}
	}
	members := slices.Sorted(maps.Keys(s.plans))
	templates, references := map[*plan.Plan]*substitution.Template{}, map[string]bool{}
	for _, member := range members {
		p := s.plans[member].Plan
		if _, parsed := templates[p]; p == nil || parsed {
			continue
		}
		t, err := substitution.Parse(p, s.spec)
		if err != nil {
			return err
		}
		if templates[p] = t; t != nil {
			for _, reference := range t.References() {
				references[reference] = true
			}
		}
	}
	current := func(member string) substitution.Lookup { return directory.lookupFor(ctx, s.spec, member) }
	if s.values == nil {
		s.values = substitution.NewSnapshot(slices.Collect(maps.Keys(references)), members, current)
		if encoded, err := json.Marshal(s.values); err != nil {
			return err
		} else if len(encoded) > maxSnapshotBytes {
			return fmt.Errorf("the values that the manifests use exceed %d MiB for all members; "+
				"use fewer or shorter values, or split the group", maxSnapshotBytes>>20)
		}
	}
	size := 0
	for _, member := range members {
		t := templates[s.plans[member].Plan]
		if t == nil {
			continue
		}
		before := t.RenderedBytes()
		p, err := t.Render(s.values.Lookup(member, current(member)))
		if s.plans[member] = (memberPlan{Plan: p}); err != nil {
			s.plans[member] = memberPlan{problem: foldableProblem(err)}
		}
		if size += t.RenderedBytes() - before; size > maxSubstitutedBytes {
			return fmt.Errorf("the substituted manifests of all members exceed %d MiB; "+
				"move the placeholders to a smaller manifest", maxSubstitutedBytes>>20)
		}
	}
	return nil
}

// lookupFor returns the current values of a member. An account that no longer exists has no labels.
func (d *Directory) lookupFor(ctx context.Context, spec *groupspec.Spec, member string) substitution.Lookup {
	account, _ := d.Accounts.Find(ctx, member)
	return substitution.ForMember(spec, member, account.Labels)
}

// foldableProblem returns a problem that shares one line with the equal problems of other members.
func foldableProblem(err error) rollout.Problem {
	return rollout.Problem{Reason: err.Error(), Summary: err.Error()}
}

func hasPlaceholder(step plan.Step) bool {
	return substitution.HasPlaceholder(plan.Manifests(step.Op)) ||
		substitution.HasPlaceholder(step.Op.GetPatch().GetPatch())
}

// memberLabels returns the labels of each member of a group.
func (d *Directory) memberLabels(spec *groupspec.Spec) map[string]map[string]string {
	all, _ := d.Accounts.List()
	labels := map[string]map[string]string{}
	for _, m := range membersOf(spec, all) {
		labels[m.Declaration.GetName()] = m.Labels
	}
	return labels
}
