package store_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// nonPortableSQL matches syntax that differs between MySQL and MariaDB, or that only one of them supports.
var nonPortableSQL = regexp.MustCompile(
	`(?i)\bAS\s+new\b|\bRETURNING\b|\bINVISIBLE\b|\bSEQUENCE\b|\bNEXTVAL\b|->>?|\bJSON_\w+\(|\bFOR\s+SHARE\b|\bSKIP\s+LOCKED\b|` +
		`\bNOWAIT\b|\bVALUES\s+ROW\b|\bINTERSECT\b|\bEXCEPT\b|\bMD5\(|\bPASSWORD\(|@@tx_|@@transaction_|\bLATERAL\b|\bOR\s+REPLACE\b|\butf8mb4_0900|\bIF\s+(NOT\s+)?EXISTS\s+\w+\s+(ADD|DROP)`)

// The tests on real servers verify portability too. This static check needs no server.
func TestStatements_ArePortable(t *testing.T) {
	seen := 0
	check := func(where, text string) {
		if !regexp.MustCompile(`(?i)\b(SELECT|INSERT|UPDATE|DELETE|CREATE|ALTER|DROP)\b`).MatchString(text) {
			return
		}
		seen++
		if found := nonPortableSQL.FindString(text); found != "" {
			t.Errorf("%s: %q is not the same on MySQL and MariaDB:\n%s", where, found, text)
		}
	}
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		if strings.HasSuffix(file, "_test.go") || strings.HasPrefix(file, "postgres_") {
			continue
		}
		set := token.NewFileSet()
		parsed, err := parser.ParseFile(set, file, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(parsed, func(n ast.Node) bool {
			// The second argument of pick is for PostgreSQL.
			if call, ok := n.(*ast.CallExpr); ok {
				if method, ok := call.Fun.(*ast.SelectorExpr); ok && method.Sel.Name == "pick" {
					call.Args = call.Args[:1]
				}
			}
			if literal, ok := n.(*ast.BasicLit); ok && literal.Kind == token.STRING {
				text, err := strconv.Unquote(literal.Value)
				if err != nil {
					t.Fatal(err)
				}
				check(set.Position(literal.Pos()).String(), text)
			}
			return true
		})
	}
	migrations, err := filepath.Glob("migrations/*.sql")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range migrations {
		content, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		check(file, string(content))
	}
	if seen < 30 || len(migrations) == 0 {
		t.Errorf("checked only %d statements", seen)
	}
	if nonPortableSQL.FindString("INSERT INTO t VALUES (1) AS new ON DUPLICATE KEY UPDATE a = new.a") == "" {
		t.Error("the pattern does not match a non-portable statement")
	}
}
