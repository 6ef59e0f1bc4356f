package console

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/internal/reasoncode"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// maxSyncRows limits the rows of each list on the sync page.
const maxSyncRows = 200

// syncPage is the template data for the preview of a sync, or for a sync that ended without a rollout.
type syncPage struct {
	Name string
	// ErrorMessage is why the preview or the sync failed.
	ErrorMessage string
	// RolloutID is the rollout that the sync has started.
	RolloutID string
	// IsResult is true after a sync, and false for a preview.
	IsResult bool

	// Changes lists what the sync would change, and Problems lists what it cannot check or change.
	Changes, Problems []syncRow
	OmittedRowCount   int
	Skipped           []skippedResource
	// Accounts lists the members that the sync would change.
	Accounts []string
	// BlockedCount counts the members that have only problems, and InSyncCount the members that need no change.
	BlockedCount, InSyncCount, ResourceCount int
}

// syncRow is a result that several members share. It covers every resource for which exactly those members have it.
type syncRow struct {
	Resources []string
	// Result is "Create", "Update" or "Verify" for a change, and the reason for a problem.
	Result  string
	Members nameList
	// Drift has the fields that an update overwrites. DriftWarning is set if they are not known for every resource.
	Drift        []driftResource
	DriftWarning string
}

// skippedResource is a resource whose stored state is outdated.
type skippedResource struct{ Name, Cause string }

// IsInSync reports whether every member is known to have every resource.
func (p *syncPage) IsInSync() bool {
	return p.InSyncCount > 0 && p.ResourceCount > 0 && len(p.Changes)+len(p.Problems)+len(p.Skipped) == 0
}

// handlePreviewSync dry-runs a sync, and asks the user to confirm its changes.
func (c *Console) handlePreviewSync(req *pageRequest) error {
	name := req.PathValue("name")
	if _, err := c.loadManagedGroup(req, name); err != nil {
		return err
	}
	return c.syncGroup(req, &adminv1.SyncGroupRequest{Group: name, DryRun: true},
		"Finding out what a sync would change. This can take a few minutes.")
}

// handleSync syncs the members that the preview listed. The bridge runs the sync in the background, and the browser
// follows it on the page of its rollout.
func (c *Console) handleSync(req *pageRequest) error {
	name, accounts := req.PathValue("name"), splitPatterns(req.PostFormValue("accounts"))
	if len(accounts) == 0 { // The API would sync all members, which nobody has confirmed.
		if _, err := c.loadManagedGroup(req, name); err != nil {
			return c.auditDenial(req, "group.sync", name, err)
		}
		http.Redirect(req.w, req.Request, pagePath("groups", name, "sync"), http.StatusSeeOther)
		return nil
	}
	return c.syncGroup(req, &adminv1.SyncGroupRequest{Group: name, Accounts: accounts, NoWait: true},
		"Starting the sync. It continues if you leave this page.")
}

func (c *Console) syncGroup(req *pageRequest, request *adminv1.SyncGroupRequest, waitingMessage string) error {
	p, status := &syncPage{Name: request.GetGroup(), IsResult: !request.GetDryRun()}, http.StatusOK
	layout := page{Title: "Sync " + p.Name, ActiveTab: "groups", DisableAutoRefresh: true, Body: p}
	isWaiting := c.whileWaiting(req, layout, waitingMessage, func() {
		r, err := c.api.SyncGroup(req.Context(), request)
		if err != nil {
			status, p.ErrorMessage = httpStatus(err), errorMessage(err)
			return
		}
		p.setResult(r)
		if request.GetDryRun() {
			c.addDrift(req.Context(), p)
		}
	})
	if p.RolloutID != "" && !isWaiting {
		http.Redirect(req.w, req.Request, pagePath("rollouts", p.RolloutID), http.StatusSeeOther)
		return nil
	}
	return c.render(req, status, "group_sync", layout)
}

func (p *syncPage) setResult(r *adminv1.SyncGroupResponse) {
	p.RolloutID, p.ErrorMessage, p.ResourceCount = r.GetRolloutId(), r.GetError(), int(r.GetObjects())
	// The confirmed sync leaves out the members that fail the preflight, so they do not prevent the other changes.
	if code := reasoncode.Code(r.GetErrorCode()); !p.IsResult &&
		(code == reasoncode.PreflightFailed || code == reasoncode.NoMemberAvailable) {
		p.ErrorMessage = ""
	}
	for _, key := range r.GetOutdated() {
		p.Skipped = append(p.Skipped, skippedResource{formatResourceKey(key), r.GetOutdatedCauses()[key]})
	}
	changes, problems := map[syncOutcome][]string{}, map[syncOutcome][]string{}
	for _, a := range r.GetAccounts() {
		hasChange := false
		for _, l := range a.GetLacked() {
			if l.GetProblemCode() == string(reasoncode.Outdated) {
				continue // Skipped lists the resource.
			}
			outcome, members := syncOutcome{l.GetObject(), generalizeProblem(l)}, problems
			if l.GetProblem() == "" || l.GetProblemCode() == string(reasoncode.NotStarted) {
				outcome.result, members, hasChange = updateResult, changes, true
				if l.GetMissing() {
					outcome.result = "Create"
				} else if l.GetUnverified() {
					outcome.result = "Verify"
				}
			}
			members[outcome] = append(members[outcome], a.GetName())
		}
		switch {
		case hasChange:
			p.Accounts = append(p.Accounts, a.GetName())
		case len(a.GetLacked()) > 0:
			p.BlockedCount++
		default:
			p.InSyncCount++
		}
	}
	p.Changes, p.Problems = p.foldRows(changes), p.foldRows(problems)
}

// generalizeProblem removes the name and the times from the message about a disconnected agent, so that all
// disconnected members share one row.
func generalizeProblem(l *adminv1.SyncGroupResponse_Lacking) string {
	if l.GetProblemCode() == string(reasoncode.Disconnected) {
		return "the agent is not connected"
	}
	return l.GetProblem()
}

// syncOutcome is the result for one resource.
type syncOutcome struct{ resource, result string }

// foldRows merges the resources that have the same result in the same members. The largest rows come first.
func (p *syncPage) foldRows(membersByOutcome map[syncOutcome][]string) (rows []syncRow) {
	indexByKey := map[string]int{}
	for outcome, members := range membersByOutcome {
		key := outcome.result + "\n" + strings.Join(members, "\n")
		if _, found := indexByKey[key]; !found {
			indexByKey[key] = len(rows)
			rows = append(rows, syncRow{Result: outcome.result, Members: newNameList(members)})
		}
		row := &rows[indexByKey[key]]
		row.Resources = append(row.Resources, formatResourceKey(outcome.resource))
	}
	for _, row := range rows {
		slices.Sort(row.Resources)
	}
	slices.SortFunc(rows, func(a, b syncRow) int {
		return cmp.Or(cmp.Compare(b.Members.Len(), a.Members.Len()), slices.Compare(a.Resources, b.Resources),
			strings.Compare(a.Result, b.Result))
	})
	p.OmittedRowCount += max(0, len(rows)-maxSyncRows)
	return rows[:min(len(rows), maxSyncRows)]
}
