package repocheck_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

var findingLiteralPattern = regexp.MustCompile(`\b(problem|doctor|adminv1)\.Finding\{`)

// Texts are assembled from several literals, so a single semicolon in each can add up to a chain.
func TestFindings_HaveNoSemicolons(t *testing.T) {
	must.NoError(t, filepath.WalkDir(root+"/bridge/internal", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".go" || strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := os.ReadFile(path)
		if buildsFindings(path, source) {
			rejectSemicolons(t, path, source)
		}
		return err
	}))
}

func buildsFindings(path string, source []byte) bool {
	switch filepath.Base(filepath.Dir(path)) {
	case "doctor":
		return true
	case "accounthealth": // list_failures.go parses a released format.
		return filepath.Base(path) != "list_failures.go"
	case "problem": // Finding.String has a released format.
		return false
	case "configcmd": // Its findings are the rows of a table of settings.
		return false
	}
	return findingLiteralPattern.Match(source)
}

// rejectSemicolons checks the string literals of a file, except for those of error messages.
func rejectSemicolons(t *testing.T, path string, source []byte) {
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, path, source, parser.SkipObjectResolution)
	must.NoError(t, err)
	ast.Inspect(file, func(node ast.Node) bool {
		if call, isCall := node.(*ast.CallExpr); isCall {
			return !strings.HasSuffix(types.ExprString(call.Fun), "Errorf")
		}
		if literal, isLiteral := node.(*ast.BasicLit); isLiteral && strings.Contains(literal.Value, "; ") {
			t.Errorf("%s: write one sentence, and put the command in Finding.Command: %s",
				files.Position(literal.Pos()), literal.Value)
		}
		return true
	})
}
