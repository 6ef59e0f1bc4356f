package settings

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/bridge/internal/base/profile"
	"github.com/fairlead/fairlead/bridge/internal/core/readiness"
	"github.com/fairlead/fairlead/internal/yamltree"
)

// Armory's Kubernetes Custom Resource Status feature is configured under statusPluginRoot if it is a plugin, and under
// statusBuiltInRoot in the Armory releases that include it.
const (
	statusPluginRoot  = "spinnaker.extensibility.plugins.Armory.K8sCustomResourceStatus."
	statusBuiltInRoot = "armory.k8s-custom-resource-status."
)

// leaf is a scalar or a list in a profile.
type leaf struct {
	path  string
	line  int
	value *yaml.Node
}

// statusRule holds Armory's status settings for one kind.
type statusRule struct {
	// name is the kind, with or without its API group. It is empty for the settings that apply to all other kinds.
	name string
	// stableExprs, failedExprs and unavailableExprs are CEL expressions. A state applies if any of its expressions is
	// true.
	stableExprs, failedExprs, unavailableExprs []string
	failIfNoMatch                              bool
}

// statusConverter converts Armory's custom resource status settings to health rules.
type statusConverter struct {
	settings       []Setting
	rules          []*statusRule
	remainingNodes int
}

// HealthRules returns the bridge configuration that corresponds to the settings of Armory's Kubernetes Custom Resource
// Status plugin in a profile, or "" if there are no such settings. It accepts the same input as Check.
func HealthRules(file string, content []byte) (string, error) {
	documents, err := profile.Documents(file, content)
	if err != nil {
		return "", err
	}
	return convertStatusSettings(documents).formatRules(), nil
}

func convertStatusSettings(documents []*yaml.Node) *statusConverter {
	c := &statusConverter{remainingNodes: maxNodes}
	var leaves []leaf
	disabled := false
	for _, document := range documents {
		for _, l := range c.leaves(document) {
			path, found := cutPathPrefix(l.path, statusPluginRoot+"config.", statusPluginRoot, statusBuiltInRoot)
			if !found {
				continue
			}
			if normalizePath(path) == "enabled" {
				disabled = !isEnabledValue(l.value)
			}
			leaves = append(leaves, leaf{path, l.line, l.value})
		}
	}
	for _, l := range leaves {
		if disabled {
			c.report(l, Obsolete, "has no effect, because Armory's custom resource status checks are disabled")
			continue
		}
		c.convertSetting(l)
	}
	return c
}

func (c *statusConverter) leaves(n *yaml.Node) (list []leaf) {
	walkLeaves(yamltree.ResolveAlias(n), "", 0, &c.remainingNodes, func(path string, line int, value *yaml.Node) {
		list = append(list, leaf{path, line, value})
	})
	return list
}

// cutPathPrefix returns path without the first prefix that it has. Each prefix ends with a dot.
func cutPathPrefix(path string, prefixes ...string) (rest string, found bool) {
	for _, prefix := range prefixes {
		if strings.HasPrefix(normalizePath(path), normalizePath(prefix)) {
			count := strings.Count(prefix, ".")
			return strings.SplitN(path, ".", count+1)[count], true
		}
	}
	return "", false
}

func isEnabledValue(value *yaml.Node) bool { return strings.EqualFold(value.Value, "true") }

func (c *statusConverter) report(l leaf, status Status, advice string) {
	c.settings = append(c.settings,
		Setting{Path: "K8sCustomResourceStatus." + l.path, Line: l.line, Status: status, Advice: advice})
}

// convertSetting converts one setting, whose path is relative to the plugin's configuration.
func (c *statusConverter) convertSetting(l leaf) {
	names := strings.Split(l.path, ".")
	switch section := normalizePath(names[0]); {
	case section == "enabled" || section == "version":
		c.report(l, Obsolete, "Fairlead's accounts use health.rules instead; keep the plugin only for other accounts")
	case isDisabledValue(l.value):
		c.report(l, Obsolete, "has no effect with this value")
	case section == "status":
		c.convertStateSetting("", strings.Join(names[1:], "."), l)
	case section == "kind" && len(names) > 3:
		// Before version 2.0.5 of the plugin, "kind" is a mapping whose keys are the kinds.
		split := len(names) - 2
		c.convertStateSetting(strings.Join(names[1:split], "."), strings.Join(names[split:], "."), l)
	case section == "kind" && l.value.Kind == yaml.SequenceNode:
		for _, item := range l.value.Content {
			c.convertKindItem(item)
		}
	default:
		c.report(l, Unknown, `not a custom resource status setting; expected "kind" or "status" with states below it`)
	}
}

// convertKindItem converts an item of the list "kind", which has the fields name and status.
func (c *statusConverter) convertKindItem(item *yaml.Node) {
	name := profile.NodeAt(yamltree.ResolveAlias(item), "name").Value
	if name == "" {
		c.report(leaf{path: "kind", line: item.Line}, Unknown,
			"the item has no name; add one such as CronTab.stable.example.com")
		return
	}
	for _, l := range c.leaves(item) {
		if l.path == "name" {
			continue
		}
		path, _ := cutPathPrefix(l.path, "status.")
		c.convertStateSetting(name, path, leaf{"kind[" + name + "]." + l.path, l.line, l.value})
	}
}

// convertStateSetting adds a setting such as stable.conditions to the rule for a kind.
func (c *statusConverter) convertStateSetting(name, path string, l leaf) {
	group, kind := splitKindName(name)
	if err := cmp.Or(readiness.ValidateKind(kind), readiness.ValidateAPIGroup(group)); err != nil {
		c.report(l, Unsupported, "cannot convert the kind: "+err.Error())
		return
	}
	state, field, _ := strings.Cut(normalizePath(path), ".")
	hasMatchers := field == "conditions" || field == "fields"
	switch {
	case isDisabledValue(l.value):
		c.report(l, Obsolete, "has no effect with this value")
	case state == "stable" && field == "markasunavailableuntilstable":
		c.report(l, Obsolete, "a stage always waits until the rule's healthy expression is true")
	case state == "stable" && field == "failifnomatch":
		c.rule(name).failIfNoMatch = isEnabledValue(l.value)
		c.report(l, Moved, "health.rules[].failed, as the negation of the stable state")
	case state == "paused" && hasMatchers:
		c.report(l, Obsolete, "Fairlead has no paused state; to end the wait on a pause, add it to the healthy expression")
	case state == "stable" && hasMatchers:
		c.convertMatchers(l, field, &c.rule(name).stableExprs, "health.rules[].healthy")
	case state == "failed" && hasMatchers:
		c.convertMatchers(l, field, &c.rule(name).failedExprs, "health.rules[].failed")
	case state == "unavailable" && hasMatchers:
		c.convertMatchers(l, field, &c.rule(name).unavailableExprs, "health.rules[].healthy, negated")
	default:
		c.report(l, Unknown,
			"not a custom resource status setting; expected conditions or fields under stable, failed, paused or unavailable")
	}
}

// convertMatchers appends an expression to into for each item of a list of conditions or fields.
func (c *statusConverter) convertMatchers(l leaf, field string, into *[]string, advice string) {
	if l.value.Kind != yaml.SequenceNode {
		c.report(l, Unknown, "expected a list")
		return
	}
	convert := fieldsExpression
	if field == "conditions" {
		convert = conditionExpression
	}
	for _, item := range l.value.Content {
		expression, err := convert(c.leaves(item))
		if err != nil {
			c.report(leaf{path: l.path, line: item.Line}, Unsupported, "cannot convert the item: "+err.Error())
			return
		}
		*into = append(*into, expression)
	}
	c.report(l, Moved, advice)
}

// rule returns the rule for a kind, and adds the rule if it does not exist.
func (c *statusConverter) rule(name string) *statusRule {
	if i := slices.IndexFunc(c.rules, func(r *statusRule) bool { return strings.EqualFold(r.name, name) }); i >= 0 {
		return c.rules[i]
	}
	c.rules = append(c.rules, &statusRule{name: name})
	return c.rules[len(c.rules)-1]
}

// splitKindName splits a name such as CronTab.stable.example.com. A missing part becomes a wildcard.
func splitKindName(name string) (group, kind string) {
	kind, group, _ = strings.Cut(name, ".")
	return cmp.Or(group, "*"), cmp.Or(kind, "*")
}

// formatRules returns the rules as a section of the bridge configuration, or "" if there are none.
func (c *statusConverter) formatRules() string {
	if len(c.rules) == 0 {
		return ""
	}
	// The first matching rule applies, so rules with wildcards go last.
	wildcards := func(r *statusRule) int {
		group, kind := splitKindName(r.name)
		return strings.Count(group+kind, "*")
	}
	slices.SortStableFunc(c.rules, func(a, b *statusRule) int { return wildcards(a) - wildcards(b) })

	var text strings.Builder
	text.WriteString("health:\n  rules:\n")
	for _, r := range c.rules {
		group, kind := splitKindName(r.name)
		fmt.Fprintf(&text, "  - apiGroup: %q\n    kind: %q\n", group, kind)
		if r.name == "" {
			text.WriteString("    # A resource without a status never becomes healthy, so this rule applies only to\n" +
				"    # resources with the annotation " + readiness.WaitAnnotation + ": \"true\".\n    wait: false\n")
		}
		healthy, failed := r.expressions()
		fmt.Fprintf(&text, "    healthy: %q\n", healthy)
		if failed != "" {
			fmt.Fprintf(&text, "    failed: %q\n", failed)
		}
	}
	return text.String()
}

// expressions returns the CEL expressions of the rule. failedExprs is empty if the resource never fails.
func (r *statusRule) expressions() (healthy, failed string) {
	anyOf := func(expressions []string) string { return strings.Join(expressions, " || ") }
	switch {
	case len(r.unavailableExprs) == 0:
		healthy = cmp.Or(anyOf(r.stableExprs), "true")
	case len(r.stableExprs) == 0:
		healthy = "!(" + anyOf(r.unavailableExprs) + ")"
	default:
		healthy = "(" + anyOf(r.stableExprs) + ") && !(" + anyOf(r.unavailableExprs) + ")"
	}
	if r.failIfNoMatch && len(r.stableExprs) > 0 {
		return healthy, anyOf(append(slices.Clone(r.failedExprs), "!("+anyOf(r.stableExprs)+")"))
	}
	return healthy, anyOf(r.failedExprs)
}
