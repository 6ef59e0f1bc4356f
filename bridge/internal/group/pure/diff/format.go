package diff

import (
	"fmt"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/internal/english"
	"github.com/fairlead/fairlead/internal/truncate"
)

const (
	// maxNamedItems limits the accounts or resources that one list in a line names.
	maxNamedItems = 5
	// maxSummaryLines limits the resources in a summary, and maxLineLength limits each line, in characters.
	maxSummaryLines, maxLineLength = 25, 2000
)

// Summary returns one line for each resource that differs, such as "deployment/shop/web: 198 clusters: image 2.4.0 →
// 2.4.1; 2 clusters: also replicas 6 → 3 (shop-7, shop-9)". The last lines list what is unchanged or was not compared.
func (r *Report) Summary() (lines []string) {
	var unchanged []string
	omitted := r.OmittedResources
	for _, resource := range r.Resources {
		switch {
		case resource.IsUnchanged():
			unchanged = append(unchanged, FormatRef(resource.Ref))
		case len(lines) == maxSummaryLines:
			omitted++
		default:
			lines = append(lines, truncate.Text(FormatRef(resource.Ref)+": "+r.summarize(resource), maxLineLength))
		}
	}
	if len(unchanged) > 0 {
		lines = append(lines, "unchanged: "+formatList(unchanged, len(unchanged)))
	}
	if omitted > 0 {
		lines = append(lines, "not shown: "+english.Pluralize(omitted, "more resource"))
	}
	for _, v := range r.NotCompared {
		lines = append(lines, fmt.Sprintf("not compared: %s: %s (%s)", english.Pluralize(v.AccountCount, "cluster"),
			v.Reason(), formatList(v.Accounts, v.AccountCount)))
	}
	return lines
}

func (r *Report) summarize(resource Resource) string {
	parts := make([]string, len(resource.Variants))
	for i, v := range resource.Variants {
		parts[i] = english.Pluralize(v.AccountCount, "cluster") + ": " + v.Summary()
		if !r.IsMajority(v) {
			parts[i] += " (" + formatList(v.Accounts, v.AccountCount) + ")"
		}
	}
	return strings.Join(parts, "; ")
}

// IsMajority reports whether a variant has more than half of all accounts. The accounts of other variants are the
// outliers, which a report names.
func (r *Report) IsMajority(v Variant) bool { return 2*v.AccountCount > r.AccountCount }

// Summary describes the variant's result in one line.
func (v Variant) Summary() string {
	details := v.Details()
	text := strings.Join(details, ", ")
	switch {
	case v.Action == Other:
		return "other results"
	case v.Also:
		return "also " + text
	case len(details) == 0:
		text = string(v.Action)
	case v.Action != Updated:
		text = string(v.Action) + " with " + text
	}
	if v.Note != "" {
		text += " [" + v.Note + "]"
	}
	return text
}

// Summary names the fields and their managers, such as "image by kubectl-set". The text has no values.
func (c Comparison) Summary() string {
	count := len(c.fields)
	c.fields = c.fields[:min(count, maxNamedItems)]
	var names []string
	for _, change := range c.Changes(Public) {
		names = append(names, change.withManager(change.Field))
	}
	return formatList(names, count)
}

// Reason returns why the accounts of a variant were not compared.
func (v Variant) Reason() string {
	if v.Action == Other {
		return "other reasons"
	}
	return v.Note
}

// Details returns one line for each change.
func (v Variant) Details() (lines []string) {
	for _, c := range v.Changes {
		if v.Action == Created && !c.Hidden && c.Type == FieldAdded {
			lines = append(lines, c.withExample(c.After))
		} else {
			lines = append(lines, c.String())
		}
	}
	if v.OmittedChanges > 0 {
		lines = append(lines, english.Pluralize(v.OmittedChanges, "more field"))
	}
	return lines
}

// String describes the change, such as "replicas 6 → 3".
func (c Change) String() string {
	var text string
	switch before, after := c.Before, c.After; {
	case c.Hidden || c.Type == FieldReordered:
		text = c.Field + " " + string(c.Type)
	case c.Type == FieldAdded:
		text = c.withExample("(none) → " + after)
	case c.Type == FieldRemoved:
		text = c.withExample(before + " → (none)")
	default:
		if strings.HasSuffix(c.Path, ".image") {
			before, after = withoutRepository(before, after)
		}
		text = c.withExample(before + " → " + after)
	}
	return c.withManager(text)
}

func (c Change) withManager(text string) string {
	if c.Manager == "" {
		return text
	}
	return text + " by " + c.Manager
}

func (c Change) withExample(values string) string {
	if c.ExampleAccount == "" {
		return c.Field + " " + values
	}
	return fmt.Sprintf("%s varies by cluster (%s: %s)", c.Field, c.ExampleAccount, values)
}

// FormatRef returns a resource's name for a report, such as "deployment/shop/web" or "namespace/shop". A sync names
// resources in the same form.
func FormatRef(ref kube.Ref) string {
	switch kind := strings.ToLower(ref.Kind); {
	case ref.Name == "" && ref.Namespace == "":
		return kind
	case ref.Name == "":
		return kind + " in " + ref.Namespace
	case ref.Namespace == "":
		return kind + "/" + ref.Name
	default:
		return kind + "/" + ref.Namespace + "/" + ref.Name
	}
}

// formatList names the first items of a list with total items.
func formatList(items []string, total int) string {
	return english.PartialList(items, maxNamedItems, total)
}

// withoutRepository returns only the tags of two images from the same repository, and otherwise the images.
func withoutRepository(before, after string) (string, string) {
	i, j := strings.LastIndex(before, ":"), strings.LastIndex(after, ":")
	if i < 0 || j < 0 || before[:i] != after[:j] || strings.Contains(before[i:]+after[j:], "/") ||
		strings.ContainsAny(before, `@"`) {
		return before, after
	}
	return before[i+1:], after[j+1:]
}
