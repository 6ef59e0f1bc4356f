package console

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/admin/accounthealth"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

const (
	// sectionLoadTimeout is how long a page waits for its optional sections.
	sectionLoadTimeout = 4 * time.Second
	// maxAgentVersions limits the agent versions on the home page.
	maxAgentVersions = 8
)

// fleetPage is the template data for the home page.
type fleetPage struct {
	Attention    attention
	AccountCount int
	HealthCounts []healthCount
	// HasMovingAccounts is true if an account is waiting or returning, and thus neither healthy nor a problem.
	HasMovingAccounts bool
	// MoveProgress is nil unless built-in accounts are being moved.
	MoveProgress *adminv1.MoveProgress
	// ApplicationPatterns are the account patterns to which the user's view of application health is limited, if any.
	ApplicationPatterns []string
	Rollouts            []*adminv1.Rollout
	Changes             []recentChange
	Charts              []chart
	Agents              agentSummary
	Bridges             []*adminv1.Bridge
	CanAddAccounts      bool
	// LoadErrors maps each section that failed to load to its error message.
	LoadErrors map[string]string
}

// IsIncomplete reports whether any part of the page could not be read completely.
func (f fleetPage) IsIncomplete() bool {
	return len(f.LoadErrors) > 0 || f.Attention.IsIncomplete() || f.Agents.Warning != ""
}

// CSSClass returns the color of the fleet's overall status.
func (f fleetPage) CSSClass() string {
	switch class := f.Attention.CSSClass(); {
	case class != "good":
		return class
	case f.IsIncomplete():
		return "fair"
	case f.AccountCount == 0:
		return "none"
	}
	return "good"
}

// healthCount is the number of accounts with one health value. CSSClass colors the value.
type healthCount struct {
	Health, CSSClass string
	Count            int
	// BarCount omits the accounts that also have a more severe value, so that the bar shows each account once.
	BarCount int
}

// barSegment is one segment of the health bar, which is 1,000 SVG units wide. CSSClass colors the segment.
type barSegment struct{ CSSClass, X, Width string }

func barSegments(states []healthCount) (list []barSegment) {
	states = slices.DeleteFunc(slices.Clone(states), func(s healthCount) bool { return s.BarCount == 0 })
	total, x := 0, 0.0
	for _, s := range states {
		total += s.BarCount
	}
	for _, s := range states {
		// Use a minimum width, so that a segment stays visible even if it represents one account out of 5,000.
		const minWidth = 4
		width := minWidth + float64((1000-minWidth*len(states))*s.BarCount)/float64(total)
		list = append(list, barSegment{s.CSSClass, formatCoord(x), formatCoord(width)})
		x += width
	}
	return list
}

// agentSummary counts the agents of all bridges.
type agentSummary struct {
	Count, OutdatedCount int
	// Versions are the most common versions.
	Versions []versionCount
	// Warning explains why the counts may be outdated.
	Warning string
}

// versionCount is the number of agents that run one version.
type versionCount struct {
	Version    string
	AgentCount int
}

// loadSections runs the loaders concurrently and returns their error messages by section name.
func loadSections(ctx context.Context, loaders map[string]func(context.Context) error) (loadErrors map[string]string) {
	ctx, cancel := context.WithTimeout(ctx, sectionLoadTimeout)
	defer cancel()
	loadErrors = map[string]string{}
	var group sync.WaitGroup
	var mu sync.Mutex
	for name, load := range loaders {
		group.Go(func() {
			if err := load(ctx); err != nil {
				mu.Lock()
				defer mu.Unlock()
				loadErrors[name] = cmp.Or(errorMessage(err), "unknown error")
			}
		})
	}
	group.Wait()
	return loadErrors
}

// loadInto returns a loader for loadSections that calls an API procedure and stores the response in result.
func loadInto[Request, Response any](result **Response,
	call func(context.Context, *Request) (*Response, error),
	request *Request) func(context.Context) error {
	return func(ctx context.Context) error {
		r, err := call(ctx, request)
		if err == nil {
			*result = r
		}
		return err
	}
}

func (c *Console) handleFleet(req *pageRequest) error {
	var (
		accounts     []*adminv1.Account
		frozenGroups []*adminv1.Group
		status       *adminv1.GetStatusResponse
		agents       *adminv1.ListAgentsResponse
		activity     *adminv1.GetActivityResponse
		problems     *adminv1.ListGroupProblemsResponse
		applications *adminv1.ListApplicationHealthResponse
		rollouts     *adminv1.ListRolloutsResponse
		audit        *adminv1.ListAuditResponse
		operations   *adminv1.ListOperationsResponse
	)
	const period = uint64(recentChangePeriod / time.Second)
	failed := loadSections(req.Context(), map[string]func(context.Context) error{
		"accounts": func(ctx context.Context) (err error) {
			accounts, err = c.listAccounts(ctx, false)
			return err
		},
		"freezes": func(ctx context.Context) (err error) {
			frozenGroups, err = c.listFrozenGroups(ctx)
			return err
		},
		"bridges":      loadInto(&status, c.api.GetStatus, &adminv1.GetStatusRequest{}),
		"agents":       loadInto(&agents, c.api.ListAgents, &adminv1.ListAgentsRequest{}),
		"activity":     loadInto(&activity, c.api.GetActivity, &adminv1.GetActivityRequest{}),
		"problems":     loadInto(&problems, c.api.ListGroupProblems, &adminv1.ListGroupProblemsRequest{}),
		"applications": c.loadUnhealthyApplications(&applications, ""),
		"rollouts": loadInto(&rollouts, c.api.ListRollouts,
			&adminv1.ListRolloutsRequest{AllGroups: true, Limit: maxRecentRollouts}),
		"audit": loadInto(&audit, c.api.ListAudit,
			&adminv1.ListAuditRequest{Limit: maxChangeCandidates, SinceSeconds: period}),
		"operations": loadInto(&operations, c.api.ListOperations,
			&adminv1.ListOperationsRequest{Mutations: true, Limit: maxChangeCandidates, SinceSeconds: period}),
	})
	accounts = withApplicationHealth(accounts, applications)
	unhealthyApplications := c.applicationSection(applications, "", failed["applications"])
	f := fleetPage{
		Attention: append(attention{
			problemAttention(req.user, status.GetFindings(), failed["bridges"]),
			rolloutAttention(problems, failed["problems"]),
			groupAttention(problems, status.GetFindings()),
			behindAttention(problems),
			frozenGroupAttention(frozenGroups, failed["freezes"]),
			unhealthyApplications,
			cacheLagAttention(activity.GetMinutes()),
		}, accountAttention(accounts, failed["accounts"])...),
		AccountCount: len(accounts), HealthCounts: countByHealth(accounts, unhealthyApplications.Warning == ""),
		HasMovingAccounts:   slices.ContainsFunc(accounts, isMoving),
		MoveProgress:        status.GetMoveProgress(),
		ApplicationPatterns: applications.GetStatus().GetAccountPatterns(),
		Rollouts:            rollouts.GetRollouts(),
		Changes:             recentChanges(audit.GetEntries(), operations.GetOperations()),
		Agents:              summarizeAgents(agents), Bridges: status.GetBridges(),
		CanAddAccounts: canAddAccounts(req.user),
		LoadErrors:     failed,
	}
	if activity != nil {
		f.Charts = c.fleetCharts(req.user, activity.GetMinutes(), time.Since(status.GetStarted().AsTime()))
	}
	return c.render(req, http.StatusOK, "fleet", page{Title: "Fleet", ActiveTab: "fleet", Body: f})
}

func isMoving(a *adminv1.Account) bool { return accounthealth.StateOf(a).IsMoving() }

// countByHealth counts accounts with the filters of the account list. It omits the values that no account has. No count
// is green while the health of applications is unknown.
func countByHealth(all []*adminv1.Account, isApplicationHealthKnown bool) (counts []healthCount) {
	for _, state := range healthFilters() {
		count := healthCount{Health: state, CSSClass: healthStatus(state).CSSClass}
		for _, a := range all {
			if matchesState(a, state) {
				count.Count++
			}
			if displayedHealth(a) == state {
				count.BarCount++
			}
		}
		if count.CSSClass == "good" && !isApplicationHealthKnown {
			count.CSSClass = "none"
		}
		if count.Count > 0 {
			counts = append(counts, count)
		}
	}
	return counts
}

func summarizeAgents(list *adminv1.ListAgentsResponse) agentSummary {
	s := agentSummary{Count: len(list.GetAgents()), Warning: list.GetWarning()}
	versions := map[string]int{}
	for _, a := range list.GetAgents() {
		versions[cmp.Or(a.GetVersion(), "unknown")]++
		if a.GetOutdated() != "" && !a.GetRefused() {
			s.OutdatedCount++
		}
	}
	for _, name := range slices.Sorted(maps.Keys(versions)) {
		s.Versions = append(s.Versions, versionCount{name, versions[name]})
	}
	slices.SortStableFunc(s.Versions, func(a, b versionCount) int { return b.AgentCount - a.AgentCount })
	s.Versions = s.Versions[:min(len(s.Versions), maxAgentVersions)]
	return s
}
