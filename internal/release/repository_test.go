package release_test

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/release"
	"github.com/fairlead/fairlead/internal/testing/must"
)

const root = "../../"

// forEachLine calls check for each line of the tracked text files that include selects.
func forEachLine(t *testing.T, include func(name string) bool, check func(name string, number int, line string)) {
	t.Helper()
	list, err := exec.CommandContext(t.Context(), "git", "-C", root, "ls-files", "-z").Output()
	must.NoError(t, err)
	names := strings.Split(strings.TrimSuffix(string(list), "\x00"), "\x00")
	if !slices.Contains(names, "README.md") {
		t.Fatalf("the list of tracked files is incomplete: %v", names)
	}
	for _, name := range names {
		if !include(name) {
			continue
		}
		content, err := os.ReadFile(root + name)
		if errors.Is(err, fs.ErrNotExist) || bytes.IndexByte(content, 0) >= 0 {
			continue
		}
		must.NoError(t, err)
		for i, line := range strings.Split(string(content), "\n") {
			check(name, i+1, line)
		}
	}
}

func TestVersion_AppearsInOneFile(t *testing.T) {
	version := regexp.MustCompile(`(?:^|[^0-9.])` + regexp.QuoteMeta(release.Version) + `(?:$|[^0-9.]|\.(?:$|[^0-9]))`)
	include := func(name string) bool {
		// Module files list the versions of dependencies, and "make record" stores the output of each release.
		allowed := []string{"CHANGELOG.md", "docs/guides/upgrade.md", "integration/compat/releases.txt"}
		isModuleFile := path.Base(name) == "go.mod" || path.Ext(name) == ".sum"
		// Golden files list the versions of the programs that wrote them.
		isGolden := strings.Contains(name, "/testdata/golden/")
		return !slices.Contains(allowed, name) && !isModuleFile && !isGolden && !strings.Contains(name, release.Version)
	}
	var found []string
	forEachLine(t, include, func(name string, _ int, line string) {
		if strings.Contains(line, release.Version) && version.MatchString(line) {
			found = append(found, name)
		}
	})
	if !slices.Equal(found, []string{"internal/release/release.go"}) {
		t.Errorf("the version must appear only once, in internal/release/release.go, but appears in %v", found)
	}
}

// A development build sorts before Version, so Version must be raised as soon as it is released.
func TestReleases_AreInTheManualAndPrecedeVersion(t *testing.T) {
	releases, err := os.ReadFile(root + "integration/compat/releases.txt")
	must.NoError(t, err)
	manual, err := os.ReadFile(root + "docs/reference/installation.md")
	must.NoError(t, err)
	for line := range strings.Lines(string(releases)) {
		version, commit, _ := strings.Cut(strings.TrimSpace(line), " ")
		if version == release.Version {
			t.Errorf("%s is released; set the next version in internal/release/release.go", version)
		}
		if row := "| " + version + " | `" + commit + "` |"; !strings.Contains(string(manual), row) {
			t.Errorf("docs/reference/installation.md lacks the row %s", row)
		}
	}
}

var (
	// releaseURL matches URLs that exist only after a release or tag was published on GitHub.
	releaseURL = regexp.MustCompile(`githubusercontent\.com/fairlead/` +
		`|github\.com/fairlead/fairlead(?:\.git)?(?://|/(?:releases|archive|raw)\b|/(?:blob|tree)/v?\d|\S*@v\d)`)
	// taggedArtifact matches an image or chart in the placeholder registry, and captures its tag.
	taggedArtifact = regexp.MustCompile(regexp.QuoteMeta(release.PlaceholderRegistry) + `/[a-z/-]+[:@]([\w.-]+)`)
)

// claimsArtifact reports whether a line refers to a published artifact. Manifests may contain the placeholders that
// release.FillPlaceholders replaces, but a page must not tell readers to use the placeholder registry.
func claimsArtifact(name, line string) bool {
	if releaseURL.MatchString(line) || strings.Contains(line, "oci://"+release.PlaceholderRegistry) {
		return true
	}
	return slices.ContainsFunc(taggedArtifact.FindAllStringSubmatch(line, -1), func(match []string) bool {
		return path.Ext(name) == ".md" || match[1] != release.PlaceholderVersion
	})
}

func TestClaimsArtifact_DistinguishesPlaceholders(t *testing.T) {
	for _, test := range []struct {
		name, line string
		want       bool
	}{
		{"a.yml", "image: ghcr.io/fairlead/fairlead-agent:0.0.0-dev", false},
		{"a.yml", "image: ghcr.io/fairlead/fairlead-agent:1.0.0", true},
		{"a.md", "docker run ghcr.io/fairlead/fairlead-agent:0.0.0-dev", true},
		{"a.md", "helm pull oci://ghcr.io/fairlead/charts/fairlead-agent", true},
		{"a.md", "https://raw.githubusercontent.com/fairlead/fairlead/v1.0.0/README.md", true},
		{"a.md", "https://github.com/fairlead/fairlead/releases/download/v1.0.0/plugins.json", true},
		{"a.md", "https://github.com/fairlead/fairlead/blob/v1.0.0/README.md", true},
		{"a.md", "go install github.com/fairlead/fairlead/bridge/cmd/fairlead@v1.0.0", true},
		{"a.md", "https://github.com/fairlead/fairlead/blob/main/README.md", false},
	} {
		if got := claimsArtifact(test.name, test.line); got != test.want {
			t.Errorf("%s in %s: got %v, want %v", test.line, test.name, got, test.want)
		}
	}
}

func TestRepository_ClaimsNoPublishedArtifact(t *testing.T) {
	include := func(name string) bool {
		return !strings.Contains(name, "testdata/") && !strings.HasSuffix(name, "_test.go")
	}
	forEachLine(t, include, func(name string, number int, line string) {
		if strings.Contains(line, "/fairlead") && claimsArtifact(name, line) {
			t.Errorf("%s:%d refers to an artifact that is not published: %s", name, number, strings.TrimSpace(line))
		}
	})
}
