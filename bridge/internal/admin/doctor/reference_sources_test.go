package doctor

// This file reads the definitions of the alerts, checks and reason codes for the table of problems.

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"text/template"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/internal/testing/must"
)

type alertRule struct {
	Alert, For          string
	Labels, Annotations map[string]string
}

// readAlerts defines each alert by its summary, and checks that the alert links to its row.
func readAlerts(t *testing.T) definitions {
	t.Helper()
	content, err := os.ReadFile(repositoryRoot + "/operator/monitoring/rules.yml")
	must.NoError(t, err)
	var file struct{ Groups []struct{ Rules []alertRule } }
	must.NoError(t, yaml.Unmarshal(content, &file))

	alerts := definitions{}
	for _, group := range file.Groups {
		for _, rule := range group.Rules {
			row := "/" + problemsPage + "#" + strings.ToLower(rule.Alert)
			if url := rule.Annotations["runbook_url"]; !strings.HasSuffix(url, row) {
				t.Errorf("the runbook_url of %s is %q, but must end in %q", rule.Alert, url, row)
			}
			alerts[rule.Alert] = defineAlert(t, rule)
		}
	}
	return alerts
}

func defineAlert(t *testing.T, rule alertRule) string {
	t.Helper()
	condition := rule.Labels["severity"]
	if rule.For != "" {
		condition += ", after " + rule.For
	}
	return fmt.Sprintf("Alert `%s` (%s): %s", rule.Alert, condition, expandSummary(t, rule.Annotations["summary"]))
}

// expandSummary executes an alert's template with placeholders for the labels and the value.
func expandSummary(t *testing.T, summary string) string {
	t.Helper()
	placeholder := func(text string) func(string) string { return func(string) string { return text } }
	parsed, err := template.New("summary").Option("missingkey=error").Funcs(template.FuncMap{
		"humanize":           placeholder("N"),
		"humanizeDuration":   placeholder("DURATION"),
		"humanizePercentage": placeholder("N%"),
	}).Parse(`{{ $labels := . }}{{ $value := "N" }}` + summary)
	must.NoError(t, err)

	// The summaries print "agent" and "instance" together, because a series has only one of the two.
	labels := map[string]string{"agent": "", "instance": "NAME", "check": "CHECK", "reason": "REASON",
		"problem": "PROBLEM", "state": "STATE", "what": "CATEGORY"}
	var text strings.Builder
	must.NoError(t, parsed.Execute(&text, labels))
	return text.String()
}

// listChecks defines each check by its success message.
func listChecks(t *testing.T) definitions {
	t.Helper()
	checks := definitions{}
	add := func(kind string, list []check) {
		for _, c := range list {
			if c.successMessage == "" {
				t.Errorf("the check %s has no success message", c.name)
			}
			checks[c.name] = fmt.Sprintf("%s `%s` passes if %s.", kind, c.name, c.successMessage)
		}
	}
	add("Check", continuousChecks())
	add("Doctor check", onDemandChecks())
	// The callers of Run add these findings.
	add("Doctor check", []check{
		{name: "configuration", successMessage: "the file in --config is valid"},
		{name: "database-ca", successMessage: "database.caFile has a CA bundle"},
		{name: "database-dsn", successMessage: "database.dsn is valid"},
		{name: "database-password", successMessage: "database.passwordFile is readable"},
		{name: "single-sign-on", successMessage: "the bridge can use the identity provider"},
	})
	return checks
}

// readReasonCodes defines each reason code by the comment of its constant.
func readReasonCodes(t *testing.T) definitions {
	t.Helper()
	sources, err := filepath.Glob(repositoryRoot + "/internal/reasoncode/*.go")
	must.NoError(t, err)

	codes := definitions{}
	for _, source := range sources {
		for _, constant := range readConstantBlocks(t, source) {
			code := strings.Trim(constant.Values[0].(*ast.BasicLit).Value, `"`)
			codes[code] = defineReasonCode(t, code, constant)
		}
	}
	return codes
}

// readConstantBlocks returns the constants that a file declares in parentheses.
func readConstantBlocks(t *testing.T, source string) (constants []*ast.ValueSpec) {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), source, nil, parser.ParseComments)
	must.NoError(t, err)
	for _, decl := range file.Decls {
		block, ok := decl.(*ast.GenDecl)
		isConstantBlock := ok && block.Tok == token.CONST && block.Lparen.IsValid()
		if !isConstantBlock {
			continue
		}
		for _, spec := range block.Specs {
			constants = append(constants, spec.(*ast.ValueSpec))
		}
	}
	return constants
}

func defineReasonCode(t *testing.T, code string, constant *ast.ValueSpec) string {
	t.Helper()
	prefix := constant.Names[0].Name + " means that "
	meaning, found := strings.CutPrefix(strings.Join(strings.Fields(constant.Doc.Text()), " "), prefix)
	if !found {
		t.Errorf("want a comment that starts with %q, got %q", prefix, meaning)
	}
	return fmt.Sprintf("`%s` means that %s", code, meaning)
}
