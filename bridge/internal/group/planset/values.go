package planset

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/substitution"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file substitutes the values of each member in the plans of a request.

const (
	// maxSubstitutedBytes limits the total size of the distinct substituted manifests that one request keeps in memory.
	maxSubstitutedBytes = 64 << 20
	// maxSnapshotBytes limits the values that a rollout records, because each write to the journal includes them.
	maxSnapshotBytes = 2 << 20
)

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
		if s.Plans[member] = (MemberPlan{Plan: p}); err != nil {
			problem := rollout.Problemf(reasoncode.SubstitutionFailed, "%s", err)
			problem.Summary = problem.Reason // Equal problems of several members share one line.
			s.Plans[member] = MemberPlan{Problem: problem}
		}
		if size += t.RenderedBytes() - before; size > maxSubstitutedBytes {
			return fmt.Errorf("the substituted manifests of all members exceed %d MiB; "+
				"move the placeholders to a smaller manifest", maxSubstitutedBytes>>20)
		}
	}
	return nil
}
