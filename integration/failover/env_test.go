// Package failover kills, pauses, disconnects and rolls back each component of an install while resources change and
// operations run. It then compares the cluster, Clouddriver's tables and views, and the outcomes that callers received.
//
// The API server, MariaDB, Clouddriver, three bridges and two agent replicas are real. Traffic between agents and
// bridges, and between bridges and the database, goes through faultnet.
package failover

import (
	"context"
	"database/sql"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/faultnet"
)

const (
	namespace = "failover"
	// The "watched" Services change constantly, and the "steady" Services never change.
	numWatched, numSteady = 20, 20
	// waitTimeout limits every wait for a condition.
	waitTimeout = 90 * time.Second
)

// accounts are all in one cluster, and both agents serve them.
var accounts = []string{"demo", "demo-b", "demo-c", "demo-d"}

// install is an environment for fault injection.
type install struct {
	*testenv.Env

	kube kubernetes.Interface
	db   *sql.DB
	// dbProxy sits between the bridges and the database.
	dbProxy *faultnet.Proxy
}

func newInstall(t *testing.T) *install {
	t.Helper()
	dbProxy := faultnet.Start(t)
	env := testenv.UpForTest(t, testenv.Options{
		Cluster: testenv.EmbeddedCluster, Bridges: 3, AgentsPerCluster: 2, Network: true,
		ConfigureBridge: func(config map[string]any) {
			// Only the periodic check detects rows that were rolled back without their fence. By default it runs every
			// five minutes.
			config["cache"] = map[string]any{"checkInterval": "10s"}
			database := config["database"].(map[string]any)
			address := regexp.MustCompile(`127\.0\.0\.1:\d+`)
			dbProxy.SetTargets(address.FindString(database["dsn"].(string)))
			database["dsn"] = address.ReplaceAllString(database["dsn"].(string), dbProxy.Address())
		},
		ConfigureAgent: func(config map[string]any) {
			k := config["kubernetes"].(map[string]any)
			k["cacheFields"] = "full" // Rows are compared by resourceVersion.
			file := k["accounts"].([]any)[0].(map[string]any)["kubeconfigFile"]
			list := []any{}
			for _, name := range accounts {
				list = append(list, map[string]any{"name": name, "kubeconfigFile": file,
					"namespaces": []any{namespace}})
			}
			k["accounts"] = list
			k["reconnectTimeoutMs"] = 1000
		},
		Populate: populate,
	})
	i := &install{Env: env, dbProxy: dbProxy}
	var err error
	i.kube, err = env.Kube(0)
	must.NoError(t, err)
	i.db, err = testenv.OpenDatabase(env.MySQL.DSN)
	must.NoError(t, err)
	t.Cleanup(func() { _ = i.db.Close() })
	return i
}

func populate(ctx context.Context, kubeconfig string) error {
	config, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	if err != nil {
		return err
	}
	kube, err := kubernetes.NewForConfig(config)
	if err != nil {
		return err
	}
	if _, err := kube.CoreV1().Namespaces().Create(ctx,
		&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: namespace}}, metav1.CreateOptions{}); err != nil {
		return err
	}
	for kind, n := range map[string]int{"watched": numWatched, "steady": numSteady} {
		for i := range n {
			if _, err := kube.CoreV1().Services(namespace).Create(ctx, newService(fmt.Sprintf("%s-s%02d", kind, i)),
				metav1.CreateOptions{}); err != nil {
				return err
			}
		}
	}
	return nil
}

func newService(name string) *corev1.Service {
	return &corev1.Service{ObjectMeta: metav1.ObjectMeta{Name: name},
		Spec: corev1.ServiceSpec{ClusterIP: corev1.ClusterIPNone, Ports: []corev1.ServicePort{{Port: 80}}}}
}

// bridgeOf returns the index of the bridge that has the session of an account's holder, or -1 if there is none.
func (i *install) bridgeOf(ctx context.Context, account string) int {
	var instance string
	_ = i.db.QueryRowContext(ctx, "SELECT holder FROM fairlead_fence WHERE account = ?", account).Scan(&instance)
	var name string
	if err := i.db.QueryRowContext(ctx, "SELECT bridge FROM fairlead_session WHERE account = ? AND instance = ?",
		account, instance).Scan(&name); err != nil {
		return -1
	}
	for n, b := range i.Bridges {
		if filepath.Base(filepath.Dir(b.AdminTokenFile)) == name {
			return n
		}
	}
	return -1
}

// fences returns the epoch and holder of each account.
func (i *install) fences(ctx context.Context) (map[string]string, error) {
	rows, err := i.db.QueryContext(ctx, "SELECT account, epoch, holder FROM fairlead_fence")
	if err != nil {
		return nil, err
	}
	defer func() { _ = rows.Close() }()
	all := map[string]string{}
	for rows.Next() {
		var account, holder string
		var epoch uint64
		if err := rows.Scan(&account, &epoch, &holder); err != nil {
			return nil, err
		}
		all[account] = fmt.Sprint(epoch, " ", holder)
	}
	return all, rows.Err()
}

// awaitBalanced waits until each agent holds two accounts.
func (i *install) awaitBalanced(ctx context.Context) error {
	return testenv.Wait(ctx, func(ctx context.Context) error {
		rows, err := i.db.QueryContext(ctx,
			"SELECT f.holder, COUNT(*) FROM fairlead_fence f JOIN fairlead_session s ON s.account = f.account AND s.instance = f.holder GROUP BY f.holder")
		if err != nil {
			return err
		}
		defer func() { _ = rows.Close() }()
		var held []int
		for rows.Next() {
			var holder string
			var n int
			if err := rows.Scan(&holder, &n); err != nil {
				return err
			}
			held = append(held, n)
		}
		if !slices.Equal(held, []int{2, 2}) {
			return fmt.Errorf("accounts are shared %v", held)
		}
		return rows.Err()
	})
}

// setReadOnly makes the database server reject writes, or accept them again.
func (i *install) setReadOnly(ctx context.Context, readOnly bool) error {
	if !testenv.IsPostgresDSN(i.MySQL.DSN) {
		return i.exec(ctx, fmt.Sprint("SET GLOBAL read_only = ", readOnly))
	}
	if err := i.exec(ctx, fmt.Sprint("ALTER SYSTEM SET default_transaction_read_only = ", readOnly)); err != nil {
		return err
	}
	return i.exec(ctx, "SELECT pg_reload_conf()")
}
