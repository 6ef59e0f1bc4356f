package console

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/accounts/accounthealth"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

const (
	// sectionLoadTimeout is how long a page waits for its optional sections.
	sectionLoadTimeout = 4 * time.Second
	// maxAccountCards is the maximum number of account cards on the home page.
	maxAccountCards = 12
	// maxRecentChanges limits the changes on the home page, which are selected from the newest maxAuditEntries entries.
	maxRecentChanges, maxAuditEntries = 12, 200
)

// fleetPage is the template data for the home page.
type fleetPage struct {
	AccountCount, UnhealthyAccountCount int
	HealthCounts                        []healthCount
	// UnhealthyAccounts are the accounts that need attention, the most severe first.
	UnhealthyAccounts []*adminv1.Account
	Charts            []chart
	AuditEntries      []*adminv1.AuditEntry
	AgentCount        int
	OutdatedAgents    []*adminv1.Agent
	AgentVersions     []versionCount
	Bridges           []*adminv1.Bridge
	// LoadErrors maps each section that failed to load to its error message.
	LoadErrors map[string]string
}

// UnhealthyBridgeCount returns the number of bridges that report a problem.
func (f fleetPage) UnhealthyBridgeCount() (n int) {
	for _, b := range f.Bridges {
		if len(b.GetProblems()) > 0 {
			n++
		}
	}
	return n
}

// healthCount is the number of accounts with one health value. CSSClass colors the value.
type healthCount struct {
	Health, CSSClass string
	Count            int
}

// barSegment is one segment of the health bar, which is 1,000 SVG units wide. CSSClass colors the
// segment.
type barSegment struct{ CSSClass, X, Width string }

func barSegments(states []healthCount) (list []barSegment) {
	total, x := 0, 0.0
	for _, s := range states {
		total += s.Count
	}
	for _, s := range states {
		// Use a minimum width, so that a segment stays visible even if it represents one account out of 5,000.
		width := max(1000*float64(s.Count)/float64(total), 4)
		list = append(list, barSegment{s.CSSClass, formatCoord(x), formatCoord(width)})
		x += width
	}
	return list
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
				loadErrors[name] = errorMessage(err)
			}
		})
	}
	group.Wait()
	return loadErrors
}

func (c *Console) handleFleet(req *pageRequest) error {
	var f fleetPage
	var accounts []*adminv1.Account
	f.LoadErrors = loadSections(req.Context(), map[string]func(context.Context) error{
		"accounts": func(ctx context.Context) (err error) {
			accounts, err = c.listAccounts(ctx, false)
			return err
		},
		"bridges": func(ctx context.Context) error {
			r, err := c.api.GetStatus(ctx, connect.NewRequest(&adminv1.GetStatusRequest{}))
			if err == nil {
				f.Bridges = r.Msg.GetBridges()
			}
			return err
		},
		"agents": func(ctx context.Context) error {
			r, err := c.api.ListAgents(ctx, connect.NewRequest(&adminv1.ListAgentsRequest{}))
			if err == nil {
				f.summarizeAgents(r.Msg.GetAgents())
			}
			return err
		},
		"activity": func(ctx context.Context) error {
			r, err := c.api.GetActivity(ctx, connect.NewRequest(&adminv1.GetActivityRequest{}))
			if err == nil {
				f.Charts = []chart{cacheLagChart(r.Msg.GetMinutes()), operationsChart(r.Msg.GetMinutes())}
			}
			return err
		},
		"changes": func(ctx context.Context) error {
			r, err := c.api.ListAudit(ctx,
				connect.NewRequest(&adminv1.ListAuditRequest{Limit: maxAuditEntries, SinceSeconds: 3600}))
			if err == nil {
				changes := slices.DeleteFunc(r.Msg.GetEntries(), func(e *adminv1.AuditEntry) bool {
					return e.GetAction() == "authority.show" // This action is audited, but changes nothing.
				})
				f.AuditEntries = changes[:min(len(changes), maxRecentChanges)]
			}
			return err
		},
	})
	f.summarizeAccounts(accounts)
	return c.render(req, http.StatusOK, "fleet", page{Title: "Fleet", ActiveTab: "fleet", Body: f})
}

func (f *fleetPage) summarizeAccounts(all []*adminv1.Account) {
	f.AccountCount = len(all)
	counts := map[accounthealth.Health]int{}
	for _, a := range all {
		health := accounthealth.ForAccount(a)
		counts[health]++
		if health.NeedsAttention() {
			f.UnhealthyAccountCount++
			f.UnhealthyAccounts = append(f.UnhealthyAccounts, a)
		}
	}
	slices.SortStableFunc(f.UnhealthyAccounts, compareUrgency)
	f.UnhealthyAccounts = f.UnhealthyAccounts[:min(len(f.UnhealthyAccounts), maxAccountCards)]
	for _, health := range accounthealth.All() {
		if n := counts[health]; n > 0 {
			f.HealthCounts = append(f.HealthCounts, healthCount{string(health), healthColor(health), n})
		}
	}
}

func (f *fleetPage) summarizeAgents(all []*adminv1.Agent) {
	f.AgentCount = len(all)
	versions := map[string]int{}
	for _, a := range all {
		versions[cmp.Or(a.GetVersion(), "unknown")]++
		if a.GetOutdated() != "" {
			f.OutdatedAgents = append(f.OutdatedAgents, a)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(versions)) {
		f.AgentVersions = append(f.AgentVersions, versionCount{name, versions[name]})
	}
	slices.SortStableFunc(f.AgentVersions, func(a, b versionCount) int { return b.AgentCount - a.AgentCount })
	f.AgentVersions = f.AgentVersions[:min(len(f.AgentVersions), 8)]
}

// compareHealth orders accounts by health, the most severe first.
func compareHealth(a, b *adminv1.Account) int {
	all := accounthealth.All()
	return slices.Index(all, accounthealth.ForAccount(a)) - slices.Index(all, accounthealth.ForAccount(b))
}

// compareUrgency orders accounts by health, then by the most recent change.
func compareUrgency(a, b *adminv1.Account) int {
	return cmp.Or(compareHealth(a, b), b.GetSince().AsTime().Compare(a.GetSince().AsTime()),
		strings.Compare(a.GetName(), b.GetName()))
}
