package repocheck_test

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/testenv/released"
)

var tableRowPattern = regexp.MustCompile("^\\| `([^`]+)` \\| (.*) \\|$")

// readTableRows returns the first cell and the given columns of each table row whose first cell is code. Other tests
// verify that these pages match the programs.
func readTableRows(t *testing.T, page string, columns ...int) (lines []string) {
	t.Helper()
	content, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	for row := range strings.Lines(string(content)) {
		if found := tableRowPattern.FindStringSubmatch(strings.TrimSpace(row)); found != nil {
			line, others := found[1], strings.Split(found[2], " | ")
			if len(others) < slices.Max(columns) {
				continue // a row of a narrower table
			}
			for _, c := range columns {
				line += " " + strings.TrimSpace(others[c-1])
			}
			lines = append(lines, strings.TrimSpace(line))
		}
	}
	return lines
}

func TestReleased_Metrics(t *testing.T) {
	released.Check(t, "metrics", readTableRows(t, manual+"/reference/metrics.md", 1, 2))
}

// recordedWording maps rows of the policy tables to their wording in the release records. For these rows, the records
// hold prose instead of a default value.
var recordedWording = map[string][]string{
	"accounts | Required. Account name patterns, with `*` as a wildcard.": {
		"accounts | Patterns, `*` for any characters. Mandatory.", "accounts | Patterns, as above. Mandatory.",
	},
	"cachingPolicies same name":      {"cachingPolicies the same"},
	"customResources same name":      {"customResources the same"},
	"onlySpinnakerManaged same name": {"onlySpinnakerManaged the same"},
	"logLevel the agent's level":     {"logLevel the agent's"},
}

// earlierSettingRows returns the rows that the renamed bridge settings had under their earlier names. A test of package
// config verifies that the bridge accepts every name in the compatibility table.
func earlierSettingRows(t *testing.T, rows []string) (earlierRows []string) {
	t.Helper()
	wordStart := regexp.MustCompile(`([A-Z])|\.`)
	for _, renamed := range readTableRows(t, manual+"/reference/compatibility.md", 1) {
		name, earlierName, _ := strings.Cut(strings.ReplaceAll(renamed, "`", ""), " ")
		for _, row := range rows {
			rest, found := strings.CutPrefix(row, name+" ")
			if !found {
				continue
			}
			if strings.HasPrefix(rest, "`FAIRLEAD_") {
				rest = "`FAIRLEAD_" + strings.ToUpper(wordStart.ReplaceAllString(earlierName, "_$1")) + "`"
			}
			earlierRows = append(earlierRows, earlierName+" "+rest)
		}
	}
	return earlierRows
}

func TestReleased_Settings(t *testing.T) {
	var keys []string
	for _, row := range readTableRows(t, manual+"/reference/bridge-configuration.md", 1) {
		keys = append(append(keys, row), recordedWording[row]...)
	}
	released.Check(t, "bridge-keys", append(keys, earlierSettingRows(t, keys)...))
	content, err := os.ReadFile(manual + "/agent-configuration.schema.json")
	if err != nil {
		t.Fatal(err)
	}
	var schema jsonSchema
	if err := json.Unmarshal(content, &schema); err != nil {
		t.Fatal(err)
	}
	released.Check(t, "agent-keys", schema.keys(""))
}

// jsonSchema is the subset of JSON Schema that describes nesting.
type jsonSchema struct {
	Properties map[string]jsonSchema
	Items      *jsonSchema
}

// keys returns the paths of all leaf values.
func (d jsonSchema) keys(path string) (all []string) {
	if d.Items != nil && d.Items.Properties != nil {
		return d.Items.keys(path + "[]")
	}
	if d.Properties == nil {
		return []string{path}
	}
	for name, inner := range d.Properties {
		all = append(all, inner.keys(strings.TrimPrefix(path+"."+name, "."))...)
	}
	return all
}

func TestReleased_ChartValues(t *testing.T) {
	content, err := os.ReadFile(root + "/agent/deploy/helm/fairlead-agent/values.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var values map[string]any
	if err := yaml.Unmarshal(content, &values); err != nil {
		t.Fatal(err)
	}
	// This value has no default, so that the chart can tell an empty list from an omitted one.
	const namespaces = "rbac.namespaces []interface {}"
	released.Check(t, "chart-values", append(leafValues("", values), namespaces))
}

func TestReleased_Routes(t *testing.T) {
	content, err := os.ReadFile(root + "/bridge/internal/admin/api/dynamicapi/openapi.json")
	if err != nil {
		t.Fatal(err)
	}
	lines, err := released.OpenAPI(content)
	if err != nil {
		t.Fatal(err)
	}
	released.Check(t, "openapi", append(lines, relaxedNameConstraints(t, content)...))
}

// relaxedNameConstraints returns the released constraints on an account name, after it has verified that the current
// constraints accept every name that those did.
func relaxedNameConstraints(t *testing.T, openAPI []byte) []string {
	t.Helper()
	var document struct {
		Components struct {
			Schemas struct {
				Account struct {
					Properties struct {
						Name struct {
							MaxLength int
							Pattern   string
						}
					}
				}
			}
		}
	}
	if err := json.Unmarshal(openAPI, &document); err != nil {
		t.Fatal(err)
	}
	const releasedCharacters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._-"
	name := document.Components.Schemas.Account.Properties.Name
	if matched, err := regexp.MatchString(name.Pattern, releasedCharacters); err != nil || !matched ||
		name.MaxLength < 63 {
		t.Errorf("the account name's constraints %+v reject names that were valid: %v", name, err)
	}
	const path = "components schemas Account properties name "
	return []string{path + "maxLength 63", path + "pattern ^[A-Za-z0-9][A-Za-z0-9._-]*$"}
}

func TestReleased_GoAPI(t *testing.T) {
	// Generated packages are omitted, because buf checks their API definitions for breaking changes.
	lines, err := released.GoAPI(t.Context(), root, "./agent", "./bridge", "./proto/busy", "./proto/cats",
		"./proto/certfile",
		"./proto/compress", "./proto/link", "./proto/logs", "./proto/metricspage", "./proto/proof")
	if err != nil {
		t.Fatal(err)
	}
	// Releases up to 0.6.0 spell two internal packages with other paths, which no program outside the module can name.
	releasedPaths := strings.NewReplacer("/internal/core/config.", "/internal/config.",
		"/internal/admin/doctor.", "/internal/doctor.")
	for _, line := range lines {
		if releasedLine := releasedPaths.Replace(line); releasedLine != line {
			lines = append(lines, releasedLine)
		}
	}
	released.Check(t, "go-api", lines)
}

func TestReleased_Kustomizations(t *testing.T) {
	var lines []string
	for _, folder := range []string{"agent", "operator"} {
		err := fs.WalkDir(os.DirFS(root), folder, func(path string, _ fs.DirEntry, err error) error {
			if strings.HasSuffix(path, "/kustomization.yaml") {
				lines = append(lines, strings.TrimSuffix(path, "/kustomization.yaml"))
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	released.Check(t, "kustomizations", lines)
}

func leafValues(path string, value any) (lines []string) {
	section, ok := value.(map[string]any)
	if !ok || len(section) == 0 {
		return []string{fmt.Sprintf("%s %T", path, value)}
	}
	for name, inner := range section {
		lines = append(lines, leafValues(strings.TrimPrefix(path+"."+name, "."), inner)...)
	}
	return lines
}
