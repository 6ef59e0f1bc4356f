package console

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// maxOpenDiffResources is the number of resources whose changes are always visible. The user opens the others.
const maxOpenDiffResources = 3

// rolloutDiff is the template data for the changes that a rollout's preflight planned.
type rolloutDiff struct {
	Resources []rolloutDiffResource
	// Unchanged names the resources that are the same in every cluster.
	Unchanged    []string
	OmittedCount int
	NotCompared  []rolloutDiffVariant
}

type rolloutDiffResource struct {
	Name     string
	IsOpen   bool
	Variants []rolloutDiffVariant
}

// SplitPath returns the parts of a field's path, between which a line may break.
func (rolloutDiffResource) SplitPath(path string) []string { return strings.SplitAfter(path, ".") }

// rolloutDiffVariant is a result that clusters share.
type rolloutDiffVariant struct {
	diff.Variant

	// Outliers names the clusters, unless they are the majority.
	Outliers string
}

// PlanLabel returns the words that follow the number of clusters. They avoid the past tense, because a rollout can stop
// before it reaches these clusters.
func (v rolloutDiffVariant) PlanLabel() string {
	if v.Also {
		return "also have"
	}
	return cmp.Or(map[diff.Action]string{
		diff.Created: "to create", diff.Updated: "to update", diff.Recreated: "to recreate",
		diff.Restarted: "to restart", diff.Deleted: "to delete", diff.Other: "with other results",
	}[v.Action], string(v.Action))
}

// newRolloutDiff returns nil if the rollout has no diff.
func newRolloutDiff(message *adminv1.Diff) *rolloutDiff {
	if message == nil {
		return nil
	}
	report := diff.FromProto(message)
	d := &rolloutDiff{OmittedCount: report.OmittedResources}
	for _, resource := range report.Resources {
		if resource.IsUnchanged() {
			d.Unchanged = append(d.Unchanged, diff.FormatRef(resource.Ref))
			continue
		}
		view := rolloutDiffResource{Name: diff.FormatRef(resource.Ref), IsOpen: len(d.Resources) < maxOpenDiffResources}
		for _, v := range resource.Variants {
			variant := rolloutDiffVariant{Variant: v}
			if !report.IsMajority(v) {
				variant.Outliers = nameVariantAccounts(v)
			}
			view.Variants = append(view.Variants, variant)
		}
		d.Resources = append(d.Resources, view)
	}
	for _, v := range report.NotCompared {
		d.NotCompared = append(d.NotCompared, rolloutDiffVariant{v, nameVariantAccounts(v)})
	}
	return d
}

func nameVariantAccounts(v diff.Variant) string {
	names := v.Accounts[:min(len(v.Accounts), maxReasonNames)]
	if v.AccountCount > len(names) {
		return fmt.Sprintf("%s and %s more", strings.Join(names, ", "), formatNumber(v.AccountCount-len(names)))
	}
	return strings.Join(names, ", ")
}

// describeImageChange returns the first image that a rollout changes, such as "image 2.4.0 → 2.4.1", or "". It tells
// the rollouts of one workload apart.
func describeImageChange(message *adminv1.Diff) string {
	for _, resource := range diff.FromProto(message).Resources {
		for _, v := range resource.Variants {
			for _, change := range v.Changes {
				if strings.HasSuffix(change.Path, ".image") && change.Type == diff.FieldChanged {
					return describeSharedChange(change, resource.Variants)
				}
			}
		}
	}
	return ""
}

// describeSharedChange returns the text of a change, with a hint if some clusters are known not to have it.
func describeSharedChange(change diff.Change, variants []diff.Variant) string {
	hasChange := func(v diff.Variant) bool { return slices.Contains(v.Changes, change) }
	differs := func(v diff.Variant) bool {
		isComplete := v.Action != diff.Other && v.OmittedChanges == 0
		return isComplete && !hasChange(v) && (!v.Also || !hasChange(variants[0]))
	}
	// The text of a change with an example already has the hint.
	if change.ExampleAccount == "" && slices.ContainsFunc(variants, differs) {
		return change.String() + " (varies by cluster)"
	}
	return change.String()
}
