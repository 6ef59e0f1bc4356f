package node

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/fairlead/fairlead/integration/internal/orca"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

func TestSyncOnConnect_UpdatesReturningMember(t *testing.T) {
	s := newSuite(t, testenv.Options{Cluster: testenv.NodeCluster, Clusters: 3, Orca: true})
	c := s.newCase(t, workload{Name: "one"}, s.env.Clusters)
	c.ctx = must.Context(t, 2*caseTimeout)
	returning, edited := c.members[1], c.members[2]
	c.awaitOutput("edge", "group", "create", "edge", "--accounts", "*", "--skip-disconnected", "--sync-on-connect")
	s.awaitAccounts(t, "edge")
	c.deployWithConfigMap("edge", "one")

	for _, agent := range []int{1, 2} {
		must.NoError(t, s.env.Stop(c.ctx, "agent", agent, false))
	}
	_, err := s.kube.AppsV1().Deployments(edited.Namespace).Patch(c.ctx, c.id, types.MergePatchType,
		[]byte(`{"spec":{"replicas":2}}`), metav1.PatchOptions{FieldManager: "kubectl-edit"})
	must.NoError(t, err)
	c.deployWithConfigMap("edge", "two")
	must.NoError(t, s.env.Restart(c.ctx, "bridge", 0, true))
	c.awaitOutput(`2 clusters behind.*\nfix .*when the agent reconnects`, "status")
	c.awaitOutput(`edge.*2 clusters behind`, "group", "list")
	release := c.awaitOutput(`ROLLOUT +(\w+)`, "group", "show", "edge")[1]

	for _, agent := range []int{1, 2} {
		must.NoError(t, s.env.Start(c.ctx, "agent", agent))
	}
	must.NoError(t, c.awaitPods(c.ctx, returning.Namespace, "two", 1))
	c.awaitOutput(`edge.*1 cluster behind`, "group", "list")
	c.awaitOutput(`behind \(`+edited.Account+`\).*edited in the cluster`, "group", "status", "edge")
	c.awaitOutput(`syncOnConnect.*group\.sync.*edge`, "audit", "list")
	must.NoError(t, c.awaitPods(c.ctx, edited.Namespace, "one", 2))

	// The manifests have no namespace, unlike the resources in the rollback's report.
	c.awaitOutput(`updated`, "group", "sync", "edge", "--account", edited.Account, "--overwrite")
	c.awaitOutput(`rolled back 1 of 1`, "group", "rollback", "edge", "--yes")
	c.awaitOutput(`behind \(`+edited.Account+`\).*RolledBack`, "group", "status", "edge")
	c.awaitOutput(returning.Account+`.*got the change from a sync`, "group", "rollback", "edge", release, "--yes")
}

// deployWithConfigMap runs a Deploy stage whose pods cannot start without a ConfigMap that Clouddriver versions.
func (c *testCase) deployWithConfigMap(account, release string) {
	w := workload{Name: release, Volume: object{"configMap": object{"name": "settings"}}, Spec: object{"replicas": 1}}
	client := orca.NewClient(c.env)
	id, err := client.Start(c.ctx, application, release, object{
		"type": "deployManifest", "account": account, "cloudProvider": "kubernetes", "source": "text",
		"moniker": object{"app": application}, "manifests": []any{w.manifest(c.t, "", c.id, c.image), object{
			"apiVersion": "v1", "kind": "ConfigMap", "metadata": object{"name": "settings"},
			"data": object{"release": release},
		}},
	})
	must.NoError(c.t, err)
	e, err := client.Wait(c.ctx, id, (*orca.Execution).Finished)
	if must.NoError(c.t, err); e.Status != orca.Succeeded {
		c.t.Fatalf("release %s: %s", release, e.ErrorText())
	}
}

// awaitOutput runs a CLI command until its output matches a pattern, whatever its exit code, and returns the match.
func (c *testCase) awaitOutput(pattern string, args ...string) (match []string) {
	c.t.Helper()
	bridge := c.env.Bridges[0]
	all := append([]string{"--bridge", bridge.Admin, "--token-file", bridge.AdminTokenFile}, args...)
	must.NoError(c.t, testenv.Wait(must.Context(c.t, caseTimeout/2), func(context.Context) error {
		output, err := exec.CommandContext(c.ctx, c.cli, all...).CombinedOutput()
		if match = regexp.MustCompile(pattern).FindStringSubmatch(string(output)); match == nil {
			return errors.Join(err, fmt.Errorf("fairlead %v does not print %q:\n%s", args, pattern, output))
		}
		c.t.Logf("fairlead %v:\n%s", args, output)
		return nil
	}))
	return match
}
