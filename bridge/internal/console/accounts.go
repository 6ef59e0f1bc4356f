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
const rowsAtFirst = 100

// table is one whose state the address has: ?q=&state=&sort=&show=.
type table struct {
	query url.Values
	path  string
	// Shown rows of those that match, of all.
	Shown, Matching, Total int
}

func (v *visit) table() table { return table{query: v.URL.Query(), path: v.URL.Path} }

// Get is a value of the address.
func (t table) Get(name string) string { return t.query.Get(name) }

// with is the address with another value.
func (t table) with(name, value string) string {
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
		c := column{Title: parts[1], Class: parts[2], Sorted: "none", Link: t.with("sort", parts[0])}
		switch t.Get("sort") {
		case parts[0]:
			c.Sorted, c.Link = "ascending", t.with("sort", "-"+parts[0])
		case "-" + parts[0]:
			c.Sorted, c.Link = "descending", t.with("sort", "")
		}
		list = append(list, c)
	}
	return list
}

// cut leaves the rows that are asked for.
func cut[T any](t *table, rows []T, total int) []T {
	show, err := strconv.Atoi(t.Get("show"))
	if err != nil || show < 1 {
		show = rowsAtFirst
	}
	t.Matching, t.Total = len(rows), total
	rows = rows[:min(len(rows), show)]
	t.Shown = len(rows)
	return rows
}

// More is the address that has more rows; "": there are none.
func (t table) More() string {
	if t.Shown >= t.Matching {
		return ""
	}
	return t.with("show", strconv.Itoa(max(t.Shown*5, 500)))
}

// accountsPage is the table of accounts.
type accountsPage struct {
	table

	Rows   []*adminv1.Account
	States []string
}

// accountsThen are all accounts as they were.
type accountsThen struct {
	at   time.Time
	list []*adminv1.Account
}

// allAccounts lists all accounts. Nobody may change them: others look at the same ones. lately: what was known within
// the last ten seconds will do, as for a page that is sorted. Every role may read all, so that it does not matter who
// asked then.
func (c *Console) allAccounts(ctx context.Context, lately bool) ([]*adminv1.Account, error) {
	if then := c.latest.Load(); lately && then != nil && time.Since(then.at) < 10*time.Second {
		return then.list, nil
	}
	r, err := c.api.ListAccounts(ctx, connect.NewRequest(&adminv1.ListAccountsRequest{Findings: true}))
	if err != nil {
		return nil, err
	}
	c.latest.Store(&accountsThen{time.Now(), r.Msg.GetAccounts()})
	return r.Msg.GetAccounts(), nil
}

func (c *Console) accounts(v *visit) error {
	all, err := c.allAccounts(v.Context(), v.Header.Get("Cache-Control") == "max-age=10")
	if err != nil {
		return err
	}
	p := accountsPage{table: v.table()}
	for _, h := range accounthealth.All() {
		p.States = append(p.States, string(h))
	}
	if state := p.Get("state"); state != "" && state != "unwell" && !slices.Contains(p.States, state) {
		p.States = append(p.States, state) // Older links filter by the API's state, such as "stale".
	}
	words := strings.Fields(strings.ToLower(p.Get("q")))
	matching := slices.DeleteFunc(slices.Clone(all), func(a *adminv1.Account) bool {
		return !inState(a, p.Get("state")) || !holds(a, words)
	})
	sortAccounts(matching, p.Get("sort"))
	p.Rows = cut(&p.table, matching, len(all))
	return c.show(v, http.StatusOK, "accounts",
		page{Title: "Accounts", Nav: "accounts", Done: doneOf(v, p.Get("account")), Body: p})
}

// inState reports whether an account matches the state filter: a health value, "unwell" for accounts that need
// attention, or a value of the API's state field. Health takes precedence, so that the counts on the Fleet page match.
func inState(a *adminv1.Account, state string) bool {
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
func holds(a *adminv1.Account, words []string) bool {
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
func sortAccounts(list []*adminv1.Account, by string) {
	key, turned := strings.CutPrefix(by, "-")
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
		if turned {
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
func kinds(a *adminv1.Account) string {
	if n := len(a.GetKindsLive()) + len(a.GetKindsPending()); n > 0 {
		return fmt.Sprintf("%d of %d", len(a.GetKindsLive()), n)
	}
	return ""
}
