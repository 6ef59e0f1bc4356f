package console

import (
	"context"
	"slices"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

const (
	// updateResult is the Result of a syncRow whose resources exist.
	updateResult = "Update"
	// maxSyncDriftChecks limits the rows of a preview that show their fields, because each needs a drift check.
	maxSyncDriftChecks = 10
)

// addDrift adds the fields that the updates of a preview overwrite. Each row has its own check, because one check of
// all members would include drift that the sync leaves alone.
func (c *Console) addDrift(ctx context.Context, p *syncPage) {
	checkCount := 0
	for i := range p.Changes {
		row := &p.Changes[i]
		if row.Result != updateResult {
			continue
		}
		if checkCount++; checkCount > maxSyncDriftChecks {
			row.DriftWarning = "The fields of this update were not compared."
			continue
		}
		r, err := c.api.GetGroupDrift(ctx, &adminv1.GetGroupDriftRequest{Group: p.Name,
			Accounts: slices.Concat(row.Members.Visible, row.Members.Collapsed)})
		if err != nil {
			row.DriftWarning = "The fields could not be compared: " + errorMessage(err) + "."
			continue
		}
		row.setDrift(r.GetDiff())
	}
}

// setDrift keeps the part of a drift check that covers the row's resources.
func (row *syncRow) setDrift(d *adminv1.Diff) {
	var check driftPage
	check.setResult(d)
	for _, name := range row.Resources {
		if i := slices.IndexFunc(check.Resources, func(r driftResource) bool { return r.Name == name }); i >= 0 {
			row.Drift = append(row.Drift, check.Resources[i])
		} else if !slices.Contains(check.Unchanged, name) {
			row.DriftWarning = "The fields of some resources were not compared."
		}
	}
	if check.NotCheckedClusterCount > 0 {
		row.DriftWarning = "The fields could not be compared in " +
			pluralize(check.NotCheckedClusterCount, "cluster") + "."
	}
}
