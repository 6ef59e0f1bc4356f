package doctor

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/internal/testing/generated"
	"github.com/fairlead/fairlead/internal/testing/must"
)

var update = flag.Bool("update", false, "regenerate the table of problems")

const (
	repositoryRoot = "../../../.."
	problemsPage   = "docs/reference/problems.md"
	catalogFile    = "testdata/problems.yaml"
)

// problemCatalog is the content of catalogFile.
type problemCatalog struct {
	Intro    string
	Sections []struct {
		Title, Intro string
		Problems     []problemRow
	}
}

// problemRow lists the names of one problem, and has its fix.
type problemRow struct {
	Alerts, Checks, Codes, Messages []string
	// Anchor is an additional link target, for a subject without a name.
	Anchor    string
	Note, Fix string
}

// definitions maps the names of one kind, such as the alerts, to the sentences that define them.
type definitions map[string]string

// This test also fails if an alert, a check or a reason code has no fix, or if the catalog has an unknown name.
func TestProblemsPage_MatchesSources(t *testing.T) {
	catalog := readCatalog(t)
	alerts, checks, codes := readAlerts(t), listChecks(t), readReasonCodes(t)

	var page strings.Builder
	page.WriteString("<!-- Generated from the code and bridge/internal/admin/doctor/" + catalogFile + ". -->\n")
	page.WriteString("# Problems\n\n" + catalog.Intro)
	for _, section := range catalog.Sections {
		fmt.Fprintf(&page, "\n## %s\n\n", section.Title)
		if section.Intro != "" {
			page.WriteString(section.Intro + "\n\n")
		}
		page.WriteString("| Problem | Fix |\n|---|---|\n")
		for _, row := range section.Problems {
			names := slices.Concat(alerts.take(t, row.Alerts), checks.take(t, row.Checks), codes.take(t, row.Codes))
			page.WriteString(renderRow(t, row, names))
		}
	}

	for _, remaining := range []definitions{alerts, checks, codes} {
		for _, name := range slices.Sorted(maps.Keys(remaining)) {
			t.Errorf("%s has no fix; add it to %s", name, catalogFile)
		}
	}
	checkUniqueAnchors(t, page.String())
	generated.Check(t, filepath.Join(repositoryRoot, problemsPage), makeLinksRelative(t, page.String()), *update)
}

func readCatalog(t *testing.T) (catalog problemCatalog) {
	t.Helper()
	file, err := os.Open(catalogFile)
	must.NoError(t, err)
	defer file.Close()

	decoder := yaml.NewDecoder(file)
	decoder.KnownFields(true)
	must.NoError(t, decoder.Decode(&catalog))
	return catalog
}

// take removes names, and returns their definitions with an anchor each. The names that remain have no row.
func (d definitions) take(t *testing.T, names []string) (lines []string) {
	t.Helper()
	for _, name := range names {
		definition, found := d[name]
		if !found {
			t.Errorf("%s lists %s twice, or that name does not exist", catalogFile, name)
			continue
		}
		delete(d, name)
		lines = append(lines, renderAnchor(name)+definition)
	}
	return lines
}

func renderAnchor(name string) string { return `<a id="` + strings.ToLower(name) + `"></a>` }

// renderRow returns the table row of a problem. lines has the definitions of its names.
func renderRow(t *testing.T, row problemRow, lines []string) string {
	t.Helper()
	if len(row.Messages) > 0 {
		lines = append(lines, "`"+strings.Join(row.Messages, "`, `")+"`")
	}
	if row.Note != "" {
		lines = append(lines, row.Note)
	}

	description := strings.Join(lines, "\n")
	if row.Fix == "" {
		t.Errorf("this problem has no fix in %s: %s", catalogFile, description)
	}
	if row.Anchor != "" {
		description = renderAnchor(row.Anchor) + description
	}
	cell := strings.NewReplacer("\n", "<br>", "|", `\|`)
	return fmt.Sprintf("| %s | %s |\n", cell.Replace(description), cell.Replace(row.Fix))
}

func checkUniqueAnchors(t *testing.T, page string) {
	t.Helper()
	seen := map[string]bool{}
	for _, anchor := range regexp.MustCompile(`<a id="[^"]+">`).FindAllString(page, -1) {
		if seen[anchor] {
			t.Errorf("two names have the anchor %s", anchor)
		}
		seen[anchor] = true
	}
}

// makeLinksRelative converts the links that start at the repository's root to links that start at the page.
func makeLinksRelative(t *testing.T, page string) string {
	t.Helper()
	return regexp.MustCompile(`\]\([a-z][^)#]*`).ReplaceAllStringFunc(page, func(link string) string {
		target, err := filepath.Rel(filepath.Dir(problemsPage), strings.TrimPrefix(link, "]("))
		must.NoError(t, err)
		return "](" + filepath.ToSlash(target)
	})
}
