package fastreads

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// This file tests changes that affect only some of the workloads in a namespace.

const (
	// eastCluster is the index of the account "east", and eastRows selects that account's rows and links.
	eastCluster = 1
	eastRows    = "id LIKE '%:east:%'"
	// sharedWorkloads is the number of workloads that addSharedWorkloads creates.
	sharedWorkloads = 8
	// largeWorkloadPods is enough for the plugin to scan for the hashes of the pods.
	largeWorkloadPods = 60
)

// workloadPaths returns the views whose models are kept for each workload.
func workloadPaths() (paths []string) {
	for _, application := range applications {
		for _, view := range []string{"/serverGroups?expand=true", "/serverGroupManagers", "/loadBalancers"} {
			paths = append(paths, "/applications/"+application+view)
		}
	}
	return paths
}

// addSharedWorkloads gives every application several workloads in one namespace. Each Service selects the pods of the
// next application.
func (c *churn) addSharedWorkloads(t *testing.T, cluster int) {
	t.Helper()
	for i := range sharedWorkloads {
		w := workload{
			namespace:   namespaces[0],
			name:        fmt.Sprint("shared", i),
			application: applications[i%len(applications)],
			selected:    fmt.Sprint("shared", (i+1)%sharedWorkloads),
			replicas:    2,
		}
		if i == 0 {
			w.replicas = largeWorkloadPods
		}
		for _, r := range c.resources(cluster, w) {
			c.apply(t, r, w)
		}
	}
}

// changePod labels or deletes a random pod in the shared namespace. A new label changes no other row.
func (c *churn) changePod(t *testing.T, cluster int) {
	t.Helper()
	client := c.clusters[cluster].CoreV1().Pods(namespaces[0])
	pods, err := client.List(t.Context(), metav1.ListOptions{})
	must.NoError(t, err)
	if len(pods.Items) == 0 {
		return
	}

	name := pods.Items[c.random.IntN(len(pods.Items))].Name
	if c.random.IntN(3) == 0 {
		err = client.Delete(t.Context(), name, *metav1.NewDeleteOptions(0))
	} else {
		c.serial++
		patch := fmt.Appendf(nil, `{"metadata": {"labels": {"serial": "%d"}}}`, c.serial)
		_, err = client.Patch(t.Context(), name, types.MergePatchType, patch, metav1.PatchOptions{})
	}
	if !apierrors.IsNotFound(err) {
		must.NoError(t, err)
	}
}

// comparePodChanges compares the views of all applications after each change of a pod in their shared namespace.
func (f *fixture) comparePodChanges(t *testing.T, churn *churn) {
	t.Helper()
	churn.addSharedWorkloads(t, eastCluster)
	for range 10 {
		churn.changePod(t, eastCluster)
		f.compareAs(t, testenv.AdminUser, workloadPaths())
	}
}

// writeEast runs statements, and changes the revisions of the account's namespaces and applications, as a bridge does.
func (f *fixture) writeEast(t *testing.T, statements ...string) {
	t.Helper()
	for _, statement := range statements {
		f.exec(t, statement)
	}
	f.exec(t, "UPDATE fairlead_cache_revision SET revision = revision - 1 WHERE account = 'east' AND slot < 1024")
}

// compareTableRestores deletes the account's part of one table at a time, and restores it. The agent must be down.
func (f *fixture) compareTableRestores(t *testing.T) {
	t.Helper()
	for _, name := range []string{"pod", "replicaSet_rel", "service_rel", "deployment_rel", "clusters_rel"} {
		table := "cats_v1_" + name
		f.exec(t, "CREATE TABLE saved AS SELECT * FROM "+table+" WHERE "+eastRows)
		f.writeEast(t, "DELETE FROM "+table+" WHERE "+eastRows)
		f.compareAs(t, testenv.AdminUser, workloadPaths())

		f.writeEast(t, "INSERT INTO "+table+" SELECT * FROM saved", "DROP TABLE saved")
		f.compareAs(t, testenv.AdminUser, workloadPaths())
	}
}

// checkHashesPreventRebuilds shows that the plugin recognizes a real bridge's hashes. It marks bodies without changing
// their hashes, so only a rebuilt model has the mark. It retries, because models also expire. The agent must be down.
func (f *fixture) checkHashesPreventRebuilds(t *testing.T) {
	t.Helper()
	const (
		mark    = "marked.example/"
		replace = "UPDATE cats_v1_replicaSet SET body = REPLACE(body, '%s', '%s') WHERE %s"
	)
	countMarks := func(clouddriver int) int {
		view, err := f.read(t.Context(), clouddriver, testenv.AdminUser, "/applications/shop/serverGroups")
		must.NoError(t, err)
		return strings.Count(view, mark)
	}

	must.NoError(t, testenv.Wait(must.Context(t, time.Minute), func(context.Context) error {
		countMarks(fast)
		f.writeEast(t, fmt.Sprintf(replace, "example.com/", mark, eastRows))
		defer f.writeEast(t, fmt.Sprintf(replace, mark, "example.com/", eastRows))

		rebuilt := countMarks(fast)
		marked := countMarks(builtIn)
		if rebuilt > 0 || marked == 0 {
			return fmt.Errorf("fast reads rebuilt %d of %d unchanged server groups", rebuilt, marked)
		}
		return nil
	}))
}
