package robustness

import (
	"context"
	"database/sql"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/internal/testing/backup"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/fakekube"
)

// restoreFixture has two bridges, and one agent that caches a fake cluster through the first. Periodic checks are too
// rare to repair anything.
type restoreFixture struct {
	*testenv.Env

	t       *testing.T
	db      *sql.DB
	cluster *fakekube.Cluster
	app     *fakekube.Application
}

func newRestoreFixture(t *testing.T, faults ...fakekube.Fault) *restoreFixture {
	t.Helper()
	f := &restoreFixture{t: t, cluster: fakekube.Start(t).Add("demo")}
	f.app = f.cluster.Populate(fakekube.Population{Applications: 1, Pods: 3})[0]
	for _, fault := range faults {
		f.cluster.Fault(fault)
	}
	kubeconfig, err := f.cluster.Kubeconfig()
	must.NoError(t, err)
	file := filepath.Join(t.TempDir(), "kubeconfig")
	must.NoError(t, os.WriteFile(file, kubeconfig, 0o600))
	f.Env = testenv.UpForTest(t, testenv.Options{
		Clouddriver: testenv.NoClouddriver, WithoutCluster: true, WithoutKubectl: true, Bridges: 2,
		ConfigureBridge: func(config map[string]any) { config["cache"] = map[string]any{"checkInterval": "1h"} },
		ConfigureAgent: func(config map[string]any) {
			k := config["kubernetes"].(map[string]any)
			k["accounts"], k["reconnectTimeoutMs"] = []any{map[string]any{"name": "demo", "kubeconfigFile": file}}, 1000
		},
	})
	f.db, err = testenv.OpenDatabase(f.MySQL.DSN)
	must.NoError(t, err)
	t.Cleanup(func() { _ = f.db.Close() })
	f.wait(f.checkPods)
	return f
}

func (f *restoreFixture) wait(condition func(context.Context) error) {
	f.t.Helper()
	must.NoError(f.t, testenv.Wait(must.Context(f.t, waitTimeout), condition))
}

// checkPods returns an error unless the cache has the current pods, and their links from the ReplicaSet.
func (f *restoreFixture) checkPods(ctx context.Context) error {
	for _, query := range []string{
		"SELECT COUNT(*), COUNT(CASE WHEN id LIKE '%%:%s' THEN 1 END) FROM cats_v1_pod",
		"SELECT COUNT(*), COUNT(CASE WHEN rel_id LIKE '%%:%s' THEN 1 END) FROM cats_v1_replicaSet_rel WHERE rel_type = 'pod'",
	} {
		for _, pod := range f.app.Pods {
			var all, matching int
			if err := f.db.QueryRowContext(ctx, fmt.Sprintf(query, pod)).Scan(&all, &matching); err != nil {
				return err
			}
			if all != len(f.app.Pods) || matching != 1 {
				return fmt.Errorf("%s returned %d and %d", fmt.Sprintf(query, pod), all, matching)
			}
		}
	}
	return nil
}

// takeOutdatedBackup takes a backup, and then replaces a pod.
func (f *restoreFixture) takeOutdatedBackup() (restore func()) {
	restore = backup.TakeWithCache(f.t, f.MySQL.DSN)
	f.replacePod()
	return restore
}

// replacePod returns once the change is cached, and a later mark is committed.
func (f *restoreFixture) replacePod() {
	f.app.RemovePod(0)
	f.app.AddPod()
	f.wait(f.checkPods)
	// The margin of two seconds lets both bridges advance their marks.
	query := fmt.Sprint("SELECT 1 FROM fairlead_continuity WHERE mark > ", time.Now().Add(2*time.Second).UnixMilli())
	f.wait(func(ctx context.Context) error { return f.db.QueryRowContext(ctx, query).Scan(new(int)) })
}

func (f *restoreFixture) checkHealth(ctx context.Context, bridge int, health, code string) error {
	admin, err := f.Bridges[bridge].AdminClient()
	must.NoError(f.t, err)
	response, err := admin.GetAccount(ctx, connect.NewRequest(&adminv1.GetAccountRequest{Name: "demo"}))
	if err != nil {
		return err
	}
	if a := response.Msg.GetAccount(); a.GetHealth() != health || a.GetProblemCode() != code {
		return fmt.Errorf("bridge %d: the account is %s (%s), want %s", bridge, a.GetHealth(), a.GetProblem(), health)
	}
	if code == "" {
		return nil
	}
	status, err := admin.GetStatus(ctx, connect.NewRequest(&adminv1.GetStatusRequest{}))
	hasCode := func(f *adminv1.Finding) bool { return f.GetReasonCode() == code }
	if err == nil && !slices.ContainsFunc(status.Msg.GetFindings(), hasCode) {
		return fmt.Errorf("bridge %d has the problems %q, want %s", bridge, status.Msg.GetProblems(), code)
	}
	return err
}

func (f *restoreFixture) awaitHealth(health, code string) {
	f.t.Helper()
	for bridge := range f.Bridges {
		f.wait(func(ctx context.Context) error { return f.checkHealth(ctx, bridge, health, code) })
	}
}

// expectRepair requires correct rows as soon as any bridge reports a healthy account.
func (f *restoreFixture) expectRepair() {
	f.t.Helper()
	f.wait(func(ctx context.Context) error {
		if f.checkHealth(ctx, 0, "healthy", "") == nil {
			return nil
		}
		return f.checkHealth(ctx, 1, "healthy", "")
	})
	if err := f.checkPods(f.t.Context()); err != nil {
		f.t.Fatalf("the account is healthy before its repair: %v", err)
	}
	f.awaitHealth("healthy", "")
}

func TestRestore_RepairsCacheBeforeAccountIsHealthy(t *testing.T) {
	for name, run := range map[string]func(*restoreFixture, func()){
		"running bridges": func(f *restoreFixture, restore func()) {
			restore()
			f.expectRepair()
			f.takeOutdatedBackup()() // This backup says that the account was repaired.
		},
		"stopped bridges": func(f *restoreFixture, restore func()) {
			for _, bridge := range []int{1, 0} {
				must.NoError(f.t, f.Stop(f.t.Context(), "bridge", bridge, false))
			}
			restore()
			must.NoError(f.t, f.Start(f.t.Context(), "bridge", 0))
			f.wait(func(ctx context.Context) error {
				return f.db.QueryRowContext(ctx, "SELECT 1 FROM fairlead_continuity WHERE restored > 0").Scan(new(int))
			})
			must.NoError(f.t, f.Start(f.t.Context(), "bridge", 1))
		},
		"only the other bridge detects it, and the agent is disconnected": func(f *restoreFixture, restore func()) {
			must.NoError(f.t, f.Stop(f.t.Context(), "agent", 0, false))
			must.NoError(f.t, f.Stop(f.t.Context(), "bridge", 0, false))
			restore()
			must.NoError(f.t, f.Start(f.t.Context(), "bridge", 0))
			f.awaitHealth("disconnected", "")
			f.cluster.Fault(fakekube.Fault{Resource: "pods", Delay: 6 * time.Second, Times: 1})
			must.NoError(f.t, f.Start(f.t.Context(), "agent", 0))
			f.awaitHealth("degraded", "CacheRepairPending")
		},
		"missing tables": func(f *restoreFixture, restore func()) {
			must.NoError(f.t, f.Pause("agent", 0))
			restore()
			_, err := f.db.ExecContext(f.t.Context(),
				"DROP TABLE cats_v1_pod, cats_v1_pod_rel, cats_v1_replicaSet_rel, cats_v1_applications")
			must.NoError(f.t, err)
			must.NoError(f.t, f.Resume("agent", 0))
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newRestoreFixture(t)
			run(f, f.takeOutdatedBackup())
			f.expectRepair()
		})
	}
}

func TestRestore_CompletesRepairWithForbiddenKind(t *testing.T) {
	f := newRestoreFixture(t, fakekube.Fault{Resource: "daemonsets", Status: http.StatusForbidden})
	f.takeOutdatedBackup()()
	f.expectRepair()
}
