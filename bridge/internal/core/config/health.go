package config

import (
	"fmt"
	"slices"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/bridge/internal/core/readiness"
	"github.com/fairlead/fairlead/internal/yamltree"
)

// Health configures when stages and rollouts stop waiting for a resource.
type Health struct {
	// FailAfter is how long a cause may last before its workload fails. Zero means that no cause fails a workload.
	FailAfter time.Duration
	// IsFailAfterSet is true if FailAfter comes from the file or the environment.
	IsFailAfterSet bool
	Rules          HealthRules
}

const failAfterPath = "health.failAfter"

// AccountHealth holds the health settings of an account policy.
type AccountHealth struct {
	// FailAfter overrides Health.FailAfter, unless it is nil.
	FailAfter *time.Duration
	// LogLines is the number of container log lines that a stage shows. Zero disables log lines.
	LogLines uint32
}

// HealthRules is the setting health.rules. The first rule that matches a custom resource applies.
type HealthRules []readiness.Rule

func (*HealthRules) describeType() string { return "a list of health rules" }

func (list *HealthRules) decode(r *decoder, n *yaml.Node, path string) {
	var earlier HealthRules
	*list = decodeList(r, n, path, func(item *yaml.Node, fieldPath string) readiness.Rule {
		problemsBefore := len(r.problems)
		rule := r.decodeHealthRule(item, fieldPath)
		index := slices.IndexFunc(earlier, func(e readiness.Rule) bool { return e.Matches(rule.APIGroup, rule.Kind) })
		if index >= 0 && len(r.problems) == problemsBefore {
			r.addProblem(item, fieldPath,
				"never applies, because %s[%d] matches the same resources first; reorder or merge the rules", path, index)
		}
		earlier = append(earlier, rule)
		return rule
	})
}

func (r *decoder) decodeHealthRule(n *yaml.Node, path string) readiness.Rule {
	rule := readiness.Rule{Wait: true}
	r.decodeMapping(n, path, fieldDecoders{
		"apiGroup": r.decoderFor("an API group", &rule.APIGroup),
		"kind":     r.decoderFor("a kind", &rule.Kind),
		"wait":     r.decoderFor("true or false", &rule.Wait),
		"healthy":  r.expressionDecoder(&rule.Healthy),
		"failed":   r.expressionDecoder(&rule.Failed),
	})
	if n.Kind != yaml.MappingNode {
		return rule
	}
	if err := readiness.ValidateAPIGroup(rule.APIGroup); err != nil {
		r.addProblem(n, path+".apiGroup", "%v", err)
	}
	if err := readiness.ValidateKind(rule.Kind); err != nil {
		r.addProblem(n, path+".kind", "%v", err)
	}
	return rule
}

// expressionDecoder returns a fieldDecoder that compiles a CEL expression.
func (r *decoder) expressionDecoder(into **readiness.Expression) fieldDecoder {
	return func(path string, n *yaml.Node) {
		var err error
		switch {
		case yamltree.IsNull(n):
		case n.Kind != yaml.ScalarNode:
			r.addProblem(n, path, "expected a CEL expression; put the expression in quotes")
		case n.Style&yaml.TaggedStyle != 0:
			// YAML reads a leading "!" as a tag, which would silently remove the negated term.
			r.addProblem(n, path, `an expression that starts with "!" must be in quotes`)
		default:
			if *into, err = readiness.Compile(n.Value); err != nil {
				r.addProblem(n, path, "%v", err)
			}
		}
	}
}

func (r *decoder) decodeAccountHealth(n *yaml.Node, path string, h *AccountHealth) {
	if yamltree.IsNull(n) {
		return
	}
	r.decodeMapping(n, path, fieldDecoders{
		"failAfter": func(fieldPath string, n *yaml.Node) {
			if yamltree.IsNull(n) {
				return
			}
			h.FailAfter = new(time.Duration)
			err := setFromString(h.FailAfter, n.Value)
			if err == nil {
				err = validateFailAfter(*h.FailAfter)
			}
			if err != nil {
				r.addProblem(n, fieldPath, "%v", err)
			}
		},
		"logLines": func(fieldPath string, n *yaml.Node) {
			if !yamltree.IsNull(n) && (decodeInto(&h.LogLines, n) != nil || h.LogLines > readiness.MaxLogLines) {
				r.addProblem(n, fieldPath, "invalid value %q: must be a number of lines between 0 and %d", n.Value,
					readiness.MaxLogLines)
			}
		},
	})
}

func validateFailAfter(limit time.Duration) error {
	if limit < 0 {
		return fmt.Errorf("invalid value %s: must not be negative; use 0s to turn it off", limit)
	}
	return nil
}
