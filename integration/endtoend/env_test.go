// Package endtoend is the end-to-end test. A deploy through a real Clouddriver reaches a real API server through an
// agent and appears in the cached views, and failures along the way are reported clearly. The same test also runs
// through the plugin host, so that it works on a machine without a Clouddriver.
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
	s := &scenario.Application{Kube: kubeClient(t, env), Account: env.Clusters[0].Account, App: app,
		Namespace: "shop-" + app}
	if env.Clouddriver != nil {
		s.REST = env.REST()
	}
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
