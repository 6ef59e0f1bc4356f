package plan

import (
	"strconv"
	"strings"
)

// MissingDependency checks whether the dry run of step i failed only because an earlier step has not created its object
// yet, such as a namespace or a service account. If so, it returns that earlier step. A dry run creates nothing, so
// such a failure does not predict a failure of the real change.
func (p *Plan) MissingDependency(i int, message string) (Step, bool) {
	message = strings.ToLower(message)
	for _, earlier := range p.Steps[:i] {
		if earlier.Manifest == nil {
			continue
		}
		kind, name := strings.ToLower(earlier.Manifest.StringField("kind")), strings.ToLower(earlier.Ref.Name)
		notFound := strings.Contains(message, strconv.Quote(name)+" not found") &&
			(strings.Contains(message, kind) || earlier.Ref == p.Steps[i].Ref && p.Steps[i].Manifest == nil)
		if notFound || strings.Contains(message, "no "+kind+" with name "+name+" was found") {
			return earlier, true
		}
	}
	return Step{}, false
}

// FindCRDStep returns the earlier step that applies the CustomResourceDefinition for the object of step i.
func (p *Plan) FindCRDStep(i int) (Step, bool) {
	for _, earlier := range p.Steps[:i] {
		if earlier.Ref.HasKind("customResourceDefinition") && earlier.Manifest.Defines(p.Steps[i].Ref) {
			return earlier, true
		}
	}
	return Step{}, false
}

// IndependentSteps returns the index first, and the indexes of the following steps that may run at the same time. Only
// versions of ConfigMaps and Secrets qualify, because they have no effect until a later step refers to them.
func (p *Plan) IndependentSteps(first int) []int {
	indexes, keys := []int{first}, map[string]bool{}
	for i := first; i < len(p.Steps); i++ {
		s := p.Steps[i]
		if s.IsRecreate || !s.Manifest.IsVersioned() || !s.Ref.HasKind("configMap", "secret") || keys[s.Ref.Key()] {
			break
		}
		if keys[s.Ref.Key()] = true; i > first {
			indexes = append(indexes, i)
		}
	}
	return indexes
}
