package session

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/agent/internal/cluster"
	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/internal/cachefields"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/planted"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/testenv/fakekube"
)

// Full rows are the control: they show that the test would find the marker and the needless messages.
func TestInventoryStream_OmitsUnreadFields(t *testing.T) {
	const marker = "violet-anchor"
	for _, mode := range []cachefields.Mode{cachefields.Full, cachefields.Reduced} {
		t.Run(string(mode), func(t *testing.T) {
			server, kinds := fakekube.Start(t).Add("a"), len(planted.Resources(marker))
			put := func(name, marker string) {
				for _, r := range planted.Resources(marker) {
					must.NoError(t, server.Put(r.Plural, "default", name, []byte(r.JSON)))
				}
			}
			put(planted.Name, marker)
			stream, rows, hasMarker := streamCluster(t, server, mode), map[string]int{}, false
			awaitRows := func(name string) {
				ackUntil(t, stream, "the rows of "+name, func(f *linkv1.InventoryUp) bool {
					encoded, err := proto.Marshal(f)
					must.NoError(t, err)
					hasMarker = hasMarker || bytes.Contains(encoded, []byte(marker))
					for _, c := range f.GetBatch().GetChanges() {
						if key := c.GetPutRow().GetKey(); cats.Type(key.GetType()).Native() {
							rows[key.GetName()]++
						}
					}
					return rows[name] >= kinds
				})
			}
			awaitRows(planted.Name)
			put(planted.Name, marker+"-changed")
			put("last", marker) // Each watch delivers this resource after the change.
			awaitRows("last")
			if isFull := mode == cachefields.Full; hasMarker != isFull || (rows[planted.Name] > kinds) != isFull {
				t.Errorf("the stream has the marker: %t; it has %d rows for %d resources", hasMarker,
					rows[planted.Name], kinds)
			}
		})
	}
}

// streamCluster returns the inventory stream of an agent whose bridge requests all kinds, and has no rows yet.
func streamCluster(t *testing.T, server *fakekube.Cluster, mode cachefields.Mode) *inventoryStream {
	kubeconfig, err := server.Kubeconfig()
	must.NoError(t, err)
	account := config.Account{Name: "a", KubeconfigFile: filepath.Join(t.TempDir(), "kubeconfig")}
	must.NoError(t, os.WriteFile(account.KubeconfigFile, kubeconfig, 0o600))
	c, err := cluster.New(account, cluster.Options{CacheFields: mode})
	must.NoError(t, err)
	t.Cleanup(c.Close)
	b := newFakeBridge(t)
	must.NoError(t, startAgent(t, b.address, nil).SetAccounts([]Account{{Declaration: account.Link(), Cluster: c,
		Inventory: cats.NewInventory("a", cats.Options{})}}, nil))
	p := b.nextSession()
	p.sendWelcome(1 << 20)
	p.send(&linkv1.SessionDown{Frame: &linkv1.SessionDown_Verdict{Verdict: &linkv1.AccountVerdict{Account: "a",
		Accepted: true, Cache: &linkv1.CachePolicy{All: true}}}},
		&linkv1.SessionDown{Frame: &linkv1.SessionDown_Attached{Attached: &linkv1.Attached{Account: "a", Epoch: 1}}},
		&linkv1.SessionDown{Frame: &linkv1.SessionDown_Survey{Survey: &linkv1.Survey{Account: "a", Epoch: 1}}})
	return must.Receive(t, waitTimeout, "the inventory stream", p.inventory)
}
