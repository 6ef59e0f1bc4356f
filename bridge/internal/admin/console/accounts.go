package console

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/admin/accounthealth"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// defaultRowLimit is the number of rows that a table shows initially. It is small so that the page loads quickly.
const defaultRowLimit = 100

// table is the filter, sort and paging state of a table. The URL stores this state as ?q=&state=&sort=&show=.
type table struct {
	query url.Values
	path  string
	// DisplayedRowCount is the number of rows on the page. MatchingRowCount is the number of rows that match the
	// filter. TotalRowCount is the number of rows before filtering.
	DisplayedRowCount, MatchingRowCount, TotalRowCount int
}

func (req *pageRequest) newTable() table { return table{query: req.URL.Query(), path: req.URL.Path} }

// QueryParam returns a query parameter.
func (t table) QueryParam(name string) string { return t.query.Get(name) }

// urlWith returns the table's URL with one query parameter changed and the row limit reset.
func (t table) urlWith(name, value string) string {
	query := url.Values{}
	maps.Copy(query, t.query)
	query.Del("show")
	if query.Set(name, value); value == "" {
		query.Del(name)
	}
	if len(query) == 0 {
		return t.path
	}
	return t.path + "?" + query.Encode()
}

// column is a sortable column heading.
type column struct {
	Title, CSSClass, SortURL string
	// SortDirection is the aria-sort value: "ascending", "descending" or "none".
	SortDirection string
}

// Columns returns a column heading for each "key:Title:class" spec. Repeated clicks on a heading switch between
// ascending, descending and the default order.
func (t table) Columns(specs ...string) (list []column) {
	for _, spec := range specs {
		parts := strings.Split(spec+"::", ":")
		c := column{Title: parts[1], CSSClass: parts[2], SortDirection: "none", SortURL: t.urlWith("sort", parts[0])}
		switch t.QueryParam("sort") {
		case parts[0]:
			c.SortDirection, c.SortURL = "ascending", t.urlWith("sort", "-"+parts[0])
		case "-" + parts[0]:
			c.SortDirection, c.SortURL = "descending", t.urlWith("sort", "")
		}
		list = append(list, c)
	}
	return list
}

// limitRows truncates rows to the requested limit and records the row counts in t.
func limitRows[T any](t *table, rows []T, total int) []T {
	limit, err := strconv.Atoi(t.QueryParam("show"))
	if err != nil || limit < 1 {
		limit = defaultRowLimit
	}
	t.MatchingRowCount, t.TotalRowCount = len(rows), total
	rows = rows[:min(len(rows), limit)]
	t.DisplayedRowCount = len(rows)
	return rows
}

// ShowMoreURL returns the URL that shows more rows, or "" if all rows are displayed.
func (t table) ShowMoreURL() string {
	if t.DisplayedRowCount >= t.MatchingRowCount {
		return ""
	}
	return t.urlWith("show", strconv.Itoa(max(t.DisplayedRowCount*5, 500)))
}

// accountsPage is the template data for the account list.
type accountsPage struct {
	table

	Accounts            []*adminv1.Account
	HealthFilterOptions []string
	CanAddAccounts      bool
	// ApplicationWarning explains why the list may not show every account with an unhealthy application.
	ApplicationWarning string
}

// accountsSnapshot is a cached list of all accounts.
type accountsSnapshot struct {
	fetchedAt time.Time
	accounts  []*adminv1.Account
}

// listAccounts returns all accounts. Callers must not modify the result, because it is cached and shared between
// requests. If allowCached is true, the result may be up to ten seconds old. The team roles bypass the cache, because
// they see only some accounts.
func (c *Console) listAccounts(ctx context.Context, allowCached bool) ([]*adminv1.Account, error) {
	usesCache := !admin.VisibilityFromContext(ctx).IsLimited()
	if snapshot := c.cachedAccounts.Load(); usesCache && allowCached && snapshot != nil &&
		time.Since(snapshot.fetchedAt) < 10*time.Second {
		return snapshot.accounts, nil
	}
	r, err := c.api.ListAccounts(ctx, &adminv1.ListAccountsRequest{Findings: true})
	if err != nil {
		return nil, err
	}
	if usesCache {
		c.cachedAccounts.Store(&accountsSnapshot{time.Now(), r.GetAccounts()})
	}
	return r.GetAccounts(), nil
}

func (c *Console) handleAccounts(req *pageRequest) error {
	all, err := c.listAccounts(req.Context(), req.Header.Get("Cache-Control") == "max-age=10")
	if err != nil {
		return err
	}
	var applications *adminv1.ListApplicationHealthResponse
	failed := loadSections(req.Context(), map[string]func(context.Context) error{
		"applications": c.loadUnhealthyApplications(&applications, ""),
	})
	all = withApplicationHealth(all, applications)
	p := accountsPage{table: req.newTable(), HealthFilterOptions: healthFilters(),
		CanAddAccounts:     canAddAccounts(req.user),
		ApplicationWarning: c.applicationSection(applications, "", failed["applications"]).Warning}
	if state := p.QueryParam("state"); state != "" && state != "unwell" && !slices.Contains(p.HealthFilterOptions,
		state) {
		// Older links filter by the API's state, such as "stale".
		p.HealthFilterOptions = append(p.HealthFilterOptions, state)
	}
	words := strings.Fields(strings.ToLower(p.QueryParam("q")))
	state, cause := p.QueryParam("state"), p.QueryParam("cause")
	matching := slices.DeleteFunc(slices.Clone(all), func(a *adminv1.Account) bool {
		return !matchesState(a, state) || cause != "" && accountCause(a) != cause || !matchesSearch(a, words)
	})
	sortAccounts(matching, p.QueryParam("sort"))
	p.Accounts = limitRows(&p.table, matching, len(all))
	return c.render(req, http.StatusOK, "accounts",
		page{Title: "Accounts", ActiveTab: "accounts", Body: p,
			SuccessMessage: c.actionSuccessMessage(req, p.QueryParam("account"))})
}

// healthFilters returns the state filters for health, the most severe first. Each account matches one of them. An
// account that has both an unhealthy application and a problem of its own matches two.
func healthFilters() []string {
	return []string{string(accounthealth.Disconnected), string(accounthealth.Degraded), unhealthyApplicationsState,
		partlyCachedState, string(accounthealth.Paused), string(accounthealth.Frozen), string(accounthealth.Returning),
		string(accounthealth.Waiting), string(accounthealth.Reconnecting), string(accounthealth.Syncing),
		string(accounthealth.Healthy)}
}

// ownHealth returns the value of healthFilters for an account's agent and cache, without regard to its applications.
func ownHealth(a *adminv1.Account) string {
	if isPartlyCached(a) {
		return partlyCachedState
	}
	return string(accounthealth.ForAccount(a))
}

// healthStates returns the values of healthFilters that match an account, the most severe first.
func healthStates(a *adminv1.Account) []string {
	switch own := ownHealth(a); {
	case !hasUnhealthyApplications(a):
		return []string{own}
	case own == string(accounthealth.Healthy):
		return []string{unhealthyApplicationsState}
	case accounthealth.Health(own).NeedsAttention():
		return []string{own, unhealthyApplicationsState}
	default:
		return []string{unhealthyApplicationsState, own}
	}
}

// displayedHealth returns the most severe value of healthFilters that matches an account.
func displayedHealth(a *adminv1.Account) string {
	if !hasUnhealthyApplications(a) {
		return ownHealth(a) // Avoid an allocation for each account of a large fleet.
	}
	return healthStates(a)[0]
}

// matchesState reports whether an account matches the state filter. The filter is one of the following:
//   - "unwell", which matches all accounts that need attention;
//   - a value of healthFilters;
//   - a value of the API's state field.
//
// Health values take precedence, so that the list agrees with the counts on the Fleet page.
func matchesState(a *adminv1.Account, state string) bool {
	switch {
	case state == "unwell":
		health := accounthealth.Health(displayedHealth(a))
		return health != accounthealth.Healthy && !isRoutine(health)
	case slices.Contains(healthFilters(), state):
		if !hasUnhealthyApplications(a) {
			return ownHealth(a) == state
		}
		return slices.Contains(healthStates(a), state)
	}
	return state == "" || a.GetState() == state
}

// compareHealth orders accounts by health, the most severe first.
func compareHealth(a, b *adminv1.Account) int {
	all := healthFilters()
	return slices.Index(all, displayedHealth(a)) - slices.Index(all, displayedHealth(b))
}

// matchesSearch reports whether every search word occurs in the account's row.
func matchesSearch(a *adminv1.Account, words []string) bool {
	if len(words) == 0 {
		return true
	}
	connection := strings.ToLower(accounthealth.ConnectionStatus(a))
	fields := slices.Concat([]string{a.GetName(), connection, a.GetState(),
		a.GetAgent(), a.GetServerVersion(), problemSummary(a)}, a.GetBridges(), labelPairs(a.GetLabels()))
	for _, status := range accountStatuses(a) {
		fields = append(fields, status.Label)
	}
	row := strings.ToLower(strings.Join(fields, "\n"))
	return !slices.ContainsFunc(words, func(w string) bool {
		if w == "connected" { // A substring search would also match "disconnected".
			return connection != w
		}
		return !strings.Contains(row, w)
	})
}

// sortAccounts sorts by a column key; a "-" prefix reverses the order. By default, the least healthy accounts come
// first.
func sortAccounts(list []*adminv1.Account, sortKey string) {
	key, descending := strings.CutPrefix(sortKey, "-")
	compare := map[string]func(a, b *adminv1.Account) int{
		"account": func(*adminv1.Account, *adminv1.Account) int { return 0 },
		"health":  compareHealth,
		"state": func(a, b *adminv1.Account) int {
			return strings.Compare(accounthealth.ConnectionStatus(a), accounthealth.ConnectionStatus(b))
		},
		"problem": func(a, b *adminv1.Account) int { return strings.Compare(problemSummary(a), problemSummary(b)) },
		"agent":   func(a, b *adminv1.Account) int { return strings.Compare(a.GetAgent(), b.GetAgent()) },
		"kubernetes": func(a, b *adminv1.Account) int {
			return compareVersions(a.GetServerVersion(), b.GetServerVersion())
		},
		"namespaces": func(a, b *adminv1.Account) int { return cmp.Compare(a.GetNamespaces(), b.GetNamespaces()) },
		"pending": func(a, b *adminv1.Account) int {
			return cmp.Compare(len(a.GetKindsPending()), len(b.GetKindsPending()))
		},
		"since": func(a, b *adminv1.Account) int { return a.GetSince().AsTime().Compare(b.GetSince().AsTime()) },
	}[key]
	if compare == nil {
		compare = compareHealth
	}
	slices.SortFunc(list, func(a, b *adminv1.Account) int {
		order := cmp.Or(compare(a, b), strings.Compare(a.GetName(), b.GetName()))
		if descending {
			return -order
		}
		return order
	})
}

// compareVersions compares versions numerically, so v1.9 sorts before v1.30.
func compareVersions(a, b string) int {
	numbers := func(v string) (list []int) {
		for _, part := range strings.FieldsFunc(v, func(r rune) bool { return r < '0' || r > '9' }) {
			n, _ := strconv.Atoi(part) // The part contains only digits.
			list = append(list, n)
		}
		return list
	}
	return cmp.Or(slices.Compare(numbers(a), numbers(b)), strings.Compare(a, b))
}

// formatSyncedKinds returns how many of an account's kinds are synced, as "N of M".
func formatSyncedKinds(a *adminv1.Account) string {
	if n := accounthealth.KindCount(a); n > 0 {
		return fmt.Sprintf("%d of %d", len(a.GetKindsLive()), n)
	}
	if failing := accounthealth.FailingKinds(a); len(failing) > 0 {
		return fmt.Sprintf("%d failing", len(failing))
	}
	return ""
}
