package parity

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// roundResults holds the counts for each class of views, by round.
type roundResults map[string]map[string]*viewCounts

// report logs what was compared, and fails the test if the coverage is too low.
func (r roundResults) report(t *testing.T, version string) {
	t.Helper()
	t.Logf("Clouddriver %s: views compared / with content / different%s\n%s", version, r, r.byFamily())
	for f := range r.byFamily()["corpus"] {
		if !slices.ContainsFunc(tableRows, func(row [2]string) bool { return row[0] == f }) {
			t.Errorf("views of %s have no row in the table", f)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(r)) {
		total := viewCounts{}
		for class, n := range r[name] {
			total.add(*n)
			if n.withContent == 0 && !alwaysEmptyViews[class] {
				t.Errorf("%s: no view of %s has content", name, class)
			}
		}
		if total.withContent < minViews && !t.Failed() {
			t.Errorf("%s: %d views with content are fewer than %d", name, total.withContent, minViews)
		}
	}
}

// String formats the results as a table of classes and rounds.
func (r roundResults) String() string {
	names, classes := slices.Sorted(maps.Keys(r)), map[string]bool{}
	for _, counts := range r {
		for class := range counts {
			classes[class] = true
		}
	}
	var text strings.Builder
	line := func(title string, cell func(round string) string) {
		_, _ = fmt.Fprintf(&text, "\n%-108s", title)
		for _, name := range names {
			_, _ = fmt.Fprintf(&text, "%24s", cell(name))
		}
	}
	line("view", func(round string) string { return round })
	total := map[string]*viewCounts{}
	for _, class := range slices.Sorted(maps.Keys(classes)) {
		line(class, func(round string) string {
			n := r[round][class]
			if n == nil {
				return "-"
			}
			if total[round] == nil {
				total[round] = &viewCounts{}
			}
			total[round].add(*n)
			return n.String()
		})
	}
	line("all", func(round string) string { return total[round].String() })
	return text.String()
}

// column holds the counts for one round of one version, by family.
type column struct {
	title  string
	counts map[string]*viewCounts
}

// columns returns the columns for a version, in the order in which its rounds ran.
func (r roundResults) columns(version string) []column {
	families := r.byFamily()
	return []column{{version + ", corpus", families["corpus"]}, {version + ", after changes", families["churn"]}}
}

// tableRows lists the rows of the table in README.md. Each has a family and its description.
var tableRows = [][2]string{
	{"/applications", ""}, {"/applications/{app}", ""}, {"/applications/{app}/clusters",
		" (application, account, cluster)"},
	{clusterFamily, " (cluster of the provider, its server groups, targets, images)"},
	{"/applications/{app}/serverGroups", " (list, expand, one)"}, {"/serverGroups", " (list, by ids, one)"},
	{"/applications/{app}/serverGroupManagers", ""}, {"/applications/{app}/loadBalancers", ""},
	{"/kubernetes/loadBalancers", ""}, {"/securityGroups", " (all levels)"}, {"/instances", ""},
	{"/applications/{app}/rawResources", ""}, {"/search", ""}, {"/elasticIps", ""},
}

const clusterFamily = "/applications/{app}/clusters/…/{cluster}/kubernetes…"

// formatMarkdownTable returns the table for README.md.
func formatMarkdownTable(columns []column) string {
	var text strings.Builder
	totals := make([]viewCounts, len(columns))
	text.WriteString(tableHead)
	for _, c := range columns {
		_, _ = fmt.Fprintf(&text, " %s |", c.title)
	}
	text.WriteString("\n|---|" + strings.Repeat("---|", len(columns)))
	line := func(title string, counts func(i int) *viewCounts) {
		_, _ = fmt.Fprintf(&text, "\n| %s |", title)
		for i := range columns {
			n := counts(i)
			_, _ = fmt.Fprintf(&text, " %d · %d · %d |", n.compared, n.withContent, n.different)
		}
	}
	for _, row := range tableRows {
		line("`"+row[0]+"`"+row[1], func(i int) *viewCounts {
			n := columns[i].counts[row[0]]
			if n == nil {
				n = &viewCounts{}
			}
			totals[i].add(*n)
			return n
		})
	}
	line("all", func(i int) *viewCounts { return &totals[i] })
	return text.String() + "\n"
}

const tableHead = "| views compared, of these with content, different |"

// writeTable replaces the table in a document with the results of this run.
func writeTable(t *testing.T, document string, columns []column) {
	t.Helper()
	text, err := os.ReadFile(document)
	must.NoError(t, err)
	before, rest, found := strings.Cut(string(text), tableHead)
	_, after, ended := strings.Cut(rest, "\n\n")
	if !found || !ended {
		t.Fatalf("%s has no table that begins with %q", document, tableHead)
	}
	must.NoError(t, os.WriteFile(document, []byte(before+formatMarkdownTable(columns)+"\n"+after), 0o600))
}

// byFamily returns the results summed by family.
func (r roundResults) byFamily() roundResults {
	sums := roundResults{}
	for round, counts := range r {
		sums[round] = map[string]*viewCounts{}
		for class, n := range counts {
			f := familyOf(class)
			if sums[round][f] == nil {
				sums[round][f] = &viewCounts{}
			}
			sums[round][f].add(*n)
		}
	}
	return sums
}

// familyOf returns the row of the table in README.md that a class of views belongs to.
func familyOf(class string) string {
	path, _, _ := strings.Cut(class, "?")
	switch {
	case strings.HasPrefix(path, clusterPathPattern):
		return clusterFamily
	case strings.HasPrefix(path, "/applications/{app}/"):
		return strings.Join(strings.SplitN(path, "/", 5)[:4], "/")
	case strings.HasPrefix(path, "/kubernetes/"):
		return "/kubernetes/loadBalancers"
	case path == "/applications/{app}":
		return path
	}
	return "/" + strings.SplitN(path, "/", 3)[1]
}

// alwaysEmptyViews lists the views that return no content for Kubernetes, or only a not-found error.
var alwaysEmptyViews = map[string]bool{
	"/kubernetes/loadBalancers": true, // KubernetesLoadBalancerProvider.list is empty
	"/elasticIps/ACCOUNT":       true,
	"/search?q":                 true, // the type is mandatory
	// KubernetesClusterProvider claims to support clusters without details, and returns those without server groups.
	// ClusterController therefore finds none.
	clusterPathPattern + "/serverGroups?expand":                               true,
	clusterPathPattern + "/serverGroups/{name}":                               true,
	clusterPathPattern + "/serverGroups/{name}?region":                        true,
	clusterPathPattern + "/{region}/serverGroups/target/{target}":             true,
	clusterPathPattern + "/{region}/serverGroups/target/{target}?onlyEnabled": true,
	clusterPathPattern + "/{region}/serverGroups/target/{target}/{summary}":   true,
}

func (n *viewCounts) add(other viewCounts) {
	n.compared, n.withContent, n.different = n.compared+other.compared, n.withContent+other.withContent, n.different+
		other.different
}

func (n *viewCounts) String() string {
	if n == nil {
		return "-"
	}
	return fmt.Sprintf("%d / %d / %d", n.compared, n.withContent, n.different)
}
