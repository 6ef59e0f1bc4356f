package source_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/release"
	"github.com/fairlead/fairlead/internal/release/source"
	"github.com/fairlead/fairlead/internal/testing/gittest"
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
	var names []string
	must.NoError(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			names = append(names, name)
		}
		return err
	}))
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

func TestCopyTo_KeepsScriptsExecutable(t *testing.T) {
	dir, target := t.TempDir(), t.TempDir()
	write(t, dir, "script", "text")
	must.NoError(t, os.Chmod(filepath.Join(dir, "script"), 0o700))
	gittest.CommitAll(t, dir)
	tree, err := source.Inspect(t.Context(), dir)
	must.NoError(t, err)

	must.NoError(t, tree.CopyTo(t.Context(), target))

	for name, want := range map[string]bool{"script": true, "text": false} {
		info, err := os.Stat(filepath.Join(target, name))
		must.NoError(t, err)
		if isExecutable := info.Mode()&0o100 != 0; isExecutable != want {
			t.Errorf("%s has the mode %v, want executable: %t", name, info.Mode(), want)
		}
	}
}

func TestCopyTo_ReportsUnwritableTargetOfDirtyTree(t *testing.T) {
	dir, target := t.TempDir(), t.TempDir()
	write(t, dir, "kept.go")
	gittest.CommitAll(t, dir)
	write(t, dir, "new.go")
	tree, err := source.Inspect(t.Context(), dir)
	must.NoError(t, err)
	// A write through this link fails with the same error as a read of a deleted file.
	must.NoError(t, os.Symlink("missing/kept.go", filepath.Join(target, "kept.go")))

	if err := tree.CopyTo(t.Context(), target); err == nil {
		t.Error("got no error, although kept.go was not copied")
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

func findBuild(t *testing.T, dir string) string {
	t.Helper()
	build, err := source.FindBuild(t.Context(), dir)
	must.NoError(t, err)
	return string(build)
}

func TestFindBuild_OnlyTheCleanTaggedCommitIsTheRelease(t *testing.T) {
	dir := t.TempDir()
	write(t, dir, "main.go")
	gittest.CommitAll(t, dir)
	gittest.Run(t, dir, "tag", "v0.0.1")
	tree, err := source.Inspect(t.Context(), dir)
	must.NoError(t, err)
	development := release.GitTag + "-dev.20260304233000-g" + tree.Commit[:12]
	if got := findBuild(t, dir); got != development {
		t.Errorf("with another release's tag: got %s, want %s", got, development)
	}
	gittest.Run(t, dir, "show", development) // The version names its commit.
	gittest.Run(t, dir, "tag", "--annotate", "--message=Release", release.GitTag)
	if got, want := findBuild(t, dir), release.GitTag+"+"+tree.Commit[:12]; got != want {
		t.Errorf("with the tag: got %s, want %s", got, want)
	}

	seen := map[string]bool{}
	for _, content := range []string{"a", "b", ""} {
		must.NoError(t, os.WriteFile(filepath.Join(dir, "main.go"), []byte(content), 0o644))
		got := findBuild(t, dir)
		if !strings.HasPrefix(got, development+".dirty-") || seen[got] || got != findBuild(t, dir) {
			t.Errorf("with the edit %q: got %s after %v, want a new and stable version", content, got, seen)
		}
		seen[got] = true
	}
	gittest.CommitAll(t, dir)
	if got := findBuild(t, dir); !strings.HasPrefix(got, release.GitTag+"-dev.") || got == development {
		t.Errorf("after the tag: got %s", got)
	}
}

func TestFindBuild_IgnoresSurroundingRepository(t *testing.T) {
	dir := t.TempDir()
	write(t, dir, "other.go")
	gittest.CommitAll(t, dir)
	write(t, dir, "unpacked/main.go")
	if got := findBuild(t, filepath.Join(dir, "unpacked")); got != string(release.Current()) {
		t.Errorf("got %s, want %s", got, release.Current())
	}
}

func TestInspect_RequiresGitClone(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("GIT_CEILING_DIRECTORIES", filepath.Dir(dir))
	if _, err := source.Inspect(t.Context(), dir); err == nil || !strings.Contains(err.Error(), "from a Git clone") {
		t.Errorf("got %v", err)
	}
}
