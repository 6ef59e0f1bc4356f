package planset

import (
	"fmt"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/substitution"
	"github.com/fairlead/fairlead/bridge/internal/operations/annotations"
)

// This file warns about placeholders that a group does not replace.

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
			var manifests []plan.Object
			for _, step := range p.AllSteps() {
				manifests = append(manifests, step.Manifest)
			}
			return annotations.Warnings(manifests)
		}
	}
	return nil
}
