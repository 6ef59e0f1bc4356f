package console

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/accounts/accounthealth"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// rowsAtFirst is how many rows a table has until somebody wants more: the first must be there at once.
const defaultRowLimit = 100

// table is one whose state the address has: ?q=&state=&sort=&show=.
type table struct {
	query url.Values
	path  string
	// Shown rows of those that match, of all.
	Displayed, Matching, Total int
}

func (v *pageRequest) newTable() table { return table{query: v.URL.Query(), path: v.URL.Path} }

// Get is a value of the address.
func (t table) Get(name string) string { return t.query.Get(name) }

// with is the address with another value.
func (t table) urlWith(name, value string) string {
	query := url.Values{}
	for key, values := range t.query {
		query[key] = values
	}
	query.Del("show")
	if query.Set(name, value); value == "" {
		query.Del(name)
	}
	if len(query) == 0 {
		return t.path
	}
	return t.path + "?" + query.Encode()
}

// column is a heading that sorts.
type column struct {
	Title, Class, Link string
	// Sorted is "ascending", "descending" or "none", as browsers call it.
	Sorted string
}

// columns turns "key:Title:class" into headings. A click on the one that sorts turns the order.
func (t table) Columns(specs ...string) (list []column) {
	for _, spec := range specs {
		parts := strings.Split(spec+"::", ":")
		c := column{Title: parts[1], Class: parts[2], Sorted: "none", Link: t.urlWith("sort", parts[0])}
		switch t.Get("sort") {
		case parts[0]:
			c.Sorted, c.Link = "ascending", t.urlWith("sort", "-"+parts[0])
		case "-" + parts[0]:
			c.Sorted, c.Link = "descending", t.urlWith("sort", "")
		}
		list = append(list, c)
	}
	return list
}

// cut leaves the rows that are asked for.
func limitRows[T any](t *table, rows []T, total int) []T {
	limit, err := strconv.Atoi(t.Get("show"))
	if err != nil || limit < 1 {
		limit = defaultRowLimit
	}
	t.Matching, t.Total = len(rows), total
	rows = rows[:min(len(rows), limit)]
	t.Displayed = len(rows)
	return rows
}

// More is the address that has more rows; "": there are none.
func (t table) MoreURL() string {
	if t.Displayed >= t.Matching {
		return ""
	}
	return t.urlWith("show", strconv.Itoa(max(t.Displayed*5, 500)))
}

// accountsPage is the table of accounts.
type accountsPage struct {
	table

	Rows   []*adminv1.Account
	States []string
}

// accountsThen are all accounts as they were.
type accountsSnapshot struct {
	fetchedAt time.Time
	accounts  []*adminv1.Account
}

// allAccounts lists all accounts. Nobody may change them: others look at the same ones. lately: what was known within
// the last ten seconds will do, as for a page that is sorted. Every role may read all, so that it does not matter who
// asked then.
func (c *Console) listAccounts(ctx context.Context, allowCached bool) ([]*adminv1.Account, error) {
	if snapshot := c.cachedAccounts.Load(); allowCached && snapshot != nil &&
		time.Since(snapshot.fetchedAt) < 10*time.Second {
		return snapshot.accounts, nil
	}
	r, err := c.api.ListAccounts(ctx, connect.NewRequest(&adminv1.ListAccountsRequest{Findings: true}))
	if err != nil {
		return nil, err
	}
	c.cachedAccounts.Store(&accountsSnapshot{time.Now(), r.Msg.GetAccounts()})
	return r.Msg.GetAccounts(), nil
}

func (c *Console) handleAccounts(req *pageRequest) error {
	all, err := c.listAccounts(req.Context(), req.Header.Get("Cache-Control") == "max-age=10")
	if err != nil {
		return err
	}
	p := accountsPage{table: req.newTable()}
	for _, h := range accounthealth.All() {
		p.States = append(p.States, string(h))
	}
	if state := p.Get("state"); state != "" && state != "unwell" && !slices.Contains(p.States, state) {
		p.States = append(p.States, state) // Older links filter by the API's state, such as "stale".
	}
	words := strings.Fields(strings.ToLower(p.Get("q")))
	matching := slices.DeleteFunc(slices.Clone(all), func(a *adminv1.Account) bool {
		return !matchesState(a, p.Get("state")) || !matchesSearch(a, words)
	})
	sortAccounts(matching, p.Get("sort"))
	p.Rows = limitRows(&p.table, matching, len(all))
	return c.render(req, http.StatusOK, "accounts",
		page{Title: "Accounts", Nav: "accounts", Notice: successNotice(req, p.Get("account")), Body: p})
}

// inState reports whether an account matches the state filter: a health value, "unwell" for accounts that need
// attention, or a value of the API's state field. Health takes precedence, so that the counts on the Fleet page match.
func matchesState(a *adminv1.Account, state string) bool {
	health := accounthealth.Of(a)
	switch {
	case state == "unwell":
		return health.NeedsAttention()
	case slices.Contains(accounthealth.All(), accounthealth.Health(state)):
		return string(health) == state
	}
	return state == "" || a.GetState() == state
}

// holds tells whether each word stands somewhere in a row.
func matchesSearch(a *adminv1.Account, words []string) bool {
	if len(words) == 0 {
		return true
	}
	connection := strings.ToLower(accounthealth.Connection(a))
	fields := slices.Concat([]string{a.GetName(), string(accounthealth.Of(a)), connection, a.GetState(), a.GetAgent(),
		a.GetServerVersion(), problemSummary(a)}, a.GetBridges(), labelPairs(a.GetLabels()))
	if a.GetFreeze() != nil {
		fields = append(fields, string(accounthealth.Frozen)) // A more severe health value hides the freeze.
	}
	row := strings.ToLower(strings.Join(fields, "\n"))
	return !slices.ContainsFunc(words, func(w string) bool {
		if w == "connected" { // A substring search would also match "disconnected".
			return connection != w
		}
		return !strings.Contains(row, w)
	})
}

// sortAccounts sorts by a column, "-" before it turns the order. Without one those come first that need somebody.
func sortAccounts(list []*adminv1.Account, sortKey string) {
	key, descending := strings.CutPrefix(sortKey, "-")
	compare := map[string]func(a, b *adminv1.Account) int{
		"account": func(*adminv1.Account, *adminv1.Account) int { return 0 },
		"health":  compareHealth,
		"state": func(a, b *adminv1.Account) int {
			return strings.Compare(accounthealth.Connection(a), accounthealth.Connection(b))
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

// compareVersions compares number by number: v1.9 is before v1.30.
func compareVersions(a, b string) int {
	numbers := func(v string) (list []int) {
		for _, part := range strings.FieldsFunc(v, func(r rune) bool { return r < '0' || r > '9' }) {
			n, _ := strconv.Atoi(part) // all of it are digits
			list = append(list, n)
		}
		return list
	}
	return cmp.Or(slices.Compare(numbers(a), numbers(b)), strings.Compare(a, b))
}

// kinds is how far what is cached of an account agrees with its cluster.
func syncedKinds(a *adminv1.Account) string {
	if n := len(a.GetKindsLive()) + len(a.GetKindsPending()); n > 0 {
		return fmt.Sprintf("%d of %d", len(a.GetKindsLive()), n)
	}
	return ""
}
