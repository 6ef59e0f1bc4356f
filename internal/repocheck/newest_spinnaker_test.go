package repocheck_test

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// writeTaggedRepository creates a bare Git repository that has only tags.
func writeTaggedRepository(t *testing.T, tags []string) string {
	t.Helper()
	dir := t.TempDir()
	must.NoError(t, exec.CommandContext(t.Context(), "git", "init", "--bare", "--quiet", dir).Run())
	object, err := exec.CommandContext(t.Context(), "git", "--git-dir", dir, "hash-object", "-w", "--stdin").Output()
	must.NoError(t, err)
	for _, tag := range tags {
		must.NoError(t, exec.CommandContext(t.Context(), "git", "--git-dir", dir, "update-ref", "refs/tags/"+tag,
			strings.TrimSpace(string(object))).Run())
	}
	return dir
}

func findNewestSpinnaker(t *testing.T, repository string) (string, error) {
	t.Helper()
	output, err := exec.CommandContext(t.Context(), root+"/.ci/newest-spinnaker", repository).CombinedOutput()
	return strings.TrimSpace(string(output)), err
}

func TestNewestSpinnaker_PrintsHighestRelease(t *testing.T) {
	for want, tags := range map[string][]string{
		"2026.4.10": {"spinnaker-release-2026.4.9", "spinnaker-release-2026.4.10", "spinnaker-release-2026.3.11"},
		"2027.1.0":  {"spinnaker-release-2027.0.2", "clouddriver-2027.1.0"},
		"2026.2.3": {
			"clouddriver-2026.2.3", "clouddriver-2026.3-14", "clouddriver-2026.3.0-rc1", "deck-2026.3.0",
			"bn-spinnaker-release-2026.3.x-0",
		},
	} {
		if got, err := findNewestSpinnaker(t, writeTaggedRepository(t, tags)); err != nil || got != want {
			t.Errorf("%v: got %q and error %v, want %s", tags, got, err, want)
		}
	}
}

func TestNewestSpinnaker_FailsWithoutRelease(t *testing.T) {
	for want, repository := range map[string]string{
		"has no tag": writeTaggedRepository(t, []string{"v1.0.0", "clouddriver-main-204"}),
		"missing":    filepath.Join(t.TempDir(), "missing"),
	} {
		if got, err := findNewestSpinnaker(t, repository); err == nil || !strings.Contains(got, want) {
			t.Errorf("got %q and error %v, want a failure with %q", got, err, want)
		}
	}
}
