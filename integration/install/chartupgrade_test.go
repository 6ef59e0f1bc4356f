package install

import (
	"bytes"
	"os/exec"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// commitOf050 is release 0.5.0, whose cluster-scoped names could be those of a release in another namespace.
const commitOf050 = "183abd1e3614a5f33d2000af08418afb556dd6c4"

// The test applies both renderings without pruning, and then performs the required upgrade step of 0.6.0.
func TestChart_LeavesOnlyRenamedClusterRolesOf050(t *testing.T) {
	const values = "rbac: {impersonate: true}\nuninstall: {removeAccounts: false}"
	releasedChart := extractChart(t, commitOf050)
	for _, namespace := range []string{"fairlead", "team-a"} {
		current := templateObjects(t, "prod", namespace, values)
		released := renderObjects(t, func() ([]byte, error) {
			return helmTemplate(releasedChart, "prod", namespace, chartValues(t, values))
		})

		cluster, want := map[string]bool{}, map[string]bool{}
		for _, o := range append(released, current...) {
			isRenamed := strings.Contains(namespace, "-") && strings.HasPrefix(o.GetKind(), "ClusterRole")
			if isRenamed && strings.HasPrefix(o.GetName(), namespace+"-") {
				continue // The step deletes this resource.
			}
			cluster[o.GetKind()+" "+o.GetName()] = true
		}
		for _, o := range current {
			want[o.GetKind()+" "+o.GetName()] = true
		}
		if diff := cmp.Diff(want, cluster); diff != "" {
			t.Errorf("namespace %s (-want +got):\n%s", namespace, diff)
		}
	}
}

// extractChart returns a directory with the agent's chart at a commit.
func extractChart(t *testing.T, commit string) string {
	archive, err := exec.CommandContext(t.Context(), "git", "-C", "../..", "archive",
		commit+":agent/deploy/helm/fairlead-agent").Output()
	if err != nil {
		t.Skip("needs history:", err)
	}
	dir := t.TempDir()
	extract := exec.CommandContext(t.Context(), "tar", "-x", "-C", dir)
	extract.Stdin = bytes.NewReader(archive)
	must.NoError(t, extract.Run())
	return dir
}
