package readiness

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/internal/apigroup"
	"github.com/fairlead/fairlead/internal/glob"
	"github.com/fairlead/fairlead/internal/health"
)

// Rule defines the health of the custom resources of a kind.
type Rule struct {
	// APIGroup and Kind are patterns, with * as a wildcard. Kind is not case-sensitive.
	APIGroup, Kind string
	// Wait makes a stage wait for the resources that have no WaitAnnotation.
	Wait bool
	// Healthy replaces the default check of the kind. Failed is evaluated before either of them. Both may be nil.
	Healthy, Failed *Expression
}

var (
	groupPatternRegexp = regexp.MustCompile(`^[a-z0-9.*-]+$`)
	kindPatternRegexp  = regexp.MustCompile(`^[A-Za-z0-9*]+$`)
)

// ValidateAPIGroup returns an error if pattern is not a valid value of Rule.APIGroup.
func ValidateAPIGroup(pattern string) error {
	group, _, hasVersion := strings.Cut(pattern, "/")
	switch {
	case pattern == "":
		return errors.New(`required setting is missing; use an API group such as "cert-manager.io", or "*"`)
	case !groupPatternRegexp.MatchString(group):
		return fmt.Errorf(`invalid value %s: use a lowercase API group such as "cert-manager.io"`, quoteValue(pattern))
	case !strings.Contains(group, "*") && apigroup.IsBuiltIn(group):
		return fmt.Errorf(`invalid value %s: rules apply only to custom resources; use the full API group of a CustomResourceDefinition, such as "cert-manager.io"`,
			quoteValue(pattern))
	case hasVersion:
		return fmt.Errorf("invalid value %s: must not include a version; use %s", quoteValue(pattern),
			quoteValue(group))
	}
	return nil
}

// ValidateKind returns an error if pattern is not a valid value of Rule.Kind.
func ValidateKind(pattern string) error {
	switch {
	case pattern == "":
		return errors.New(`required setting is missing; use a kind such as "Certificate", or "*"`)
	case !kindPatternRegexp.MatchString(pattern):
		return fmt.Errorf(`invalid value %s: use a kind without its API group, such as "Certificate"`,
			quoteValue(pattern))
	}
	return nil
}

// Matches reports whether the rule applies to a kind.
func (r Rule) Matches(group, kind string) bool {
	return glob.Match(r.APIGroup, group) && glob.Match(strings.ToLower(r.Kind), strings.ToLower(kind))
}

func (r Rule) hasExpression() bool { return r.Healthy != nil || r.Failed != nil }

// Rules holds the configured rules for custom resources, and never changes. A nil *Rules has no configured rules.
type Rules struct{ list []Rule }

// NewRules returns a rule set in which the first matching rule applies.
func NewRules(list ...Rule) *Rules {
	if len(list) == 0 {
		return nil
	}
	return &Rules{list: slices.Clone(list)}
}

// Equal reports whether two rule sets have the same definition.
func (r *Rules) Equal(other *Rules) bool {
	if r == nil || other == nil {
		return r == other
	}
	return slices.EqualFunc(r.list, other.list, func(a, b Rule) bool {
		return a.APIGroup == b.APIGroup && a.Kind == b.Kind && a.Wait == b.Wait &&
			a.Healthy.String() == b.Healthy.String() && a.Failed.String() == b.Failed.String()
	})
}

// find returns the first rule that matches a type, or the zero Rule if none does.
func (r *Rules) find(t objectType) Rule {
	if r == nil {
		return Rule{}
	}
	for _, rule := range r.list {
		if rule.Matches(t.group, t.kind) {
			return rule
		}
	}
	return Rule{}
}

// check returns the health of a custom resource. Like Flux, it checks the observed generation, then Failed, and then
// Healthy. An expression that cannot be evaluated, for example because a field is missing, means Progressing.
func (r Rule) check(object map[string]any) health.Status {
	if status, observed := checkObservedGeneration(object); !observed {
		return status
	}
	if !r.hasExpression() {
		return checkKind(object)
	}
	variables := newVariables(object)
	if r.Failed != nil {
		switch matches, err := r.Failed.evaluate(variables); {
		case err != nil:
			return evaluationError("failed", err)
		case matches:
			return failed(joinDetails(r.Failed.describe("failed", true), r.Failed.describeFields(object)))
		}
	}
	if r.Healthy == nil {
		return checkKind(object)
	}
	switch matches, err := r.Healthy.evaluate(variables); {
	case err != nil:
		return evaluationError("healthy", err)
	case !matches:
		return progressing(joinDetails(r.Healthy.describe("healthy", false), r.Healthy.describeFields(object)))
	}
	return healthy()
}

func evaluationError(field string, err error) health.Status {
	return progressing(fmt.Sprintf("cannot evaluate the rule's %q expression: %v", field, err))
}
