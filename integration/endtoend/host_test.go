package endtoend

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	"github.com/fairlead/fairlead/testenv"
)

// TestEndToEnd_ThroughPluginHost runs the end-to-end test on every machine, with or without a Clouddriver. The plugin
// jar, the bridge, the agent, the database and the control plane are real.
func TestEndToEnd_ThroughPluginHost(t *testing.T) {
	env := testenv.UpForTest(t, testenv.Options{
		Clouddriver: testenv.PluginHost, WithoutKubectl: true,
		ConfigureAgent: cacheFullManifests,
		// Two fault tests wait for these timeouts to expire. No test needs to finish before they do.
		ConfigureBridge: func(config map[string]any) { config["operations"] = map[string]any{"absentWait": "1s"} },
		Configure: func(config map[string]any) {
			for _, key := range []string{"spinnaker", "extensibility", "plugins", "Fairlead.Bridge", "config"} {
				config = config[key].(map[string]any)
			}
			config["startTimeoutSeconds"] = 1
		},
	})
	c := hostClient{db: openDB(t, env)}
	s := newApplication(t, env, "storefront")
	awaitAttached(must.Context(t, 5*time.Minute), t, env, allKinds)
	testHostDeploys(t, env, c, s)
	t.Run("one connection for each agent", func(t *testing.T) { testSingleConnection(t, env) })
	t.Run("faults", func(t *testing.T) { testFaults(t, env, c, s) })
	t.Run("secrets", func(t *testing.T) { testNoSecretLeaks(t, env) })
}

// TestDeploy_ThroughPluginHostToEmbeddedCluster runs the same deploys without a real control plane, for "make test".
func TestDeploy_ThroughPluginHostToEmbeddedCluster(t *testing.T) {
	env := testenv.UpForTest(t, testenv.Options{
		Clouddriver: testenv.PluginHost, Cluster: testenv.EmbeddedCluster, WithoutKubectl: true,
		ConfigureAgent: cacheFullManifests,
	})
	awaitAttached(must.Context(t, 5*time.Minute), t, env, allKinds)
	testHostDeploys(t, env, hostClient{db: openDB(t, env)}, newApplication(t, env, "storefront"))
}

// cacheFullManifests keeps the resourceVersion, by which awaitRollout compares rows.
func cacheFullManifests(config map[string]any) {
	config["kubernetes"].(map[string]any)["cacheFields"] = "full"
}

// testHostDeploys deploys, changes and deletes applications, and checks the cluster and the cache after each step.
func testHostDeploys(t *testing.T, env *testenv.Env, c hostClient, s *scenario.Application) {
	ctx := must.Context(t, 5*time.Minute)
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		names, err := s.REST.Accounts(ctx)
		if err == nil && !slices.Contains(names, s.Account) {
			err = fmt.Errorf("the host has accounts %v, want %q", names, s.Account)
		}
		return err
	}))

	must.NoError(t, c.deploy(ctx, s, s.Manifests(3, "one")...))
	awaitRollout(ctx, t, c, s, 3)
	expectLiveResources(ctx, t, s, s.App+"-settings")

	must.NoError(t, s.ScaleDirectly(ctx, 5))
	awaitRollout(ctx, t, c, s, 5)

	t.Run("second deploy updates the objects", func(t *testing.T) {
		ctx := must.Context(t, 2*time.Minute)
		must.NoError(t, c.deploy(ctx, s, s.Manifests(3, "two")...))
		settings, err := s.Kube.CoreV1().ConfigMaps(s.Namespace).Get(ctx, s.App+"-settings", metav1.GetOptions{})
		must.NoError(t, err)
		if got := settings.Data["setting"]; got != "two" {
			t.Errorf("the ConfigMap has setting %q, want %q", got, "two")
		}
		awaitRollout(ctx, t, c, s, 3)
	})
	t.Run("delete", func(t *testing.T) {
		ctx := must.Context(t, 2*time.Minute)
		s := newApplication(t, env, "shortlived")
		must.NoError(t, c.deploy(ctx, s, s.Manifests(1, "one")...))
		awaitRollout(ctx, t, c, s, 1)
		for _, object := range []string{"deployment/" + s.App + "-web", "service/" + s.App + "-front"} {
			_, err := s.RunInHost(ctx, "", "--namespace="+s.Namespace, "delete", object, "--ignore-not-found=true")
			must.NoError(t, err)
		}
		awaitRowsDeleted(ctx, t, env, s)
	})
}

// awaitRollout waits until the Deployment has exactly that many available replicas, and Clouddriver's tables have its
// current version and all rows and links of the application.
func awaitRollout(ctx context.Context, t *testing.T, c hostClient, s *scenario.Application, replicas int) {
	t.Helper()
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		live, err := s.Kube.AppsV1().Deployments(s.Namespace).Get(ctx, s.App+"-web", metav1.GetOptions{})
		if err != nil {
			return err
		}
		if int(live.Status.Replicas) != replicas || int(live.Status.AvailableReplicas) != replicas {
			return fmt.Errorf("the Deployment has status %+v, want %d available replicas", live.Status, replicas)
		}
		cached, err := c.cachedMetadata(ctx, s, "deployment", live.Name)
		if err != nil {
			return err
		}
		if cached.ResourceVersion != live.ResourceVersion {
			return fmt.Errorf("the cached Deployment has version %q, want %q", cached.ResourceVersion,
				live.ResourceVersion)
		}
		return checkRows(ctx, c.db, s, replicas)
	}))
}
