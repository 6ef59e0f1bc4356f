package console

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// maxEarlierRollouts limits the earlier rollouts of the group that a rollout's page lists.
const maxEarlierRollouts = 4

// rolloutPage is the template data for a rollout.
type rolloutPage struct {
	rolloutSummary

	// Position names the current wave of a running rollout.
	Position string
	// DeckURL is the address of the pipeline execution in Deck. It is empty if deck.url is not set.
	DeckURL       string
	OperationsURL string
	Problems      reasonList
	RollbackStep  *rolloutStep
	Steps         []rolloutStep
	Changes       *rolloutDiff
	// Search is the text in the search field, and Matches has the clusters whose names contain it.
	Search  string
	Matches cellList
	// UnknownCluster is the name of the selected cluster if it is not a member of the rollout.
	UnknownCluster string
	Earlier        []rolloutSummary
	EarlierError   string
}

// clusterDetails is the template data for the cluster that the user selected.
type clusterDetails struct {
	*adminv1.Rollout_Member

	Mark stateMark
	// Rollback is nil unless a rollback includes the cluster.
	Rollback                *stateMark
	RollbackResults         []reasonRow
	OperationsURL, CloseURL string
}

// findRollout returns the rollout that the request's path names.
func (c *Console) findRollout(req *pageRequest) (*adminv1.Rollout, error) {
	r, err := c.api.ListRollouts(req.Context(),
		&adminv1.ListRolloutsRequest{AllGroups: true, Id: validUTF8(req.PathValue("id"))})
	if err != nil {
		return nil, err
	}
	return r.GetRollouts()[0], nil // The API returns an error unless it finds the ID.
}

// validUTF8 replaces the bytes in a URL that protobuf would refuse to send.
func validUTF8(text string) string { return strings.ToValidUTF8(text, "\uFFFD") }

func (c *Console) handleRollout(req *pageRequest) error {
	r, err := c.findRollout(req)
	if err != nil {
		return err
	}
	p := newRolloutPage(r, rolloutLinks{PathPrefix + "rollouts/" + r.GetId(), req.URL.Query()})
	p.DeckURL = deckExecutionURL(c.opts.DeckURL, r.GetExecution())
	if !r.GetGroupDeleted() {
		earlier, err := c.api.ListRollouts(req.Context(), &adminv1.ListRolloutsRequest{
			Group: r.GetGroup(), BeforeId: r.GetId(), Limit: maxEarlierRollouts})
		if err != nil {
			p.EarlierError = errorMessage(err)
		} else {
			p.Earlier = summarizeRollouts(earlier.GetRollouts())
		}
	}
	return c.render(req, http.StatusOK, "rollout", page{Title: p.Change + " · " + r.GetGroup(), ActiveTab: "rollouts",
		Body: p})
}

// deckExecutionURL returns Deck's route that finds an execution by its ID alone, or "" if either argument is empty.
func deckExecutionURL(deck, execution string) string {
	if deck == "" || execution == "" {
		return ""
	}
	return strings.TrimRight(deck, "/") + "/#/executions/" + url.PathEscape(execution)
}

// operationsURL returns the address of the history of a rollout's group and pipeline. account may be empty.
func operationsURL(r *adminv1.Rollout, account string) string {
	query := url.Values{"group": {r.GetGroup()}}
	if account != "" {
		query.Set("account", account)
	}
	if r.GetExecution() != "" {
		query.Set("execution", r.GetExecution())
	}
	return pagePath("operations") + "?" + query.Encode()
}

func newRolloutPage(r *adminv1.Rollout, links rolloutLinks) rolloutPage {
	p := rolloutPage{rolloutSummary: summarizeRollout(r), OperationsURL: operationsURL(r, ""),
		RollbackStep: rollbackStep(r, links), Steps: []rolloutStep{preflightStep(r, links)},
		Changes: newRolloutDiff(r.GetDiff()), Search: links.query.Get("q")}
	waveIDs := map[string]string{}
	for i, wave := range r.GetWaves() {
		p.Steps = append(p.Steps, waveStep(r, i, links))
		for _, m := range wave.GetMembers() {
			if waveIDs[m.GetAccount()] = waveStepID(i); isInProgress(r) && m.GetState() != string(rollout.Pending) {
				p.Position = fmt.Sprintf("Wave %d of %d", i+1, len(r.GetWaves()))
			}
		}
	}
	stepOf := func(name string) string { return cmp.Or(waveIDs[name], preflightStepID) }
	settled := slices.DeleteFunc(allMembers(r), func(m *adminv1.Rollout_Member) bool { return isAwaited(r, m) })
	p.Problems = links.newReasonList("problems", memberReasons(r, settled), stepOf)
	if text := strings.ToLower(strings.TrimSpace(p.Search)); text != "" {
		var cells []clusterCell
		marks := latestMarks(r)
		for _, m := range allMembers(r) {
			if name := m.GetAccount(); strings.Contains(strings.ToLower(name), text) {
				cells = append(cells, links.cell(stepOf(name), name, marks[name]))
			}
		}
		p.Matches = newCellList("Matching clusters", cells)
	}
	if name := links.query.Get("cluster"); name != "" {
		p.selectCluster(name, links, stepOf(name))
	}
	return p
}

// selectCluster adds the details of a cluster to the step that the URL names, or else to the step with defaultStepID.
func (p *rolloutPage) selectCluster(name string, links rolloutLinks, defaultStepID string) {
	members := allMembers(p.Rollout)
	i := slices.IndexFunc(members, func(m *adminv1.Rollout_Member) bool { return m.GetAccount() == name })
	if i < 0 {
		p.UnknownCluster = name
		return
	}
	details := &clusterDetails{Rollout_Member: members[i], Mark: memberMark(p.Rollout, members[i]),
		OperationsURL: operationsURL(p.Rollout, name), CloseURL: links.with("cluster", "", "step", "")}
	for _, m := range p.GetRollback().GetMembers() {
		if m.GetAccount() == name {
			details.Rollback = new(rollbackMark(m.GetState()))
			details.RollbackResults = rollbackReasons(&adminv1.Rollback{Members: []*adminv1.Rollback_Member{m}}, false)
		}
	}
	stepID := links.query.Get("step")
	if stepID == rollbackStepID && p.RollbackStep != nil {
		p.RollbackStep.Selected = details
		return
	}
	if stepID != preflightStepID {
		stepID = defaultStepID
	}
	p.Steps[slices.IndexFunc(p.Steps, func(s rolloutStep) bool { return s.ID == stepID })].Selected = details
}

// IsSearchable reports whether some clusters may be neither named on the page nor reachable with the Tab key.
func (p rolloutPage) IsSearchable() bool { return p.MemberCount > maxDetailedCells }

// IsReasonAnError reports whether the rollout's reason explains a failure instead of a wait.
func (p rolloutPage) IsReasonAnError() bool { return !isInProgress(p.Rollout) }
