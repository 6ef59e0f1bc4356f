package console

import (
	"net/http"
	"slices"
	"strings"
	"time"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// driftPage is the template data for the result of a drift check.
type driftPage struct {
	*adminv1.Diff

	Name      string
	CheckedAt time.Time
	// ErrorMessage is why the check did not run.
	ErrorMessage string
	// Resources lists the resources that have drifted or were not checked, in at least one cluster.
	Resources []driftResource
	// DriftedCount and UncheckedCount count those resources. One resource can be in both counts.
	DriftedCount, UncheckedCount int
	// Unchanged names the resources that have no drift in any of the checked clusters.
	Unchanged []string
	// NotChecked lists the clusters that have no results, by reason.
	NotChecked             []driftVariant
	NotCheckedClusterCount int
}

// driftResource is a resource with its results across the clusters.
type driftResource struct {
	Name     string
	Variants []driftVariant
}

// driftVariant is a result that several clusters share.
type driftVariant struct {
	*adminv1.Diff_Variant

	Label, Tone string
	Members     nameList
}

// CheckedClusterCount returns the number of clusters that have results.
func (p *driftPage) CheckedClusterCount() int {
	return int(p.GetAccountCount()) - p.NotCheckedClusterCount
}

// IsClean reports whether every resource was checked in every cluster, and none has drifted.
func (p *driftPage) IsClean() bool {
	return len(p.Unchanged) > 0 && !p.GetHasChanges() && !p.GetIncomplete() && len(p.Resources)+len(p.NotChecked) == 0
}

// handleDrift checks a group for drift. The page does not refresh, because a check reads from every member.
func (c *Console) handleDrift(req *pageRequest) error {
	name := req.PathValue("name")
	if _, err := c.loadManagedGroup(req, name); err != nil {
		return err
	}
	p, status := &driftPage{Name: name}, http.StatusOK
	layout := page{Title: "Drift of " + name, ActiveTab: "groups", DisableAutoRefresh: true, Body: p}
	c.whileWaiting(req, layout, "Comparing every cluster with the last deployed state. This can take a few minutes.",
		func() {
			r, err := c.api.GetGroupDrift(req.Context(), &adminv1.GetGroupDriftRequest{Group: name})
			if err != nil {
				status, p.ErrorMessage = httpStatus(err), errorMessage(err)
				return
			}
			p.setResult(r.GetDiff())
		})
	return c.render(req, status, "group_drift", layout)
}

func (p *driftPage) setResult(d *adminv1.Diff) {
	p.Diff, p.CheckedAt = d, time.Now()
	for _, v := range d.GetNotCompared() {
		p.NotChecked = append(p.NotChecked, newDriftVariant(v))
		p.NotCheckedClusterCount += int(v.GetAccountCount())
	}
	for _, r := range d.GetResources() {
		resource := driftResource{Name: formatResourceKey(strings.ToLower(r.GetKind()) + "/" + r.GetNamespace() + "/" +
			r.GetName())}
		hasTone := map[string]bool{}
		for _, v := range r.GetVariants() {
			variant := newDriftVariant(v)
			resource.Variants, hasTone[variant.Tone] = append(resource.Variants, variant), true
		}
		if !hasTone["bad"] && !hasTone["fair"] {
			p.Unchanged = append(p.Unchanged, resource.Name)
			continue
		}
		if hasTone["bad"] {
			p.DriftedCount++
		}
		if hasTone["fair"] {
			p.UncheckedCount++
		}
		// Move only the unchanged clusters to the end, because a variant can extend the first variant (Also).
		slices.SortStableFunc(resource.Variants, func(a, b driftVariant) int {
			return compareBool(a.Tone == "good", b.Tone == "good")
		})
		p.Resources = append(p.Resources, resource)
	}
}

// compareBool sorts false before true.
func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}

func newDriftVariant(v *adminv1.Diff_Variant) driftVariant {
	variant := driftVariant{Diff_Variant: v, Label: "Changed", Tone: "bad", Members: newNameList(v.GetAccounts())}
	variant.Members.OmittedCount = int(v.GetAccountCount()) - len(v.GetAccounts())
	switch v.GetAction() {
	case "unchanged":
		variant.Label, variant.Tone = "No drift", "good"
	case "missing":
		variant.Label = "Missing"
	case "unknown":
		variant.Label, variant.Tone = "Not checked", "fair"
	case "other":
		variant.Label, variant.Tone = "Other results", "fair"
	}
	return variant
}

// formatResourceKey names a resource as the CLI does, such as "deployment/shop/web" or "namespace/shop".
func formatResourceKey(key string) string { return strings.ReplaceAll(key, "//", "/") }
