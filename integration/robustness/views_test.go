package robustness

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/backup"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	"github.com/fairlead/fairlead/testenv"
)

// Histories compare only the tables. Clouddriver's views also depend on its connections and on the plugin's models.
func TestClouddriver_ViewsFollowClusterAfterDatabaseFaults(t *testing.T) {
	env := testenv.UpForTest(t, testenv.Options{Cluster: testenv.EmbeddedCluster, WithoutKubectl: true})
	kube, err := env.Kube(0)
	must.NoError(t, err)
	s := &scenario.Application{REST: env.REST(), Kube: kube, Account: env.Clusters[0].Account, App: "shop",
		Namespace: "shop"}
	ctx := must.Context(t, 5*time.Minute)
	awaitPods := func(n int) {
		t.Helper()
		_, _, err := s.AwaitViews(ctx, scenario.Running(n))
		must.NoError(t, err)
	}
	must.NoError(t, s.EnsureNamespace(ctx))
	_, err = s.Deploy(ctx, s.Manifests(1, "one")...)
	must.NoError(t, err)
	awaitPods(1)
	restore := backup.TakeWithCache(t, env.MySQL.DSN)

	must.NoError(t, env.Stop(ctx, databaseProcess, 0, true))
	must.NoError(t, s.ScaleDirectly(ctx, 3))
	must.NoError(t, env.Start(ctx, databaseProcess, 0))
	awaitPods(3)

	restore()
	must.NoError(t, s.ScaleDirectly(ctx, 4)) // Only the repair brings back the second and third pod.
	awaitPods(4)
}
