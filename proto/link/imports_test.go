package link

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"strconv"
	"strings"
	"testing"
)

// allowedImports lists everything that this package may import. It excludes networking, locks and contexts.
var allowedImports = map[string]bool{
	"cmp": true, "crypto/sha256": true, "encoding/binary": true, "errors": true, "fmt": true, "math/rand/v2": true,
	"slices": true, "sort": true, "strings": true, "strconv": true, "time": true, "unique": true,
	"github.com/fairlead/fairlead/internal/limits":            true,
	"github.com/fairlead/fairlead/internal/reasoncode":        true,
	"github.com/fairlead/fairlead/internal/versions":          true,
	"google.golang.org/protobuf/proto":                        true,
	"github.com/fairlead/fairlead/proto/gen/fairlead/link/v1": true,
}

// clockFunctions lists the functions in package time that read the real clock.
var clockFunctions = map[string]bool{"Now": true, "Since": true, "Until": true, "After": true, "AfterFunc": true,
	"Sleep": true, "Tick": true, "NewTimer": true, "NewTicker": true}

func TestPackage_IsPure(t *testing.T) {
	files, err := os.ReadDir(".")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		if !strings.HasSuffix(file.Name(), ".go") || strings.HasSuffix(file.Name(), "_test.go") {
			continue
		}
		set := token.NewFileSet()
		f, err := parser.ParseFile(set, file.Name(), nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for _, imp := range f.Imports {
			if path, _ := strconv.Unquote(imp.Path.Value); !allowedImports[path] {
				t.Errorf("%s imports %s", file.Name(), path)
			}
		}
		ast.Inspect(f, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.GoStmt:
				t.Errorf("%s starts a goroutine", set.Position(n.Pos()))
			case *ast.ChanType, *ast.SelectStmt, *ast.SendStmt:
				t.Errorf("%s uses a channel", set.Position(n.Pos()))
			case *ast.SelectorExpr:
				if x, ok := n.X.(*ast.Ident); ok && (x.Name == "time" && clockFunctions[n.Sel.Name] || x.Name == "rand" &&
					n.Sel.Name != "Rand") {
					t.Errorf("%s uses %s.%s: time and randomness are arguments", set.Position(n.Pos()), x.Name,
						n.Sel.Name)
				}
			}
			return true
		})
	}
}
