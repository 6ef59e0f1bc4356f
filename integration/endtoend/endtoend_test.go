package endtoend

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/integration/internal/matrix"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	"github.com/fairlead/fairlead/testenv"
)

// These are the applications of testDeploys.
const (
	storefrontApp = "storefront"
	deletedApp    = "shortlived"
)

func TestEndToEnd_ThroughClouddriver(t *testing.T) {
	versions := matrix.Select(t, testenv.AvailableVersions(t))
	newest := versions[len(versions)-1]
	if matrix.Full() {
		versions = testenv.Versions() // A missing release is reported as a skip.
	}
	for _, version := range versions {
		t.Run(version, func(t *testing.T) {
			env := testenv.UpForTest(t, testenv.Options{Clouddriver: version})
			s := newApplication(t, env, storefrontApp)
			testDeploys(t, env, s)
			testSelfCheck(t, env)
			if testenv.DefaultDatabase() == testenv.PostgresDatabase {
				t.Run("a task keeps its result if its rows are out of order", func(t *testing.T) { testTaskOrder(t, env, s) })
			}
			if version == newest {
				t.Run("faults", func(t *testing.T) { testFaults(t, env, s) })
				t.Run("secrets", func(t *testing.T) { testNoSecretLeaks(t, env) })
			}
		})
	}
	if matrix.Full() { // This test needs a second environment.
		t.Run("bridge on another database", func(t *testing.T) { testOtherDatabase(t, newest) })
	}
}

// testDeploys deploys, changes and deletes applications, and checks the cluster and the cache after each step.
func testDeploys(t *testing.T, env *testenv.Env, s *scenario.Application) {
	ctx := must.Context(t, 3*time.Minute)
	_, err := s.Deploy(ctx, s.Manifests(3, "one")...)
	must.NoError(t, err)
	_, _, err = s.AwaitViews(ctx, scenario.Running(3))
	must.NoError(t, err)
	expectLiveResources(ctx, t, s, s.App+"-settings-v000")
	must.NoError(t, checkRows(ctx, openDB(t, env), s, 3))

	must.NoError(t, s.ScaleDirectly(ctx, 5))
	_, _, err = s.AwaitViews(ctx, scenario.Running(5))
	must.NoError(t, err)

	t.Run("second deploy makes a new version of the ConfigMap", func(t *testing.T) { testSecondDeploy(t, env, s) })
	t.Run("delete", func(t *testing.T) { testDelete(t, env, newApplication(t, env, deletedApp)) })
}

// testSelfCheck waits until the plugin reports that its hooks work, and that Clouddriver reads the bridge's rows.
func testSelfCheck(t *testing.T, env *testenv.Env) {
	for _, check := range []string{"plugin-self-check", "database-shared"} {
		_, err := scenario.AwaitFinding(must.Context(t, 3*time.Minute), env, check, "ok")
		must.NoError(t, err)
	}
}

// expectLiveResources checks the application's resources in the cluster, and that the Deployment mounts configMap.
func expectLiveResources(ctx context.Context, t *testing.T, s *scenario.Application, configMap string) {
	t.Helper()
	d, err := s.Kube.AppsV1().Deployments(s.Namespace).Get(ctx, s.App+"-web", metav1.GetOptions{})
	must.NoError(t, err)
	if app := d.Annotations["moniker.spinnaker.io/application"]; app != s.App {
		t.Errorf("the deployment's application is %q, want %q", app, s.App)
	}
	if d.Annotations["kubectl.kubernetes.io/last-applied-configuration"] == "" {
		t.Error("the deployment has no last-applied-configuration, which kubectl apply would have left")
	}
	if name := d.Spec.Template.Spec.Volumes[0].ConfigMap.Name; name != configMap {
		t.Errorf("the deployment mounts ConfigMap %q, want %q", name, configMap)
	}
	_, err = s.Kube.CoreV1().Services(s.Namespace).Get(ctx, s.App+"-front", metav1.GetOptions{})
	must.NoError(t, err)
}

// checkRows verifies Clouddriver's tables for a Deployment with that many pods: rows under the agent name that stock
// Clouddriver would use, and links in the _rel tables.
func checkRows(ctx context.Context, db *sql.DB, s *scenario.Application, pods int) error {
	var errs []error
	count := func(want int, kind, tableSuffix, column, value string) {
		query := fmt.Sprintf("SELECT COUNT(*) FROM cats_v1_%s%s WHERE id LIKE ? AND %s = ?", kind, tableSuffix, column)
		ids := fmt.Sprintf("kubernetes.v2:infrastructure:%s:%s:%s:%%", kind, s.Account, s.Namespace)
		var n int
		if err := db.QueryRowContext(ctx, query, ids, value).Scan(&n); err != nil {
			errs = append(errs, err)
		} else if n != want {
			errs = append(errs,
				fmt.Errorf("cats_v1_%s%s has %d rows with %s %q, want %d", kind, tableSuffix, n, column, value, want))
		}
	}
	for kind, want := range map[string]int{"deployment": 1, "replicaSet": 1, "pod": pods, "service": 1} {
		count(want, kind, "", "agent", s.Account+"/KubernetesCoreCachingAgent[1/1]")
	}
	count(pods, "replicaSet", "_rel", "rel_type", "pod")
	count(1, "replicaSet", "_rel", "rel_type", "service")
	return errors.Join(errs...)
}

func testSecondDeploy(t *testing.T, env *testenv.Env, s *scenario.Application) {
	ctx := must.Context(t, 2*time.Minute)
	_, err := s.Deploy(ctx, s.Manifests(3, "two")...)
	must.NoError(t, err)
	for name, want := range map[string]string{"-settings-v000": "one", "-settings-v001": "two"} {
		c, err := s.Kube.CoreV1().ConfigMaps(s.Namespace).Get(ctx, s.App+name, metav1.GetOptions{})
		must.NoError(t, err)
		if c.Data["setting"] != want {
			t.Errorf("%s holds %q, want %q", c.Name, c.Data["setting"], want)
		}
	}
	d, err := s.Kube.AppsV1().Deployments(s.Namespace).Get(ctx, s.App+"-web", metav1.GetOptions{})
	must.NoError(t, err)
	if name := d.Spec.Template.Spec.Volumes[0].ConfigMap.Name; name != s.App+"-settings-v001" {
		t.Errorf("the deployment mounts %q, want the new version", name)
	}
	_, _, err = s.AwaitViews(ctx, func(v scenario.Views) error {
		if len(v.ServerGroups) != 2 || v.Up != 3 {
			return fmt.Errorf("views show %+v, want both server groups and 3 instances up", v)
		}
		return nil
	})
	must.NoError(t, err)
	// The views can match while old pods are still being replaced.
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		d, err := s.Kube.AppsV1().Deployments(s.Namespace).Get(ctx, s.App+"-web", metav1.GetOptions{})
		if err == nil && (d.Status.Replicas != 3 || d.Status.UpdatedReplicas != 3 || d.Status.AvailableReplicas != 3) {
			err = fmt.Errorf("the rollout goes on: %+v", d.Status)
		}
		return err
	}))
}

func testDelete(t *testing.T, env *testenv.Env, s *scenario.Application) {
	ctx := must.Context(t, 2*time.Minute)
	_, err := s.Deploy(ctx, s.Manifests(1, "one")...)
	must.NoError(t, err)
	_, _, err = s.AwaitViews(ctx, scenario.Running(1))
	must.NoError(t, err)
	_, err = s.Delete(ctx)
	must.NoError(t, err)
	_, _, err = s.AwaitViews(ctx, scenario.Deleted)
	must.NoError(t, err)
	awaitRowsDeleted(ctx, t, env, s)
}

// awaitRowsDeleted waits until Clouddriver's tables have no row or link of the application in its account.
func awaitRowsDeleted(ctx context.Context, t *testing.T, env *testenv.Env, s *scenario.Application) {
	t.Helper()
	db := openDB(t, env)
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		for _, table := range []string{"deployment", "replicaSet", "pod", "service", "applications", "clusters",
			"replicaSet_rel", "deployment_rel", "service_rel", "applications_rel", "clusters_rel"} {
			writer, writers := "agent", s.Account+"/%"
			if strings.HasSuffix(table, "_rel") {
				writer, writers = "rel_agent", "%:"+writers
			}
			query := "SELECT COUNT(*) FROM cats_v1_" + table + " WHERE id LIKE ? AND " + writer + " LIKE ?"
			var n int
			if err := db.QueryRowContext(ctx, query, "%"+s.App+"%", writers).Scan(&n); err != nil {
				return err
			}
			if n > 0 {
				return fmt.Errorf("cats_v1_%s still has %d rows of the deleted application", table, n)
			}
		}
		return nil
	}))
}
