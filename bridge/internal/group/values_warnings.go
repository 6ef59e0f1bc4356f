package group

import (
	"fmt"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/group/plan"
)

// This file warns about placeholders that a group does not replace.

// substitutionWarnings returns a warning if a request has placeholders that the group leaves unchanged.
func (s *planSet) substitutionWarnings() []string {
	prefix, checked := "group "+s.spec.Name+": ", map[*plan.Plan]bool{nil: true}
	for _, member := range s.members {
		p := s.plans[member].Plan
		if checked[p] {
			continue
		}
		if checked[p] = true; p.Template != nil {
			return nil
		}
		if i := slices.IndexFunc(p.Steps, hasPlaceholder); i >= 0 && s.values == nil {
			return []string{fmt.Sprintf(`%s%s has a ((fairlead…)) placeholder, which is not replaced `+
				`because the group does not set "substitute: true"`, prefix, p.Steps[i].Ref)}
		}
	}
	return nil
}
