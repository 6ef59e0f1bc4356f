package repocheck_test

import (
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// innerLayers orders the packages inside the largest directories, in the format of the list in ARCHITECTURE.md.
const innerLayers = `
    bridge/internal/core:
      plugin  session
      dispatch  identity/trust  accounts/catalog
      config  operations
      accounts  continuity
      identity  cache  session/directory
      operations/namespaces
      store  session/capacity
      readiness  operations/call
    bridge/internal/group:
      pluginapi  syncer
      deploy
      revert  query  compare
      supervise  check  capture  verify
      desired  rolloutstatus  scaling
      planset  tasklease
      journal
      registry  member  job
      pure  admission
`

// layers has the line of each entry in the list of a directory.
type layers map[string]int

// entryOf returns the entry that includes a package, or "." if there is none.
func (l layers) entryOf(pkg string) string {
	for pkg != "." && l[pkg] == 0 {
		pkg = path.Dir(pkg)
	}
	return pkg
}

func TestLayers_ImportsPointDown(t *testing.T) {
	repository := os.DirFS(root)
	page, err := fs.ReadFile(repository, "ARCHITECTURE.md")
	must.NoError(t, err)
	page = append(page, innerLayers...)
	for _, dir := range []string{"bridge/internal", "bridge/internal/core", "bridge/internal/group", "agent/internal"} {
		l := layers{}
		for i, line := range strings.Split(string(regexp.MustCompile(dir+`:(\n {6}.*)+`).Find(page)), "\n")[1:] {
			for _, name := range strings.Fields(line) {
				_, err := fs.Stat(repository, path.Join(dir, name))
				must.NoError(t, err)
				l[path.Join(dir, name)] = i + 1
			}
		}
		must.NoError(t, fs.WalkDir(repository, dir, func(file string, _ fs.DirEntry, err error) error {
			isTest := strings.HasSuffix(file, "_test.go") || strings.Contains(file, "testdata")
			isWiring := path.Dir(file) == dir // It is above all packages of its directory.
			if path.Ext(file) == ".go" && !isTest && !isWiring {
				l.checkImports(t, repository, file)
			}
			return err
		}))
	}
}

func (l layers) checkImports(t *testing.T, repository fs.FS, file string) {
	source, err := fs.ReadFile(repository, file)
	must.NoError(t, err)
	parsed, err := parser.ParseFile(token.NewFileSet(), file, source, parser.ImportsOnly)
	must.NoError(t, err)
	from := l.entryOf(path.Dir(file))
	if from == "." {
		t.Errorf("add %s to the layers in ARCHITECTURE.md or to innerLayers", path.Dir(file))
	}
	for _, spec := range parsed.Imports {
		pkg := strings.TrimPrefix(strings.Trim(spec.Path.Value, `"`), "github.com/fairlead/fairlead/")
		if to := l.entryOf(pkg); to != "." && to != from && l[to] <= l[from] {
			t.Errorf("%s imports %s, which is not below it in ARCHITECTURE.md or in innerLayers", file, pkg)
		}
	}
}
