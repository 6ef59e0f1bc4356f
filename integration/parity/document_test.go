package parity

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestWriteTable_ReplacesOnlyTheTable(t *testing.T) {
	document := filepath.Join(t.TempDir(), "README.md")
	text, err := os.ReadFile("README.md")
	must.NoError(t, err)
	must.NoError(t, os.WriteFile(document, text, 0o600))
	r := roundResults{"corpus": {"/search?q": {compared: 3, withContent: 2}, "/applications": {compared: 1,
		withContent: 1}},
		"churn": {"/search?q=APP": {compared: 5, withContent: 4, different: 1}}}
	writeTable(t, document, r.columns("9.9"))
	changed, err := os.ReadFile(document)
	must.NoError(t, err)
	for _, want := range []string{tableHead + " 9.9, corpus | 9.9, after changes |\n|---|---|---|\n",
		"| `/search` | 3 · 2 · 0 | 5 · 4 · 1 |\n", "| all | 4 · 3 · 0 | 5 · 4 · 1 |\n\n"} {
		if !strings.Contains(string(changed), want) {
			t.Errorf("no %q", want)
		}
	}
	before, _, _ := strings.Cut(string(text), tableHead)
	_, after, _ := strings.Cut(string(text), "\n\nThe second pair's")
	if !strings.HasPrefix(string(changed), before) || !strings.HasSuffix(string(changed), after) || len(after) < 1000 {
		t.Error("more than the table was changed")
	}
	for _, row := range tableRows {
		if !strings.Contains(string(text), "| `"+row[0]+"`"+row[1]+" |") {
			t.Errorf("the document has no row of %s", row[0])
		}
	}
}
