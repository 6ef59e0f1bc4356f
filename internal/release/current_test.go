package release

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/gittest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// The test builds a program from a repository that has only this package, in each way that Go supports.
func TestCurrent_ShowsTheCommitOfEachKindOfBuild(t *testing.T) {
	clone := t.TempDir()
	must.NoError(t, os.CopyFS(filepath.Join(clone, "internal", "release"), os.DirFS(".")))
	attributes, err := os.ReadFile("../../.gitattributes")
	must.NoError(t, err)
	for name, content := range map[string]string{
		".gitattributes": string(attributes), "go.mod": "module " + module + "\ngo 1.26\n",
		"main.go": `package main; import "` + module + `/internal/release"; func main() { print(release.Current()) }`,
	} {
		must.NoError(t, os.WriteFile(filepath.Join(clone, name), []byte(content), 0o644))
	}
	gittest.CommitAll(t, clone)
	run := func(dir, program string, args ...string) string {
		t.Helper()
		command := exec.CommandContext(t.Context(), program, args...)
		command.Dir = dir
		out, err := command.CombinedOutput()
		if err != nil {
			t.Fatalf("%s %v: %v: %s", program, args, err, out)
		}
		return strings.TrimSpace(string(out))
	}
	expect := func(want, dir string, flags ...string) {
		t.Helper()
		program := filepath.Join(t.TempDir(), "program")
		run(dir, "go", append([]string{"build", "-o", program}, flags...)...)
		if got := run(dir, program); got != want {
			t.Errorf("go build %v: got %s, want %s", flags, got, want)
		}
	}
	unpackArchive := func() string {
		dir := t.TempDir()
		run(clone, "git", "archive", "--output="+filepath.Join(dir, "source.tar"), "HEAD")
		run(dir, "tar", "-xf", "source.tar")
		return dir
	}
	commit := run(clone, "git", "rev-parse", "--short=12", "HEAD")
	development, released := GitTag+"-dev.20260304233000-g"+commit, GitTag+"+"+commit

	expect(development, clone, "-buildvcs=true")
	expect(development, unpackArchive(), "-buildvcs=false")
	expect(GitTag+"-dev", clone, "-buildvcs=false")
	expect(development, clone, "-buildvcs=false", "-ldflags="+Build(development).LinkerFlag())
	gittest.Run(t, clone, "tag", GitTag)
	expect(released, clone, "-buildvcs=true")
	expect(released, unpackArchive(), "-buildvcs=false")
	must.NoError(t, os.WriteFile(filepath.Join(clone, "new.txt"), nil, 0o644))
	expect(development+".dirty", clone, "-buildvcs=true")
}

func TestParseBuildInfo_ReadsDownloadedModule(t *testing.T) {
	const development = UnknownBuild + ".20260102150405-g0123456789ab"
	for version, want := range map[string]Build{
		"v0.0.0-20260102150405-0123456789ab":   development,
		"v0.3.1-0.20260102150405-0123456789ab": development,
		GitTag:                                 GitTag,
		"v0.0.1":                               UnknownBuild,
		"(devel)":                              UnknownBuild,
	} {
		fairlead := debug.Module{Path: module, Version: version}
		importer := &debug.BuildInfo{
			Main: debug.Module{Path: "example.com/importer", Version: GitTag}, Deps: []*debug.Module{&fairlead},
			Settings: []debug.BuildSetting{{Key: "vcs.revision", Value: "ffffffffffffffff"}},
		}
		for _, info := range []*debug.BuildInfo{{Main: fairlead}, importer} {
			if got := parseBuildInfo(info); got != want {
				t.Errorf("%s in %s: got %s, want %s", version, info.Main.Path, got, want)
			}
		}
	}
}

// The version is stored in columns of 64 characters, and its tag is also a label value.
func TestBuild_FitsTagsAndLabels(t *testing.T) {
	for _, o := range []Origin{{IsTagged: true}, {}, {IsDirty: true, ChangeDigest: "89abcdef"}} {
		o.Commit, o.Time = "0123456789abcdef", time.Unix(1_800_000_000, 0)
		if b := o.Build(); len(b) > 63 || strings.Contains(b.Tag(), "+") || b.Commit() != "0123456789ab" {
			t.Errorf("got %s with the tag %s and the commit %s", b, b.Tag(), b.Commit())
		}
	}
}
