package console

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"net/url"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/rolloutview"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// This file lays out lists of clusters: as cells, or as the names that share a reason.

const (
	// maxDetailedCells is the size of the largest list whose cells show a name and a state. Up to maxNamedCells, cells
	// show a name and a symbol. The cells of a larger list show only a symbol.
	maxDetailedCells, maxNamedCells = 6, 48
	// maxReasonNames limits the clusters that a reason names until the user expands it.
	maxReasonNames = 5
	// maxReasons limits the reasons in a list until the user expands it.
	maxReasons = 8
)

// clusterCell is a link that stands for one cluster.
type clusterCell struct {
	stateMark

	Name, URL  string
	IsSelected bool
}

// cellList is a list of cells. Unless it is short, it is one tab stop, and rollout.js lets the arrow keys move in it.
type cellList struct {
	Label string
	Cells []clusterCell
	// Size is "large", "named" or "compact".
	Size string
	// TabStop is the index of the only cell that the Tab key reaches, or -1 if the key reaches every cell.
	TabStop int
	// InPlace is true if the links only change the query of the current page.
	InPlace bool
}

func newCellList(label string, cells []clusterCell) cellList {
	list := cellList{Label: label, Cells: cells, Size: "large", TabStop: -1, InPlace: true}
	if len(cells) <= maxDetailedCells {
		return list
	}
	if list.Size = "named"; len(cells) > maxNamedCells {
		list.Size = "compact"
	}
	if list.TabStop = slices.IndexFunc(cells, func(c clusterCell) bool { return c.IsSelected }); list.TabStop < 0 {
		list.TabStop = max(0, slices.IndexFunc(cells, func(c clusterCell) bool { return c.Shape == shapeFailed }))
	}
	return list
}

// rolloutLinks builds the links of a rollout's page. The URL holds what the user has selected or expanded, so that
// these parts work without JavaScript and survive a refresh.
type rolloutLinks struct {
	path  string
	query url.Values
}

// with returns the page's URL with changed query parameters, given as names and values. An empty value removes one.
func (l rolloutLinks) with(pairs ...string) string {
	query := url.Values{}
	for _, name := range []string{"q", "expand", "cluster", "step"} {
		if value := l.query.Get(name); value != "" {
			query.Set(name, value)
		}
	}
	for pair := range slices.Chunk(pairs, 2) {
		if query.Set(pair[0], pair[1]); pair[1] == "" {
			query.Del(pair[0])
		}
	}
	return (&url.URL{Path: l.path, RawQuery: query.Encode()}).String()
}

// cell returns a cell that shows the details of a cluster in the step with the given ID.
func (l rolloutLinks) cell(step, name string, mark stateMark) clusterCell {
	return clusterCell{stateMark: mark, Name: name, URL: l.with("cluster", name, "step", step) + "#cluster",
		IsSelected: l.query.Get("cluster") == name && l.query.Get("step") == step}
}

// reasonList is a list of results that clusters share.
type reasonList struct {
	Rows []reasonRow
	// OmittedCount is the number of rows that ExpandURL adds.
	OmittedCount int
	ExpandURL    string
}

// reasonRow is one result and the clusters that have it.
type reasonRow struct {
	stateMark

	Resource, Reason string
	Names            []string
	// Links has the first names. OmittedCount is the number of names that ExpandURL adds.
	Links        cellList
	OmittedCount int
	ExpandURL    string
}

// newReasonList limits rows and their names, and links each name to the step that stepOf returns. If the page has no
// path, as in a dry run that must not be repeated, nothing can be expanded and names link to their accounts.
func (l rolloutLinks) newReasonList(id string, rows []reasonRow, stepOf func(name string) string) reasonList {
	list := reasonList{Rows: rows}
	// The key of a row starts with the ID of its list, so that an expanded row keeps the list expanded.
	expanded := l.query.Get("expand")
	if l.path != "" && len(rows) > maxReasons && expanded[:min(len(expanded), len(id))] != id {
		list = reasonList{rows[:maxReasons], len(rows) - maxReasons, l.with("expand", id)}
	}
	for i := range list.Rows {
		row := &list.Rows[i]
		sum := sha256.Sum256([]byte(row.Label + "\n" + row.Resource + "\n" + row.Reason))
		names, key := row.Names, id+"."+hex.EncodeToString(sum[:4])
		if len(names) > maxReasonNames+1 && expanded != key {
			names, row.OmittedCount = names[:maxReasonNames], len(names)-maxReasonNames
		}
		var cells []clusterCell
		for _, name := range names {
			if l.path == "" {
				cells = append(cells, clusterCell{Name: name, URL: pagePath("accounts", name)})
			} else {
				cells = append(cells, l.cell(stepOf(name), name, row.stateMark))
			}
		}
		if row.Links = newCellList("Clusters", cells); l.path != "" {
			row.ExpandURL = l.with("expand", key)
		}
		row.Links.InPlace = l.path != ""
	}
	return list
}

// memberReasons returns a row for each state and reason that needs attention.
func memberReasons(r *adminv1.Rollout, members []*adminv1.Rollout_Member) (rows []reasonRow) {
	marks := map[string]stateMark{}
	for _, m := range members {
		marks[m.GetAccount()] = memberMark(r, m)
	}
	for _, set := range rolloutview.FoldBySummary(members) {
		if set.NeedsAttention() {
			rows = append(rows, reasonRow{stateMark: marks[set.Names[0]], Reason: set.Reason, Names: set.Names})
		}
	}
	return sortReasons(rows)
}

// rollbackReasons returns a row for each result of a rollback. isPrediction is true for the result of a dry run.
func rollbackReasons(r *adminv1.Rollback, isPrediction bool) (rows []reasonRow) {
	for _, result := range rolloutview.FoldRollback(r, isPrediction, false) {
		rows = append(rows, reasonRow{stateMark: stateMark{rollbackMark(result.State).Shape, stateLabel(result.Text)},
			Resource: result.Resource, Reason: result.Reason, Names: result.Names})
	}
	return sortReasons(rows)
}

// sortReasons moves failures and then warnings to the top, so that a shortened list never hides them behind successes.
func sortReasons(rows []reasonRow) []reasonRow {
	severity := map[markShape]int{shapeFailed: 3, shapeWarning: 2, shapeSkipped: 1}
	slices.SortStableFunc(rows, func(a, b reasonRow) int {
		return cmp.Or(severity[b.Shape]-severity[a.Shape], len(b.Names)-len(a.Names))
	})
	return rows
}
