package dist

import (
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/release"
	"github.com/fairlead/fairlead/internal/release/source"
	"github.com/fairlead/fairlead/internal/testing/gittest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want an error with %q", err, want)
	}
}

// writeRelease writes a release of a commit with one artifact.
func writeRelease(t *testing.T, dir, commit string) {
	t.Helper()
	writeBuild(t, dir, commit, release.UnknownBuild)
}

func writeBuild(t *testing.T, dir, commit string, build release.Build) {
	t.Helper()
	metadata, err := json.Marshal(
		Release{Module: module, Version: build.Tag(), Build: build, Revision: commit, Platforms: Platforms()})
	must.NoError(t, err)
	must.NoError(t, os.MkdirAll(dir, 0o755))
	must.NoError(t, os.WriteFile(filepath.Join(dir, metadataFile), metadata, 0o600))
	must.NoError(t, os.WriteFile(filepath.Join(dir, "artifact"), []byte(commit), 0o600))
	must.NoError(t, writeChecksums(dir))
}

func wantOnlyRelease(t *testing.T, dir, commit string) {
	t.Helper()
	_, err := OpenCurrent(dir, &source.Tree{Commit: commit}, Platforms())
	must.NoError(t, err)
	if entries, err := os.ReadDir(filepath.Dir(dir)); err != nil || len(entries) != 1 {
		t.Errorf("got %v, %v next to the release", entries, err)
	}
}

func TestParsePlatforms_NormalizesAndValidates(t *testing.T) {
	for list, want := range map[string][]Platform{
		"": Platforms(), "darwin/arm64, linux/amd64 linux/amd64": {"linux/amd64", "darwin/arm64"},
	} {
		if got, err := ParsePlatforms(list); err != nil || !slices.Equal(got, want) {
			t.Errorf("%q: got %v, %v, want %v", list, got, err, want)
		}
	}
	_, err := ParsePlatforms("linux/x86_64")
	wantError(t, err, `"linux/x86_64" in PLATFORMS; choose from [linux/amd64`)
}

func TestOpenCurrent_RejectsStaleRelease(t *testing.T) {
	dir, tree := filepath.Join(t.TempDir(), "dist"), &source.Tree{Commit: "abc"}
	_, err := OpenCurrent(dir, tree, Platforms())
	wantError(t, err, "no release")
	writeRelease(t, dir, "abc")
	wantOnlyRelease(t, dir, "abc")
	_, err = OpenCurrent(dir, &source.Tree{Commit: "def"}, Platforms())
	wantError(t, err, "built from abc")
	_, err = OpenCurrent(dir, &source.Tree{Commit: "abc", Changes: []string{"main.go"}}, Platforms())
	wantError(t, err, "uncommitted changes")
	_, err = OpenCurrent(dir, tree, Platforms()[:1])
	wantError(t, err, "built for")
	must.NoError(t, os.WriteFile(filepath.Join(dir, "artifact"), nil, 0o644))
	_, err = OpenCurrent(dir, tree, Platforms())
	wantError(t, err, "artifact does not match its checksum")
}

func TestOpenCurrent_RebuildsAfterTagging(t *testing.T) {
	root, dir := t.TempDir(), filepath.Join(t.TempDir(), "dist")
	must.NoError(t, os.WriteFile(filepath.Join(root, "go.mod"), nil, 0o644))
	gittest.CommitAll(t, root)
	untagged, err := source.Inspect(t.Context(), root)
	must.NoError(t, err)
	writeBuild(t, dir, untagged.Commit, untagged.Build())
	_, err = OpenCurrent(dir, untagged, Platforms())
	must.NoError(t, err)
	gittest.Run(t, root, "tag", release.GitTag)
	tagged, err := source.Inspect(t.Context(), root)
	must.NoError(t, err)
	_, err = OpenCurrent(dir, tagged, Platforms())
	wantError(t, err, "built as version "+untagged.Build().Tag())
}

func TestBuild_KeepsForeignDirectory(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, metadataFile)
	must.NoError(t, os.WriteFile(file, []byte(`{"version": "1.0.0"}`), 0o644))
	_, err := Build(t.Context(), &source.Tree{}, dir, Platforms(), io.Discard)
	wantError(t, err, "does not contain a Fairlead release")
	_, err = Build(t.Context(), &source.Tree{}, file, Platforms(), io.Discard)
	wantError(t, err, "invalid DIST")
	_, err = os.Stat(file)
	must.NoError(t, err)
}

func TestBuild_FailureKeepsPreviousRelease(t *testing.T) {
	root, dir := t.TempDir(), filepath.Join(t.TempDir(), "dist")
	must.NoError(t, os.WriteFile(filepath.Join(root, "go.mod"), []byte("module example.com/empty\n"), 0o644))
	gittest.CommitAll(t, root)
	tree, err := source.Inspect(t.Context(), root)
	must.NoError(t, err)
	writeRelease(t, dir, "previous")
	_, err = Build(t.Context(), tree, dir, Platforms(), io.Discard)
	wantError(t, err, "prepare plugin")
	wantOnlyRelease(t, dir, "previous")
}

func TestStaging_ReplacesReleaseAndRemovesLeftovers(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "dist")
	writeRelease(t, dir, "previous")
	writeRelease(t, filepath.Join(StagingDir(dir), "output"), "killed")
	stage, err := newStaging(dir)
	must.NoError(t, err)
	if entries, err := os.ReadDir(stage.output()); err != nil || len(entries) != 0 {
		t.Errorf("the output starts with %v, %v", entries, err)
	}
	writeRelease(t, stage.output(), "next")
	_, err = newStaging(dir)
	wantError(t, err, "another build is writing")
	must.NoError(t, stage.commit())
	must.NoError(t, stage.remove())
	wantOnlyRelease(t, dir, "next")
}
