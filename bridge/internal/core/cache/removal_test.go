package cache_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/invariant"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/seed"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func testSweepLeftovers(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	b := newFixture(t, d, cache.Options{})
	epoch := b.attach("a")
	replicaSet := newKey("replicaSet", "web", "r")
	b.mustWrite("a", epoch, putRowChange("a", podKey("p"), "1"), putRowChange("a", replicaSet, "1"),
		putLinkChange(replicaSet, podKey("p")))
	for _, agent := range []string{"a/KubernetesCoreCachingAgent[1/3]", "a/KubernetesCoreCachingAgent[2/3]",
		"ab/KubernetesCoreCachingAgent[1/3]", "A/KubernetesCoreCachingAgent[1/3]"} {
		account, _, _ := strings.Cut(agent, "/")
		b.Exec(t, `INSERT INTO cats_v1_pod (id, agent, body_hash, body, last_updated) VALUES (?, ?, '', '{}', 1)`,
			"kubernetes.v2:infrastructure:pod:"+account+":web:"+map[bool]string{true: "q", false: "p"}[account == "A"],
			agent)
		b.Exec(t, `INSERT INTO cats_v1_replicaSet_rel (uuid, id, rel_id, rel_agent, rel_type, last_updated) VALUES (LEFT(UPPER(SHA2(?, 256)), 26), 'x', 'y', CONCAT('pod:', ?), 'pod', 1)`, agent, agent)
	}
	b.Exec(t, `CREATE TABLE cats_v1_applications LIKE cats_v1_resource_template`)
	for id, agent := range map[string]string{"aws:applications:web": "x/aws",
		"kubernetes.v2:logical:applications:web": "a/KubernetesCoreCachingAgent[2/3]"} {
		b.Exec(t, `INSERT INTO cats_v1_applications (id, agent, body_hash, body, last_updated) VALUES (?, ?, '', '{}', 1)`, id, agent)
	}
	found, err := b.writer.FindOrphanedRows(t.Context(), []string{"a"})
	if groups := found["a"]; err != nil || len(groups) != 3 || groups[0].GetType() != "applications" ||
		groups[1].GetType() != "pod" || groups[2].GetType() != "replicaSet" || groups[2].GetRelType() != "pod" {
		t.Errorf("found %v, %v", found, err)
	}
	if n, err := b.writer.DeleteOrphanedRows(t.Context(), store.Fence{Account: "a", HolderInstance: "instance",
		Epoch: epoch},
		podGroup); err != nil || n != 2 {
		t.Errorf("swept %d rows, %v", n, err)
	}
	if n, err := b.writer.DeleteOrphanedRows(t.Context(), store.Fence{Account: "a", HolderInstance: "instance",
		Epoch: epoch},
		&linkv1.Group{Type: "replicaSet", RelType: "pod"}); err != nil || n != 2 {
		t.Errorf("swept %d links, %v", n, err)
	}
	got := b.QueryStrings(t, "SELECT agent FROM cats_v1_pod ORDER BY CAST(agent AS BINARY)")
	if want := []string{"A/KubernetesCoreCachingAgent[1/3]", "a/KubernetesCoreCachingAgent[1/1]",
		"ab/KubernetesCoreCachingAgent[1/3]"}; !slices.Equal(got, want) {
		t.Errorf("remaining agents are %v, want %v", got, want)
	}
	if n := b.CountRows(t, "cats_v1_replicaSet_rel", "TRUE"); n != 3 {
		t.Errorf("%d links are left, want ours and those of ab and A", n)
	}
}

func testRemove(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	b := newFixture(t, d, cache.Options{TableNamespace: ""})
	epoch := b.attach("a_b")
	b.attach("axb")
	replicaSet, app := newKey("replicaSet", "web", "r"), newKey("applications", "", "web")
	for _, account := range []string{"a_b", "axb"} {
		var changes []*linkv1.Change
		for i := range 700 {
			changes = append(changes, putRowChange(account, podKey(fmt.Sprint("p", i)), "1"), putLinkChange(replicaSet, podKey(fmt.Sprint("p", i))))
		}
		b.mustWrite(account, 1, append(changes, putRowChange(account, replicaSet, "1"), putRowChange(account, app, ""),
			putLinkChange(app, replicaSet), putRowChange(account, newKey("X.example.com", "", "x"), "1"))...)
	}
	b.Exec(t, `INSERT INTO cats_v1_pod (id, agent, body_hash, body, last_updated) VALUES ('kubernetes.v2:infrastructure:pod:a_b:web:p', 'a_b/KubernetesCoreCachingAgent[1/3]', '', '{}', 1)`)
	// A table of another table namespace must not be touched.
	b.Exec(t, "CREATE TABLE cats_v1_blue_pod LIKE cats_v1_pod")
	b.Exec(t, `INSERT INTO cats_v1_blue_pod SELECT * FROM cats_v1_pod WHERE agent LIKE 'a\_b/%'`)
	n, err := b.writer.RemoveAccount(t.Context(), "a_b")
	if want := 700*2 + 2 + 1 + 1 + 1; err != nil || n != want {
		t.Errorf("deleted %d, want %d (%v)", n, want, err)
	}
	if r := b.write("a_b", epoch, putRowChange("a_b", podKey("late"), "1")); r.Err == nil {
		t.Error("the removed account's session could still write")
	}
	for table, want := range map[string]int{"cats_v1_pod": 700, "cats_v1_replicaSet": 1, "cats_v1_replicaSet_rel": 700,
		"cats_v1_applications": 1, "cats_v1_applications_rel": 1, "cats_v1_X_example_com": 1, "cats_v1_blue_pod": 701} {
		if n := b.CountRows(t, table, "TRUE"); n != want {
			t.Errorf("%s has %d rows, want %d", table, n, want)
		}
	}
	simulatePoll := func() {
		b.Exec(t, `REPLACE INTO cats_v1_pod (id, agent, body_hash, body, last_updated) VALUES ('kubernetes.v2:infrastructure:pod:a_b:web:p', 'a_b/KubernetesCoreCachingAgent[1/1]', '', '{}', 1)`)
	}
	simulatePoll()
	for range 2 {
		if n, err := b.writer.RemoveAccount(t.Context(), "a_b"); err != nil || n != 0 {
			t.Errorf("repeated removal: got %d, %v; want Clouddriver's polled rows to be kept", n, err)
		}
	}
	b.attach("a_b")
	if n, err := b.writer.RemoveAccount(t.Context(), "a_b"); err != nil || n != 1 {
		t.Errorf("removal after an attach: got %d, %v; want 1", n, err)
	}
}

// testConcurrentRemovals removes one account from two bridges. When either reports success, no rows may remain.
func testConcurrentRemovals(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	one, two := newFixture(t, d, cache.Options{}), newFixture(t, d, cache.Options{})
	var changes []*linkv1.Change
	for i := range 3000 {
		changes = append(changes, putRowChange("a", podKey(fmt.Sprint("p", i)), "1"))
	}
	one.mustWrite("a", one.attach("a"), changes...)
	var wg sync.WaitGroup
	var removed atomic.Int64
	for i, b := range []*fixture{one, two} {
		random := rand.New(rand.NewPCG(seed.Get(t), uint64(i)))
		wg.Go(func() {
			for range 20 {
				_, err := b.writer.RemoveAccount(t.Context(), "a")
				if err == nil {
					removed.Add(1)
					if n := b.CountRows(t, "cats_v1_pod", "TRUE"); n != 0 {
						t.Errorf("Remove succeeded with %d rows remaining", n)
					}
					return
				}
				if !strings.Contains(err.Error(), "another removal is in progress") {
					t.Error(err)
					return
				}
				// real callers also wait before they retry
				time.Sleep(time.Duration(random.IntN(200)) * time.Millisecond)
			}
		})
	}
	wg.Wait()
	if removed.Load() == 0 {
		t.Error("neither removal finished")
	}
}

// testRemoveUnderLoad keeps other accounts writing, so that the deletions share their transactions.
func testRemoveUnderLoad(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	b := newFixture(t, d, cache.Options{WorkerCount: 1})
	epoch := b.attach("a")
	var changes []*linkv1.Change
	for i := range 1700 {
		changes = append(changes, putRowChange("a", podKey(fmt.Sprint("p", i)), "1"))
	}
	b.mustWrite("a", epoch, changes...)
	const polled = 1100
	b.Exec(t, `INSERT INTO cats_v1_pod (id, agent, body_hash, body, last_updated) SELECT id, 'a/KubernetesCoreCachingAgent[1/3]', '', '{}', 1 FROM cats_v1_pod LIMIT `+strconv.Itoa(polled))
	var writers sync.WaitGroup
	stop := make(chan struct{})
	for i := range 4 {
		account := fmt.Sprint("busy", i)
		epoch := b.attach(account)
		writers.Go(func() {
			for n := 0; ; n++ {
				select {
				case <-stop:
					return
				default:
					if r := b.write(account, epoch, putRowChange(account, podKey("p"), strconv.Itoa(n))); r.Err != nil {
						t.Error(r.Err)
						return
					}
				}
			}
		})
	}
	n, err := b.writer.DeleteOrphanedRows(t.Context(), store.Fence{Account: "a", HolderInstance: "instance",
		Epoch: epoch},
		podGroup)
	if remaining := b.CountRows(t, "cats_v1_pod", "agent LIKE 'a/%[1/3]'"); err != nil || remaining != 0 ||
		n != polled {
		t.Errorf("of the polled rows %d are left, %d deleted (%v)", remaining, n, err)
	}
	n, err = b.writer.RemoveAccount(t.Context(), "a")
	close(stop)
	writers.Wait()
	if remaining := b.CountRows(t, "cats_v1_pod", "agent LIKE 'a/%'"); err != nil || remaining != 0 ||
		n != len(changes) {
		t.Errorf("of the account's rows %d are left, %d deleted (%v)", remaining, n, err)
	}
}

func testAttachDuringRemoval(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	invariant.Fencing(t)
	b := newFixture(t, d, cache.Options{})
	epoch := b.attach("a")
	var changes []*linkv1.Change
	for i := range 3000 {
		changes = append(changes, putRowChange("a", podKey(fmt.Sprint("p", i)), "1"))
	}
	b.mustWrite("a", epoch, changes...)
	var wg sync.WaitGroup
	wg.Go(func() {
		if _, err := b.writer.RemoveAccount(t.Context(), "a"); err != nil {
			t.Error(err)
		}
	})
	for b.CountRows(t, "cats_v1_pod", "TRUE") == 3000 {
	}
	newEpoch, resumed, err := b.store.Attach(t.Context(), "a", "instance", epoch)
	if err != nil || resumed {
		t.Fatalf("attach during the removal: resumed %v, %v", resumed, err)
	}
	b.mustWrite("a", newEpoch, putRowChange("a", podKey("new"), "2"))
	wg.Wait()
	if b.CountRows(t, "cats_v1_pod", "id LIKE '%:new'") != 1 {
		t.Error("the removal deleted what a later session wrote")
	}
}

// testStreamingLeftovers covers an account that Clouddriver cached with watches. Its rows are all under one caching
// agent, which Fairlead never uses.
func testStreamingLeftovers(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	b := newFixture(t, d, cache.Options{})
	fence := store.Fence{Account: "a", HolderInstance: "instance", Epoch: b.attach("a")}
	replicaSet := newKey("replicaSet", "web", "r")
	b.mustWrite("a", fence.Epoch, putRowChange("a", podKey("p"), "1"), putRowChange("a", replicaSet, "1"),
		putLinkChange(replicaSet, podKey("p")))
	insertStreamedRows := func(account string) {
		agent := account + "/KubernetesStreamingCachingAgent[1/1]"
		b.Exec(t, `INSERT INTO cats_v1_pod (id, agent, body_hash, body, last_updated) VALUES (?, ?, '', '{}', 1)`,
			"kubernetes.v2:infrastructure:pod:"+account+":web:p", agent)
		b.Exec(t, `INSERT INTO cats_v1_replicaSet_rel (uuid, id, rel_id, rel_agent, rel_type, last_updated)
 VALUES (?, ?, 'y', ?, 'pod', 1)`, strings.Repeat(account, 26),
			"kubernetes.v2:infrastructure:replicaSet:"+account+":web:r", "pod:"+agent)
	}
	expectAgents := func(when string, want ...string) {
		t.Helper()
		rows := b.QueryStrings(t, "SELECT agent FROM cats_v1_pod ORDER BY agent")
		links := b.QueryStrings(t, "SELECT SUBSTRING(rel_agent, 5) FROM cats_v1_replicaSet_rel ORDER BY rel_agent")
		if !slices.Equal(rows, want) || !slices.Equal(links, want) {
			t.Errorf("%s: got rows of %v and links of %v, want %v", when, rows, links, want)
		}
	}
	insertStreamedRows("a")
	insertStreamedRows("b")
	found, err := b.writer.FindOrphanedRows(t.Context(), []string{"a"})
	if err != nil {
		t.Fatal(err)
	}
	for _, group := range found["a"] {
		if _, err := b.writer.DeleteOrphanedRows(t.Context(), fence, group); err != nil {
			t.Fatal(err)
		}
	}
	expectAgents("after the adoption", "a/KubernetesCoreCachingAgent[1/1]", "b/KubernetesStreamingCachingAgent[1/1]")
	insertStreamedRows("a")
	if _, err := b.writer.RemoveAccount(t.Context(), "a"); err != nil {
		t.Fatal(err)
	}
	expectAgents("after the release", "b/KubernetesStreamingCachingAgent[1/1]")
}

// testReappearingRows simulates a Clouddriver that still polls the account, and recreates each deleted row.
func testReappearingRows(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	b := newFixture(t, d, cache.Options{})
	fence := store.Fence{Account: "a", HolderInstance: "instance", Epoch: b.attach("a")}
	b.mustWrite("a", fence.Epoch, putRowChange("a", podKey("p"), "1"))
	searches := 0
	deleted, err := b.writer.DeletePodsUntilEmpty(t.Context(), fence, func() []store.Row {
		if searches++; searches > 5 {
			return nil
		}
		return []store.Row{{ID: rowID("a", podKey("p")), CachingAgent: "a/KubernetesCoreCachingAgent[1/3]"}}
	})
	if err != nil || deleted != 1 {
		t.Errorf("got %d deletions and %v, want one deletion", deleted, err)
	}
}

func testFencedRemovalWithUnreadableFence(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	const unsupportedStatement = 1235 // The store does not retry this MySQL error.
	direct, proxy := newFixture(t, d, cache.Options{}), d.NewFaultProxy(t)
	direct.mustWrite("a", direct.attach("a"), putRowChange("a", podKey("p"), "1"))
	removeDuringAttach := func(failingPosition int) error {
		b, result := newIdleFixture(t, proxy.DB, cache.Options{}), make(chan error, 1)
		go func() {
			_, err := b.writer.RemoveAccount(t.Context(), "a")
			result <- err
		}()
		b.waitFor("the deletion is queued", func() bool { return b.writer.WaitingCallers() == 1 })
		direct.attach("a")
		proxy.InjectFault(failingPosition, storetest.Fault{ErrorNumber: unsupportedStatement})
		b.start()
		return <-result
	}

	must.NoError(t, removeDuringAttach(0))
	err := removeDuringAttach(len(proxy.Statements())) // The last statement reads the fence.
	if err == nil || !strings.Contains(err.Error(), "cannot read account fences") {
		t.Errorf("got %v, want the database's error", err)
	}
}
