package cache_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestQuota_LimitsEachAccount(t *testing.T) {
	d := storetest.Migrated(t)
	b := newFixture(t, d, cache.Options{MaxApplications: 5, MaxLinks: 5})
	greedy, modest := b.attach("greedy"), b.attach("modest")
	application := func(account string, n int) *linkv1.Change {
		return putRowChange(account, newKey("applications", "", fmt.Sprint("app-", n)), "")
	}
	link := func(n int) *linkv1.Change {
		return putLinkChange(newKey("applications", "", "app-0"), podKey(fmt.Sprint("p-", n)))
	}
	checkRejected := func(epoch uint64, account, reason string, changes ...*linkv1.Change) {
		t.Helper()
		r := b.write(account, epoch, changes...)
		if r.Err != nil || len(r.Rejections) != len(changes) {
			t.Fatalf("%v, rejected %v", r.Err, r.Rejections)
		}
		if got := r.Rejections[0].GetReason(); !strings.Contains(got, reason) {
			t.Errorf("rejected because %q, want %q", got, reason)
		}
	}
	for round := range 4 {
		// Writing the same items again does not count against the quota.
		for n := range 5 {
			b.mustWrite("greedy", greedy, application("greedy", n), link(n))
		}
		b.mustWrite("modest", modest, application("modest", round))
	}
	// A write that reaches the quota is split: existing items, and new items that still fit, are stored.
	partial := b.write("modest", modest, application("modest", 4), application("modest", 5), application("modest", 0),
		application("modest", 6), application("modest", 4))
	if partial.Err != nil || len(partial.Rejections) != 2 {
		t.Errorf("%v, rejected %v", partial.Err, partial.Rejections)
	}
	checkRejected(greedy, "greedy", "has reached its limit of 5 applications (cache.maximumApplications)", application("greedy", 6),
		application("greedy", 7))
	checkRejected(greedy, "greedy", "has reached its limit of 5 links (cache.maximumLinks)", link(6))
	// Other types and other accounts are not affected.
	b.mustWrite("greedy", greedy, putRowChange("greedy", podKey("p"), "1"), deleteRowChange(podKey("p")))
	b.mustWrite("modest", modest, application("modest", 3), putLinkChange(newKey("applications", "", "app-0"),
		podKey("p")))
	if n := d.CountRows(t, "cats_v1_applications", "agent LIKE 'greedy/%'"); n != 5 {
		t.Errorf("%d applications of the greedy account", n)
	}
	if n := d.CountRows(t, "cats_v1_applications_rel", "rel_agent LIKE '%greedy/%'"); n != 5 {
		t.Errorf("%d links of the greedy account", n)
	}
}

// TestQuota_CountsPendingWrites submits writes faster than they are committed.
func TestQuota_CountsPendingWrites(t *testing.T) {
	d := storetest.Migrated(t)
	b := newFixture(t, d, cache.Options{MaxApplications: 50, WorkerCount: 1})
	epoch := b.attach("greedy")
	var pending []<-chan cache.Result
	for n := range 40 {
		var changes []*linkv1.Change
		for m := range 5 {
			changes = append(changes, putRowChange("greedy", newKey("applications", "", fmt.Sprint("app-", n*5+m)), ""))
		}
		pending = append(pending, b.submit("greedy", epoch, changes...))
	}
	rejected := 0
	for _, r := range pending {
		rejected += len(b.await(r).Rejections)
	}
	if n := d.CountRows(t, "cats_v1_applications", "agent LIKE 'greedy/%'"); n != 50 || rejected != 150 {
		t.Errorf("%d applications, %d rejected", n, rejected)
	}
}

// TestKindFilter_RejectsKindsOutsidePolicy writes rows, links and deletions of arbitrary kinds.
func TestKindFilter_RejectsKindsOutsidePolicy(t *testing.T) {
	d := storetest.Migrated(t)
	policies := map[string]*linkv1.CachePolicy{
		"plain":  {},
		"named":  {Kinds: []string{"deployment", "rs", "CronTab.stable.example.com", "vs"}, OmitKinds: []string{"rs"}},
		"all":    {All: true, OmitKinds: []string{"secret"}},
		"beyond": {Kinds: []string{"pod"}},
	}
	b := newFixture(t, d, cache.Options{PolicyForAccount: func(account string) *linkv1.CachePolicy {
		return policies[account]
	}})
	keyOfType := func(typ string) *linkv1.Key { return newKey(typ, "ns", "x") }
	for account, c := range map[string]struct{ stored, rejected []string }{
		"plain": {[]string{"pod", "applications", "clusters", "networkPolicy"},
			[]string{"secret", "CronTab.stable.example.com", "event"}},
		// Two kinds in the policy use short names that only an API server can resolve, so exactly two additional types
		// are allowed.
		"named": {[]string{"deployment", "CronTab.stable.example.com", "VirtualService.networking.istio.io",
			"configMap"}, []string{"replicaSet", "pod", "Gateway.networking.istio.io", "service"}},
		"all": {[]string{"configMap", "Widget.example.com"}, []string{"secret"}},
	} {
		epoch := b.attach(account)
		for _, typ := range c.stored {
			if r := b.write(account, epoch, putRowChange(account, keyOfType(typ), "1")); r.Err != nil ||
				len(r.Rejections) != 0 {
				t.Errorf("%s, %s: %v %v", account, typ, r.Err, r.Rejections)
			}
		}
		for _, typ := range c.rejected {
			r := b.write(account, epoch, putRowChange(account, keyOfType(typ), "1"),
				putLinkChange(keyOfType("deployment"), keyOfType(typ)),
				putLinkChange(keyOfType(typ), keyOfType("deployment")))
			if r.Err != nil || len(r.Rejections) != 3 ||
				!strings.Contains(r.Rejections[0].GetReason(), "is not cached for this account: ") ||
				!strings.HasSuffix(r.Rejections[0].GetReason(), " cache.policies") {
				t.Errorf("%s, %s: %v %v", account, typ, r.Err, r.Rejections)
			}
		}
	}
	epoch := b.attach("beyond")
	r := b.write("beyond", epoch, deleteRowChange(keyOfType("Forged.example.com")),
		deleteLinkChange(keyOfType("Forged.example.com"), keyOfType("pod")),
		putRowChange("beyond", keyOfType("pod"), "1"))
	if r.Err != nil || len(r.Rejections) != 0 {
		t.Errorf("deleting missing rows: %v %v", r.Err, r.Rejections)
	}
	// A policy change applies to the next write.
	policies["beyond"] = &linkv1.CachePolicy{Kinds: []string{"service"}}
	if r := b.write("beyond", epoch, putRowChange("beyond", keyOfType("service"), "1"), putRowChange("beyond",
		keyOfType("pod"), "2")); r.Err != nil ||
		len(r.Rejections) != 1 || r.Rejections[0].GetGroup().GetType() != "pod" {
		t.Errorf("after a change of policy: %v %v", r.Err, r.Rejections)
	}
	rows, _, err := b.store.CacheTables(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, table := range rows {
		for _, forged := range []string{"Forged", "Gateway", "event", "secret"} {
			if strings.Contains(table, forged) {
				t.Errorf("unexpected table %s", table)
			}
		}
	}
}

func testFailedQuotaQuery(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	const unsupportedStatement = 1235 // The store does not retry this MySQL error.
	proxy := d.NewFaultProxy(t)
	b := newFixture(t, proxy.DB, cache.Options{MaxApplications: 1, MaxLinks: 1})
	epoch, app := b.attach("a"), newKey("applications", "", "shop")
	for _, change := range []*linkv1.Change{putRowChange("a", app, ""), putLinkChange(app, podKey("p"))} {
		b.mustWrite("a", epoch, change)
		b.mustWrite("a", epoch, change) // After this recount, a write only looks up its own items.
		proxy.InjectFault(1, storetest.Fault{ErrorNumber: unsupportedStatement})
		b.mustWrite("a", epoch, change)
	}
}

// testFailedRecount fails each query of a recount in turn. A failed count must not be recorded as zero.
func testFailedRecount(t *testing.T, _ *storetest.Server, d *storetest.DB) {
	const unsupportedStatement = 1235 // The store does not retry this MySQL error.
	proxy := d.NewFaultProxy(t)
	link := func(pod string) *linkv1.Change { return putLinkChange(newKey("applications", "", "shop"), podKey(pod)) }
	for position := 1; ; position++ {
		proxy.InjectFault(0, storetest.Fault{})
		b := newFixture(t, proxy.DB, cache.Options{MaxLinks: 2})
		epoch := b.attach("a")
		b.mustWrite("a", epoch, link("p"), link("q"))

		proxy.InjectFault(position, storetest.Fault{ErrorNumber: unsupportedStatement})
		b.write("a", epoch, link("p"))
		statements := proxy.Statements()
		if slices.ContainsFunc(statements[:position], transactionStart.MatchString) {
			return
		}
		if r := b.write("a", epoch, link("extra")); r.Err != nil || len(r.Rejections) != 1 {
			t.Fatalf("after %.80q failed: got %v and %v, want a rejection", statements[position-1], r.Err, r.Rejections)
		}
	}
}
