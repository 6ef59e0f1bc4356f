// Package endtoend checks the main job on a real Spinnaker. A deploy reaches a real API server through an agent and
// appears in the cached views, and failures along the way are reported clearly.
//
// TestSpinnaker_ starts five services with authorization, and is the gate's test. TestEndToEnd_ starts only
// Clouddriver, so that it can cover each release and database.
package endtoend

import (
	"database/sql"
	"testing"

	"k8s.io/client-go/kubernetes"

	"github.com/fairlead/fairlead/internal/testing/scenario"
	"github.com/fairlead/fairlead/testenv"
)

// newApplication returns an application in the account of the environment's first cluster, and creates its namespace.
func newApplication(t *testing.T, env *testenv.Env, app string) *scenario.Application {
	t.Helper()
	s := &scenario.Application{REST: env.RESTAs(testenv.DeveloperUser), Kube: kubeClient(t, env),
		Account: env.Clusters[0].Account, App: app, Namespace: "shop-" + app}
	if err := s.EnsureNamespace(t.Context()); err != nil {
		t.Fatal(err)
	}
	return s
}

func kubeClient(t *testing.T, env *testenv.Env) kubernetes.Interface {
	t.Helper()
	k, err := env.Kube(0)
	if err != nil {
		t.Fatal(err)
	}
	return k
}

func openDB(t *testing.T, env *testenv.Env) *sql.DB {
	t.Helper()
	db, err := testenv.OpenDatabase(env.MySQL.DSN)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	return db
}
