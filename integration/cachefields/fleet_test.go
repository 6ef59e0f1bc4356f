package cachefields

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/cats"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/fakekube"
)

// A switch restarts all accounts of an agent at once, so their resyncs compete. The clusters are fakes.
func TestCacheFields_SwitchesManyAccounts(t *testing.T) {
	const accountCount = 50
	servers, population := fakekube.Start(t), fakekube.Population{Applications: 10, Pods: 4}
	var accounts []any
	for n := range accountCount {
		cluster := servers.Add(fmt.Sprint("fake-", n))
		cluster.Populate(population)
		kubeconfig, err := cluster.Kubeconfig()
		must.NoError(t, err)
		file := filepath.Join(t.TempDir(), "kubeconfig")
		must.NoError(t, os.WriteFile(file, kubeconfig, 0o600))
		accounts = append(accounts, map[string]any{"name": cluster.Name, "kubeconfigFile": file})
	}
	f := newFixture(t, testenv.Options{WithoutCluster: true,
		ConfigureAgent: func(config map[string]any) { config["kubernetes"].(map[string]any)["accounts"] = accounts }})
	for _, fields := range []string{"reduced", "full", "reduced"} {
		must.NoError(t, f.SetCacheFields(0, fields))
		must.NoError(t, testenv.Wait(must.Context(t, 3*time.Minute), func(ctx context.Context) error {
			response, err := f.admin.ListAccounts(ctx, connect.NewRequest(&adminv1.ListAccountsRequest{}))
			if err != nil {
				return err
			}
			if n := len(response.Msg.GetAccounts()); n != accountCount {
				return fmt.Errorf("the bridge has %d accounts", n)
			}
			for _, a := range response.Msg.GetAccounts() {
				if a.GetCacheFields() != fields || a.GetHealth() != "healthy" || len(a.GetKindsPending()) > 0 ||
					slices.ContainsFunc(cats.DefaultTypes(), func(kind cats.Type) bool {
						return !slices.Contains(a.GetKindsLive(), string(kind))
					}) {
					return fmt.Errorf("an account is %v", a)
				}
			}
			return nil
		}))
		want := map[string]int{"full": accountCount * population.Objects()}[fields]
		if got := f.countRows(t.Context(), t, "body LIKE '%resourceVersion%'"); got != want {
			t.Errorf("%d rows are full after the switch to %s rows, want %d", got, fields, want)
		}
	}
}
