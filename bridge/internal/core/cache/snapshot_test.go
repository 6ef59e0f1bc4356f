package cache_test

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func testSnapshotResync(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	b := newFixture(t, d, cache.Options{})
	epoch, other := b.attach("a"), b.attach("b")
	ctx := t.Context()
	replicaSet := newKey("replicaSet", "web", "r")
	var changes []*linkv1.Change
	var bodies [][]byte
	for i := range 1200 {
		changes = append(changes, putRowChange("a", podKey(fmt.Sprint("p", i)), "1"), putLinkChange(replicaSet, podKey(fmt.Sprint("p", i))))
		bodies = append(bodies, renderBody("a", podKey(fmt.Sprint("p", i)), "1"))
	}
	b.mustWrite("a", epoch, changes...)
	b.mustWrite("b", other, putRowChange("b", podKey("p"), "1"))
	b.Exec(t, `INSERT INTO cats_v1_pod (id, agent, body_hash, body, last_updated) VALUES ('strange/id', 'a/KubernetesCoreCachingAgent[1/1]', REPEAT('0', 64), '{}', 1)`)
	count, x, err := b.writer.Digest(ctx, "a", podGroup, cache.VerifyNever)
	if err != nil || count != 1201 || x != xorHashes(bodies...) {
		t.Errorf("digest %d %x, want 1201 %x (%v)", count, x, xorHashes(bodies...), err)
	}
	links := &linkv1.Group{Type: "replicaSet", RelType: "pod"}
	want := uint64(0)
	for i := range 1200 {
		id := cats.Link{From: cats.Key{Type: "replicaSet", Scope: "web", Name: "r"},
			To: cats.Key{Type: "pod", Scope: "web", Name: fmt.Sprint("p", i)}}.ID("a")
		last, err := strconv.ParseUint(id[14:], 32, 64)
		if err != nil {
			t.Fatal(err)
		}
		want ^= last
	}
	if count, x, err := b.writer.Digest(ctx, "a", links, cache.VerifyNever); err != nil || count != 1200 ||
		x != want {
		t.Errorf("digest of links %d %x, want 1200 %x (%v)", count, x, want, err)
	}
	entries, err := b.writer.Entries(ctx, "a", podGroup)
	if err != nil || len(entries) != 1201 {
		t.Fatal(len(entries), err)
	}
	if !slices.IsSortedFunc(entries, func(a, b *linkv1.Entry) int { return strings.Compare(a.GetKey(), b.GetKey()) }) {
		t.Error("entries are not in key order")
	}
	keys := make([]string, 0, len(entries))
	for _, e := range entries {
		keys = append(keys, e.GetKey())
		if e.GetKey() == "web/p7" && fmt.Sprintf("%016x", e.GetHash()) != hashHex(bodies[7])[:16] {
			t.Errorf("hash of p7 is %x", e.GetHash())
		}
	}
	linkEntries, err := b.writer.Entries(ctx, "a", links)
	if err != nil || len(linkEntries) != 1200 {
		t.Fatal(len(linkEntries), err)
	}
	if n, err := b.writer.Sweep(ctx, store.Fence{Account: "a", HolderInstance: "instance", Epoch: epoch}, links,
		[]string{linkEntries[3].GetKey(), linkEntries[4].GetKey()}); err != nil || n != 2 {
		t.Errorf("swept %d links, %v", n, err)
	}
	if n, err := b.writer.Sweep(ctx, store.Fence{Account: "a", HolderInstance: "instance", Epoch: epoch}, podGroup,
		keys); err != nil || n != 1201 {
		t.Errorf("swept %d rows, %v", n, err)
	}
	if n := b.CountRows(t, "cats_v1_pod", "TRUE"); n != 1 {
		t.Errorf("%d rows are left, want the other account's", n)
	}
}

func testForeignEntries(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	b := newFixture(t, d, cache.Options{VerifyEntriesPerSecond: 1e6})
	fence := store.Fence{Account: "a", HolderInstance: "instance", Epoch: b.attach("a")}
	for _, id := range []string{rowID("b", podKey("p")), rowID("a", newKey("service", "web", "p"))} {
		b.mustWrite("a", fence.Epoch, putRowChange("a", podKey("p"), "1"))
		b.Exec(t, "UPDATE cats_v1_pod SET id = ?", id)
		entries, err := b.writer.Entries(t.Context(), "a", podGroup)
		if err != nil || len(entries) != 1 || entries[0].GetKey() == "web/p" {
			t.Fatalf("row %s: got %v, %v, want a key that no pod of the account has", id, entries, err)
		}
		if n, err := b.writer.Sweep(t.Context(), fence, podGroup, []string{entries[0].GetKey()}); n != 1 {
			t.Fatalf("row %s: swept %d rows, %v", id, n, err)
		}
	}
	if _, err := b.writer.Sweep(t.Context(), fence, podGroup, []string{"no slash"}); err == nil {
		t.Error("Sweep accepted an invalid key")
	}

	b.mustWrite("a", fence.Epoch, putRowChange("a", podKey("p"), "1"), putLinkChange(podKey("p"), podKey("q")))
	for want, edit := range []string{
		"SELECT 1", "UPDATE cats_v1_pod SET body = '{}'", "UPDATE cats_v1_pod_rel SET rel_id = id",
	} {
		b.Exec(t, edit)
		if edited, err := b.writer.FindEditedGroups(t.Context(), "a"); err != nil || len(edited) != want {
			t.Errorf("after %q: got %v, %v, want %d edited row groups", edit, edited, err, want)
		}
	}
}

func testStoredGroups(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	b := newFixture(t, d, cache.Options{})
	if groups, err := b.writer.StoredGroups(t.Context(), "a"); err != nil || len(groups) != 0 {
		t.Fatal(groups, err)
	}
	// The writer has now cached an empty layout, which its own writes must invalidate.
	b.attach("a")
	b.attach("b")
	replicaSet, app := newKey("replicaSet", "web", "r"), newKey("applications", "", "web")
	b.mustWrite("a", 1, putRowChange("a", podKey("p"), "1"), putLinkChange(replicaSet, podKey("p")),
		putRowChange("a", app, ""), putLinkChange(app, replicaSet),
		putLinkChange(app, podKey("p")), putRowChange("a", newKey("My-Kind.example.com", "", "x"), "1"))
	b.mustWrite("b", 1, putRowChange("b", newKey("service", "web", "s"), "1"),
		putLinkChange(newKey("service", "web", "s"), replicaSet))
	// An administrator's copies have the prefix of cache tables, but not the columns that their names suggest.
	d.Exec(t, "CREATE TABLE cats_v1_service_rel_bak AS SELECT * FROM cats_v1_service_rel")
	d.Exec(t, "CREATE TABLE cats_v1_old_rel AS SELECT id FROM cats_v1_service")
	groups, err := b.writer.StoredGroups(t.Context(), "a")
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, g := range groups {
		got = append(got, g.GetType()+">"+g.GetRelType())
	}
	want := []string{"My-Kind.example.com>", "applications>", "applications>pod", "applications>replicaSet", "pod>",
		"replicaSet>pod"}
	if !slices.Equal(got, want) {
		t.Errorf("groups %v, want %v", got, want)
	}
}

func testConcurrentDigests(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	b := newFixture(t, d, cache.Options{})
	const accounts = 60
	for i := range accounts {
		account := fmt.Sprint("a", i)
		b.attach(account)
		var changes []*linkv1.Change
		for j := range i % 5 {
			changes = append(changes, putRowChange(account, podKey(fmt.Sprint(j)), "1"))
		}
		b.mustWrite(account, 1, changes...)
	}
	var wg sync.WaitGroup
	for i := range accounts {
		wg.Go(func() {
			account := fmt.Sprint("a", i)
			want := uint64(0)
			for j := range i % 5 {
				want ^= xorHashes(renderBody(account, podKey(fmt.Sprint(j)), "1"))
			}
			if count, x, err := b.writer.Digest(t.Context(), account, podGroup, cache.VerifyNever); err != nil ||
				count != uint64(i%5) || x != want {
				t.Errorf("account %s: %d %x, want %d %x (%v)", account, count, x, i%5, want, err)
			}
		})
	}
	wg.Wait()
}

func testReadsWaitForWrites(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	b := newIdleFixture(t, d, cache.Options{})
	b.submit("a", b.attach("a"), putRowChange("a", podKey("p"), "1"))
	reads := map[string]func(context.Context) (count int, err error){
		"Digest": func(ctx context.Context) (int, error) {
			count, _, err := b.writer.Digest(ctx, "a", podGroup, cache.VerifyNever)
			return int(count), err
		},
		"Entries": func(ctx context.Context) (int, error) {
			entries, err := b.writer.Entries(ctx, "a", podGroup)
			return len(entries), err
		},
		"StoredGroups": func(ctx context.Context) (int, error) {
			groups, err := b.writer.StoredGroups(ctx, "a")
			return len(groups), err
		},
	}
	var readers sync.WaitGroup
	for name, read := range reads {
		readers.Go(func() {
			if count, err := read(t.Context()); count != 1 || err != nil {
				t.Errorf("%s: got %d, %v, want the queued row", name, count, err)
			}
		})
	}
	b.waitFor("the reads wait", func() bool { return t.Failed() || b.writer.WaitingCallers() == len(reads) })
	b.start()
	readers.Wait()
}
