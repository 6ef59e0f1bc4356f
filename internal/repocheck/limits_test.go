package repocheck_test

import (
	"flag"
	"fmt"
	"go/ast"
	"go/constant"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/generated"
)

var update = flag.Bool("update", false, "rewrite the generated pages")

const (
	limitsFile   = root + "/internal/limits/limits.go"
	limitsHeader = `# Limits

## Configurable limits

The [bridge configuration reference](bridge-configuration.md) lists the defaults.

| Limit | Setting |
|---|---|
`
	fixedLimitsHeader = `
## Fixed limits

The following limits are not configurable. Groups have further limits on
[their number](../groups/reference.md#settings),
[capacity](../groups/reference.md#capacity), [values](../groups/reference.md#value-limits),
[diffs](../groups/syncs.md#diff-limits), and
[rollbacks](../groups/rollbacks.md#stored-state).
`
	// comparisonSection uses ~ in place of the backtick, which a raw string cannot contain.
	comparisonSection = `
## Account names

Names of accounts and groups can contain spaces, non-ASCII letters and punctuation such as ~@ + = :~, except:

| Not allowed | Reason |
|---|---|
| ~/~ (as in an EKS ARN), ~\~, ~%~, ~;~, and the names ~.~ and ~..~ | Clouddriver rejects them in URL paths, so deploy stages fail |
| ~,~ | Spinnaker separates a user's accounts with commas |
| ~*~, ~?~, ~[~ | Clouddriver's cache queries treat them as wildcards |
| ~${~, a leading ~encrypted:~ or ~encryptedFile:~ | Spinnaker evaluates them |
| Invisible characters, a leading or trailing space, a first ~:~ after 94 characters, names that differ only in case or accents | Such names cannot be told apart |

## Differences from Clouddriver

The built-in provider has no limit on the length of an account name, the size of an account, a resource or an operation,
or the number of accounts, kinds, applications and relationships. Fairlead limits them because all accounts share a
bridge. The agent also rejects malformed namespace and kind names and empty role lists, which would have no effect or
leave an account open. Dynamic accounts have [further restrictions](dynamic-accounts.md).
`
)

// configurableLimits are the limits that bridge settings control.
var configurableLimits = []struct{ limit, setting string }{
	{"Agents per bridge", "agents.maximumSessions"},
	{"Agents per identity", "agents.maximumSessionsPerIdentity"},
	{"Accounts", "accounts.maximum"},
	{"Accounts per identity", "accounts.maximumPerIdentity"},
	{"Total size of account declarations", "accounts.maximumBytes"},
	{"Size of account declarations per identity", "accounts.maximumBytesPerIdentity"},
	{"API server request rate and concurrency", "accounts.policies"},
	{"Size of a cached resource", "cache.maximumBodyBytes"},
	{"Applications per account", "cache.maximumApplications"},
	{"Relationships per account", "cache.maximumLinks"},
	{"Size of the cache write queue", "cache.queueBytes"},
}

func TestLimitsPage_NamesExistingSettings(t *testing.T) {
	reference, err := os.ReadFile(manual + "/reference/bridge-configuration.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range configurableLimits {
		if !strings.Contains(string(reference), "| `"+c.setting+"` |") {
			t.Errorf("bridge-configuration.md does not list %s", c.setting)
		}
	}
}

func TestLimitsPage_MatchesCode(t *testing.T) {
	generated.Check(t, manual+"/reference/limits.md", renderLimitsPage(t), *update)
}

// renderLimitsPage returns the page, with a section for each group of constants and a row for each constant.
func renderLimitsPage(t *testing.T) string {
	t.Helper()
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, limitsFile, nil, parser.ParseComments)
	if err != nil {
		t.Fatal(err)
	}
	config := types.Config{Importer: timeImporter{}}
	checked, err := config.Check("limits", files, []*ast.File{file}, nil)
	if err != nil {
		t.Fatal(err)
	}
	var page strings.Builder
	page.WriteString(limitsHeader)
	for _, c := range configurableLimits {
		fmt.Fprintf(&page, "| %s | `%s` |\n", c.limit, c.setting)
	}
	page.WriteString(fixedLimitsHeader)
	for _, decl := range file.Decls {
		group, ok := decl.(*ast.GenDecl)
		if !ok || group.Tok != token.CONST {
			continue
		}
		fmt.Fprintf(&page, "\n### %s\n\n| Limit | Maximum | When exceeded |\n|---|---|---|\n",
			strings.TrimSuffix(strings.TrimSpace(group.Doc.Text()), "."))
		for _, spec := range group.Specs {
			limit := spec.(*ast.ValueSpec)
			name := limit.Names[0].Name
			quantity, consequence, hasSeparator := strings.Cut(strings.Join(strings.Fields(limit.Doc.Text()), " "),
				": ")
			quantity, hasPrefix := strings.CutPrefix(quantity, name+" is the ")
			if !hasSeparator || !hasPrefix {
				t.Errorf("%s: want a comment %q", name, name+" is the LIMITED QUANTITY: WHAT HAPPENS WHEN IT IS EXCEEDED.")
			}
			value := checked.Scope().Lookup(name).(*types.Const)
			fmt.Fprintf(&page, "| %s | %s | %s |\n", capitalize(strings.TrimPrefix(quantity, "number of ")),
				formatLimit(name, value), capitalize(strings.TrimSuffix(consequence, ".")))
		}
	}
	page.WriteString(strings.ReplaceAll(comparisonSection, "~", "`"))
	return page.String()
}

// capitalize returns ASCII text with its first letter in uppercase.
func capitalize(text string) string {
	if text == "" {
		return ""
	}
	return strings.ToUpper(text[:1]) + text[1:]
}

// timeImporter provides a stub of package time, so that type checking does not need its source.
type timeImporter struct{}

// Import implements types.Importer.
func (timeImporter) Import(path string) (*types.Package, error) {
	p := types.NewPackage(path, path)
	duration := types.NewNamed(types.NewTypeName(token.NoPos, p, "Duration", nil), types.Typ[types.Int64], nil)
	p.Scope().Insert(duration.Obj())
	for name, unit := range map[string]time.Duration{"Second": time.Second, "Minute": time.Minute, "Hour": time.Hour} {
		p.Scope().Insert(types.NewConst(token.NoPos, p, name, duration, constant.MakeInt64(int64(unit))))
	}
	p.MarkComplete()
	return p, nil
}

// formatLimit formats a limit with its unit.
func formatLimit(name string, c *types.Const) string {
	n, _ := constant.Int64Val(c.Val())
	switch {
	case c.Type().String() == "time.Duration":
		return strings.NewReplacer("m0s", "m", "h0m0s", "h").Replace(time.Duration(n).String())
	case strings.HasSuffix(name, "Bytes") && n%(1<<20) == 0:
		return fmt.Sprint(n>>20, " MiB")
	case strings.HasSuffix(name, "Bytes") && n%(1<<10) == 0:
		return fmt.Sprint(n>>10, " KiB")
	case strings.HasSuffix(name, "Bytes"):
		return formatThousands(n) + " bytes"
	}
	return formatThousands(n)
}

func formatThousands(n int64) string {
	if n < 1000 {
		return fmt.Sprint(n)
	}
	return fmt.Sprintf("%s,%03d", formatThousands(n/1000), n%1000)
}
