package accounts

import (
	"fmt"
	"runtime"
	"testing"

	"google.golang.org/protobuf/proto"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// newEntryWithCRDs returns an account with 20 namespaces and 100 CRDs, of which one depends on the variant.
func newEntryWithCRDs(name string, variant int) *accountEntry {
	facts := &linkv1.Facts{Account: name, ServerVersion: "v1.34.2"}
	for i := range 20 {
		facts.Namespaces = append(facts.Namespaces, fmt.Sprint("namespace-", i))
	}
	for i := range 100 {
		kind := fmt.Sprintf("Kind%d.operators.example.com", i)
		facts.CustomResources = append(facts.CustomResources, &linkv1.CustomResource{KubernetesKind: kind})
	}
	facts.CustomResources[0].KubernetesKind = fmt.Sprintf("Variant%d.example.com", variant)
	return &accountEntry{Account: Account{Declaration: &linkv1.Account{Name: name}, Facts: facts}}
}

func TestRegistry_SharesAndFreesCustomResources(t *testing.T) {
	r := New(Options{})
	put := func(name string, variant int) {
		r.putEntry(name, newEntryWithCRDs(name, variant))
		if !proto.Equal(r.accounts[name].Facts, newEntryWithCRDs(name, variant).Facts) {
			t.Errorf("sharing changed the facts of %s", name)
		}
	}
	expectPool := func(lists, resources int) {
		t.Helper()
		if p := r.resourcePool; len(p.lists) != lists || len(p.resources) != resources {
			t.Errorf("got %d lists and %d resources, want %d and %d", len(p.lists), len(p.resources), lists, resources)
		}
	}

	put("a", 1)
	put("b", 2)
	expectPool(2, 101)
	put("b", 1)
	expectPool(1, 100)
	r.deleteEntry("a")
	expectPool(1, 100)
	r.deleteEntry("b")
	expectPool(0, 0)
}

func BenchmarkRegistry_Memory(b *testing.B) {
	const accounts = 10_000
	liveBytes := func() float64 {
		runtime.GC()
		var stats runtime.MemStats
		runtime.ReadMemStats(&stats)
		return float64(stats.HeapAlloc)
	}
	for _, variants := range []int{1, accounts} {
		b.Run(fmt.Sprint("variants=", variants), func(b *testing.B) {
			for range b.N {
				before := liveBytes()
				r := New(Options{})
				for i := range accounts {
					name := fmt.Sprint("cluster-", i)
					r.putEntry(name, newEntryWithCRDs(name, i%variants))
				}
				b.ReportMetric((liveBytes()-before)/accounts, "B/account")
				runtime.KeepAlive(r)
			}
		})
	}
}
