package group

import (
	"fmt"
	"log/slog"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/bridge/internal/group/desired"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/delivery"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/bridge/internal/group/syncer"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// BenchmarkMonitor_Check checks 200 groups of 200 members and 25 resources in a real database. Ten members are behind.
func BenchmarkMonitor_Check(b *testing.B) {
	w, db, ctx := newFixture(200), storetest.Start(b).NewDatabase(b).Open(b), b.Context()
	g, deploy := w.groups(), delivery.Rollout{}
	state := &desired.State{Store: db, Directory: g.Directory, Log: slog.Default()}
	for _, name := range registry.AccountNames(w.accounts[10:]) {
		deploy.Members = append(deploy.Members, rollout.Member{Name: name, Phase: rollout.Healthy})
	}
	for i := range 200 {
		group, keys := fmt.Sprint("group-", i), make([]string, 25)
		w.specs = append(w.specs, groupspec.Spec{Name: group, Accounts: []string{"shop-*"}})
		for j := range keys {
			keys[j] = fmt.Sprint(webKey, j)
			must.NoError(b, storetest.PutGroupObject(ctx, db,
				store.GroupObject{Group: group, Object: keys[j], EncryptedManifest: make([]byte, 2000)}))
		}
		must.NoError(b, state.UpdateDeliveries(ctx, group, func(r *delivery.Record) {
			for _, key := range keys {
				r.RecordDeploy(deploy, key, false, delivery.Kept{})
			}
		}))
	}
	var monitor *syncer.Monitor
	for _, name := range []string{"restarted", "unchanged"} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				if monitor == nil || name == "restarted" {
					monitor = syncer.NewMonitor(state, g.Guard, g.pool, prometheus.NewRegistry())
				}
				statuses, err := monitor.Check(ctx, allVisible)
				if err != nil || len(statuses) != 200 || len(statuses["group-0"].Lags[0].Accounts) != 10 {
					b.Fatal(statuses["group-0"], err)
				}
			}
		})
	}
}
