package repocheck_test

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/generated"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// reasonCodesHeader uses ~ in place of the backtick, which a raw string cannot contain.
const reasonCodesHeader = `# Reason codes

In ~-o json~, ~-o yaml~ and the admin API, a problem has a code next to its message, in a field whose name ends in
~Code~ or ~Codes~. An API error has it in its ~ErrorDetail~. Use the code in scripts, because messages can change.
For fixes, see [My stage failed](../deploy/stage-failed.md).

A code can also appear outside its section, and later releases can add codes. A member can have the API server's own
reason, such as ~Invalid~. With several problems, the code is that of the first. ~Unknown~ means that the cause could
not be determined.
`

func TestReasonCodesPage_MatchesCode(t *testing.T) {
	generated.Check(t, manual+"/reference/reason-codes.md", renderReasonCodes(t), *update)
}

func TestStageFailedPage_NamesExistingCodes(t *testing.T) {
	page, err := os.ReadFile(manual + "/deploy/stage-failed.md")
	must.NoError(t, err)
	reference := renderReasonCodes(t)
	codes := regexp.MustCompile("`[A-Z][a-z]\\w+`").FindAllString(string(page), -1)
	if len(codes) == 0 {
		t.Error("the page has no reason codes")
	}
	for _, code := range codes {
		if !strings.Contains(reference, "| "+code+" |") {
			t.Errorf("%s is not a reason code", code)
		}
	}
}

// renderReasonCodes returns the page, with a section for each block of constants.
func renderReasonCodes(t *testing.T) string {
	t.Helper()
	sources, err := filepath.Glob(root + "/internal/reasoncode/*.go")
	must.NoError(t, err)
	var page strings.Builder
	page.WriteString(strings.ReplaceAll(reasonCodesHeader, "~", "`"))
	for _, source := range sources {
		file, err := parser.ParseFile(token.NewFileSet(), source, nil, parser.ParseComments)
		must.NoError(t, err)
		for _, decl := range file.Decls {
			block, ok := decl.(*ast.GenDecl)
			if !ok || block.Tok != token.CONST || !block.Lparen.IsValid() {
				continue
			}
			fmt.Fprintf(&page, "\n## %s\n\n| Code | Meaning |\n|---|---|\n",
				strings.TrimSuffix(commentAfter(t, block.Doc, "These codes describe "), "."))
			for _, spec := range block.Specs {
				code := spec.(*ast.ValueSpec)
				fmt.Fprintf(&page, "| `%s` | %s |\n", strings.Trim(code.Values[0].(*ast.BasicLit).Value, `"`),
					commentAfter(t, code.Doc, code.Names[0].Name+" means that "))
			}
		}
	}
	return page.String()
}

// commentAfter returns the text of a comment after its required prefix, as one line.
func commentAfter(t *testing.T, comment *ast.CommentGroup, prefix string) string {
	t.Helper()
	text, found := strings.CutPrefix(strings.Join(strings.Fields(comment.Text()), " "), prefix)
	if !found {
		t.Errorf("want a comment that starts with %q, got %q", prefix, text)
	}
	return capitalize(text)
}
