package cache_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// testShortenedAgentNames uses two accounts whose caching agent names differ only in the hash that Clouddriver appends.
func testShortenedAgentNames(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	b := newFixture(t, d, cache.Options{})
	prefix := "eks:zürich_" + strings.Repeat("n", 100)
	account, similar := prefix+"-a", prefix+"-ab"
	app, cluster := newKey("applications", "", "web"), newKey("clusters", "web", "replicaSet r")
	replicaSet := newKey("replicaSet", "web", "r")
	for _, name := range []string{account, similar} {
		b.mustWrite(name, b.attach(name), putRowChange(name, app, ""), putRowChange(name, cluster, ""),
			putRowChange(name, replicaSet, "1"), putLinkChange(app, replicaSet), putLinkChange(replicaSet, app))
		// Add the rows that Clouddriver wrote when it polled the account with the first of two cache threads.
		polled := cats.PollingAgentNames(name, 2)[2]
		if d.IsPostgres {
			polled = name + "/KubernetesCoreCachingAgent[1/2]"
		}
		for table, key := range map[string]*linkv1.Key{"applications": app, "clusters": cluster} {
			b.Exec(t, "INSERT INTO cats_v1_"+table+" (id, agent, body_hash, body, last_updated) VALUES (?, ?, '', '{}', 1)",
				rowID(name, key), polled)
		}
	}
	if groups, err := b.writer.StoredGroups(t.Context(), account); err != nil || len(groups) != 5 {
		t.Errorf("stored groups: %v, %v; want 5", groups, err)
	}
	if groups, err := b.writer.StoredGroups(t.Context(), prefix); err != nil || len(groups) != 0 {
		t.Errorf("stored groups of an account without rows: %v, %v", groups, err)
	}
	cached, err := d.Open(t).CachedAccounts(t.Context(), "cats_v1_applications", "cats_v1_clusters")
	if err != nil || !slices.Equal(cached, []string{account, similar}) {
		t.Errorf("cached accounts: %q, %v", cached, err)
	}

	orphaned, err := b.writer.FindOrphanedRows(t.Context(), []string{account})
	if err != nil || len(orphaned) != 1 || len(orphaned[account]) != 2 {
		t.Fatalf("orphaned rows: %v, %v; want the applications and clusters of one account", orphaned, err)
	}
	fence := store.Fence{Account: account, HolderInstance: "instance", Epoch: 1}
	for group, want := range map[*linkv1.Group]int{orphaned[account][0]: 1, orphaned[account][1]: 1,
		{Type: "applications", RelType: "replicaSet"}: 0} {
		if n, err := b.writer.DeleteOrphanedRows(t.Context(), fence, group); err != nil || n != want {
			t.Errorf("%v: deleted %d orphaned rows, %v; want %d", group, n, err, want)
		}
	}
	// Each account has three rows and two links. The second still has its two polled rows.
	for i, name := range []string{account, similar} {
		if n, err := b.writer.RemoveAccount(t.Context(), name); err != nil || n != 5+2*i {
			t.Errorf("%s: removed %d rows and links, %v; want %d", name, n, err, 5+2*i)
		}
	}
}

// testLinksToLongKinds uses a short account name, which Clouddriver cuts off after a long kind.
func testLinksToLongKinds(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	b := newFixture(t, d, cache.Options{})
	const account = "gke_warehouse-shared-dev_us-east1_warehouse-blue"
	custom := newKey("AWSManagedMachinePool.infrastructure.cluster.x-k8s.io", "web", "pool")
	b.mustWrite(account, b.attach(account), putLinkChange(podKey("p"), custom))
	if n, err := b.writer.RemoveAccount(t.Context(), account); err != nil || n != 1 {
		t.Errorf("removed %d links, %v; want 1", n, err)
	}
}
