package source_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/images/internal/archive"
	"github.com/fairlead/fairlead/images/internal/gittest"
	"github.com/fairlead/fairlead/images/internal/source"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func write(t *testing.T, dir string, names ...string) {
	t.Helper()
	for _, name := range names {
		path := filepath.Join(dir, name)
		must.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
		must.NoError(t, os.WriteFile(path, []byte("*.log\n"), 0o644))
	}
}

func copiedNames(t *testing.T, tree *source.Tree) string {
	t.Helper()
	dir := t.TempDir()
	must.NoError(t, tree.CopyTo(t.Context(), dir))
	files, err := archive.ReadDir(os.DirFS(dir), "")
	must.NoError(t, err)
	var names []string
	for _, f := range files {
		names = append(names, f.Name)
	}
	return strings.Join(names, ",")
}

func TestTree_DisregardsIgnoredFilesAndOutput(t *testing.T) {
	dir := t.TempDir()
	write(t, dir, ".gitignore", "a/b.go")
	gittest.CommitAll(t, dir)
	write(t, dir, "a/debug.log", "out/release.json")
	tree, err := source.Inspect(t.Context(), dir, filepath.Join(dir, "out"), t.TempDir())
	must.NoError(t, err)
	must.NoError(t, tree.RequireClean())
	if tree.Revision() != tree.Commit || !tree.Time.Equal(gittest.CommitTime) {
		t.Errorf("got revision %s at %v", tree.Revision(), tree.Time)
	}
	if got := copiedNames(t, tree); got != ".gitignore,a/b.go" {
		t.Errorf("copied %s", got)
	}
}

func TestTree_ReportsUncommittedChanges(t *testing.T) {
	dir := t.TempDir()
	write(t, dir, "deleted.go", "kept.go")
	gittest.CommitAll(t, dir)
	must.NoError(t, os.Remove(filepath.Join(dir, "deleted.go")))
	write(t, dir, "new file.go", "x", "y", "z")
	tree, err := source.Inspect(t.Context(), dir)
	must.NoError(t, err)
	const want = "(deleted.go, new file.go, x and 2 more); commit or stash them, or add ALLOW_DIRTY=1"
	if err := tree.RequireClean(); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want an error with %q", err, want)
	}
	if tree.Revision() != tree.Commit+"-dirty" {
		t.Errorf("got revision %s", tree.Revision())
	}
	if got := copiedNames(t, tree); got != "kept.go,new file.go,x,y,z" {
		t.Errorf("copied %s", got)
	}
}

func TestInspect_RequiresGitClone(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("GIT_CEILING_DIRECTORIES", filepath.Dir(dir))
	if _, err := source.Inspect(t.Context(), dir); err == nil || !strings.Contains(err.Error(), "from a Git clone") {
		t.Errorf("got %v", err)
	}
}
