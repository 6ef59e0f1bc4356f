// Package cachefields tests kubernetes.cacheFields with a real control plane, agents, bridge and database.
package cachefields

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/planted"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/golden"
)

const marker = "violet-anchor"

type fixture struct {
	*testenv.Env

	db    *sql.DB
	admin adminv1connect.AdminServiceClient
	// isSynced is true once every planted resource has had a row. None may be missing after that.
	isSynced bool
}

func TestCacheFields_KeepsMarkerOutOfTables(t *testing.T) {
	f := newFixture(t, testenv.Options{
		Populate: plant,
		ConfigureBridge: func(config map[string]any) {
			config["cache"] = map[string]any{"policies": []any{map[string]any{"accounts": []string{"*"}, "all": true}}}
		},
	})
	ctx := must.Context(t, 6*time.Minute)
	f.awaitRows(ctx, t, "reduced")
	t.Run("an unread change and a restart write nothing", func(t *testing.T) { f.testNoWrites(ctx, t) })

	must.NoError(t, f.SetCacheFields(0, "full"))
	f.awaitRows(ctx, t, "full")

	t.Run("replicas with different settings do not overwrite each other", func(t *testing.T) {
		n, err := f.JoinAgent(ctx, 0, f.Clusters[0].Account, testenv.Permissions{})
		must.NoError(t, err)
		must.NoError(t, f.SetCacheFields(n, "reduced"))
		must.NoError(t, f.Restart(ctx, "agent", n, false))
		_, err = f.WaitForIdleCache(ctx)
		must.NoError(t, err)
		must.NoError(t, f.Stop(ctx, "agent", 0, false))
		f.awaitRows(ctx, t, "reduced")
	})
}

func newFixture(t *testing.T, options testenv.Options) *fixture {
	options.Clouddriver, options.WithoutKubectl = testenv.NoClouddriver, true
	f := &fixture{Env: testenv.UpForTest(t, options)}
	var err error
	f.db, err = testenv.OpenDatabase(f.MySQL.DSN)
	must.NoError(t, err)
	t.Cleanup(func() { _ = f.db.Close() })
	f.admin, err = f.Bridges[0].AdminClient()
	must.NoError(t, err)
	return f
}

func plant(ctx context.Context, kubeconfig string) error {
	cluster, err := golden.OpenCluster(kubeconfig)
	if err != nil {
		return err
	}
	var objects []*unstructured.Unstructured
	for _, r := range planted.Resources(marker) {
		object := &unstructured.Unstructured{}
		if err := object.UnmarshalJSON([]byte(r.JSON)); err != nil {
			return err
		}
		objects = append(objects, object)
	}
	return cluster.Create(ctx, objects)
}

// awaitRows waits until the account is in sync, and either all planted rows or no rows at all have the marker.
func (f *fixture) awaitRows(ctx context.Context, t *testing.T, fields string) {
	t.Helper()
	want := len(planted.Resources(marker))
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		const isPlanted, hasMarker = "id LIKE '%:default:" + planted.Name + "'", "body LIKE '%" + marker + "%'"
		if n := f.countRows(ctx, t, isPlanted); n != want && f.isSynced {
			t.Fatalf("only %d of %d rows remain during the switch to %s rows", n, want, fields)
		}
		if n := f.countRows(ctx, t, isPlanted+" AND "+hasMarker); fields == "full" && n != want {
			return fmt.Errorf("%d of %d rows have the marker", n, want)
		}
		if n := f.countRows(ctx, t, hasMarker); fields == "reduced" && n > 0 {
			return fmt.Errorf("%d rows have the marker", n)
		}
		response, err := f.admin.ListAccounts(ctx, connect.NewRequest(&adminv1.ListAccountsRequest{}))
		must.NoError(t, err)
		if a := response.Msg.GetAccounts()[0]; a.GetCacheFields() != fields || len(a.GetKindsPending()) > 0 ||
			!slices.Contains(a.GetKindsLive(), "configMap") {
			return fmt.Errorf("the account is %v", a)
		}
		return nil
	}))
	f.isSynced = true
}

// countRows counts the rows that meet a condition in all cache tables.
func (f *fixture) countRows(ctx context.Context, t *testing.T, condition string) (total int) {
	tables, err := f.db.QueryContext(ctx, `SELECT table_name FROM information_schema.columns
 WHERE table_schema = DATABASE() AND table_name LIKE 'cats_v1_%' AND column_name = 'body'`)
	must.NoError(t, err)
	defer func() { _ = tables.Close() }()
	counts := []string{"SELECT 0"}
	for tables.Next() {
		var table string
		must.NoError(t, tables.Scan(&table))
		counts = append(counts, "(SELECT COUNT(*) FROM `"+table+"` WHERE "+condition+")")
	}
	must.NoError(t, tables.Err())
	must.NoError(t, f.db.QueryRowContext(ctx, strings.Join(counts, " + ")).Scan(&total))
	return total
}

func (f *fixture) testNoWrites(ctx context.Context, t *testing.T) {
	kube, err := f.Kube(0)
	must.NoError(t, err)
	patch := func(name, content string) {
		_, err := kube.CoreV1().Services("default").Patch(ctx, name, types.MergePatchType, []byte(content),
			metav1.PatchOptions{})
		must.NoError(t, err)
	}
	before, err := f.WaitForIdleCache(ctx)
	must.NoError(t, err)
	patch(planted.Name, `{"metadata":{"annotations":{"note":"changed"}},"spec":{"ports":[{"port":81}]}}`)
	patch("kubernetes", `{"metadata":{"labels":{"last-change":"true"}}}`)
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		if f.countRows(ctx, t, "body LIKE '%last-change%'") == 0 {
			return errors.New("the label is not cached")
		}
		return nil
	}))
	must.NoError(t, f.Restart(ctx, "agent", 0, false))
	f.awaitRows(ctx, t, "reduced")
	after, err := f.WaitForIdleCache(ctx)
	must.NoError(t, err)
	want := int64(1)
	if testenv.DefaultDatabase() == testenv.MySQLDatabase {
		want = 2 // MySQL counts an upsert as an attempted insert and an update.
	}
	if n := after["cats_v1_service"] - before["cats_v1_service"]; n != want {
		t.Errorf("%d rows of Services were written, want only the one with the new label", n)
	}
}
