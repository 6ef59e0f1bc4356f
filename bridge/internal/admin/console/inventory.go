package console

import (
	"html/template"
	"net/url"
	"slices"
	"strconv"
	"strings"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// This file has what the pages about applications and their resources share.

// inventoryFuncs are the template functions of these pages.
var inventoryFuncs = template.FuncMap{
	"applicationURL": applicationURL,
	"healthShares":   healthShares,
	"kindLabel":      kindLabel,
	"ownerURL":       ownerURL,
	"resourceTone":   resourceColor,
	"resourceURL":    resourceURL,
	"searchURL":      searchURL,
}

const (
	defaultResultLimit = 100
	// maxResultLimit is the largest limit that the API accepts.
	maxResultLimit = 10_000
)

// resultTable is a page whose lists the API truncates.
type resultTable struct {
	table
	limit uint32
}

func (req *pageRequest) newResultTable(defaultLimit uint32) resultTable {
	t := resultTable{table: req.newTable(), limit: defaultLimit}
	if n, err := strconv.ParseUint(t.QueryParam("limit"), 10, 32); err == nil && n > 0 {
		t.limit = uint32(min(n, maxResultLimit))
	}
	return t
}

// Account returns the account filter.
func (t resultTable) Account() string { return strings.TrimSpace(t.QueryParam("account")) }

// LargerLimitURL returns the URL of the page with longer lists, or "" if the limit is at its maximum.
func (t resultTable) LargerLimitURL() string {
	if t.limit == maxResultLimit {
		return ""
	}
	return t.urlWith("limit", strconv.Itoa(int(min(5*t.limit, maxResultLimit))))
}

// resourceColor returns the CSS class that colors the health of a resource or an application.
func resourceColor(health string) string {
	switch health {
	case "healthy":
		return "good"
	case "failed", "degraded":
		return "bad"
	case "progressing":
		return "fair"
	}
	return "none"
}

// healthShare is the number of accounts with one health, and its segment in a bar that is 1,000 units wide.
type healthShare struct {
	Health   string
	Count    uint32
	X, Width uint32
}

// healthShares returns the counts that are not zero, the worst health first.
func healthShares(c *adminv1.HealthCounts) []healthShare {
	shares := slices.DeleteFunc([]healthShare{{Health: "failed", Count: c.GetFailed()},
		{Health: "degraded", Count: c.GetDegraded()}, {Health: "progressing", Count: c.GetProgressing()},
		{Health: "stale", Count: c.GetStale()}, {Health: "healthy", Count: c.GetHealthy()}},
		func(s healthShare) bool { return s.Count == 0 })
	var total, x uint32
	for _, s := range shares {
		total += s.Count
	}
	for i := range shares {
		// Use a minimum width, so that one account out of 5,000 stays visible.
		shares[i].X, shares[i].Width = x, max(1000*shares[i].Count/total+1, 8)
		x += shares[i].Width
	}
	return shares
}

// kindLabel returns the Kubernetes name of one of Clouddriver's kinds, such as "ReplicaSet" for "replicaSet".
func kindLabel(kind string) string {
	if kind == "" {
		return ""
	}
	return strings.ToUpper(kind[:1]) + kind[1:]
}

func resourceURL(o *adminv1.CachedObject) string {
	return pagePath("resources", o.GetAccount(), o.GetNamespace(), o.GetKind(), o.GetName())
}

// ownerURL returns the page of a resource's controller, or "" if the controller's kind has no page.
func ownerURL(o *adminv1.CachedObject) string {
	kind, name, _ := strings.Cut(o.GetOwner(), " ")
	if !slices.Contains([]string{"deployment", "statefulSet", "daemonSet", "replicaSet", "cronJob", "job"}, kind) {
		return ""
	}
	return pagePath("resources", o.GetAccount(), o.GetNamespace(), kind, name)
}

func applicationURL(name, account string) string {
	if account == "" {
		return pagePath("applications", name)
	}
	return pagePath("applications", name) + "?account=" + url.QueryEscape(account)
}

func searchURL(query, account string) string {
	values := url.Values{"q": {query}}
	if account != "" {
		values.Set("account", account)
	}
	return PathPrefix + "search?" + values.Encode()
}
