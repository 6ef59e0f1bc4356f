package plugin

import (
	"fmt"
	"maps"
	"testing"
	"testing/synctest"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/fairlead/fairlead/bridge/internal/operations/call"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func newAccountWithKinds(name string, namespaced bool) call.Account {
	return call.Account{
		Declaration: &linkv1.Account{Name: name,
			CustomResources: []*linkv1.CustomResource{{KubernetesKind: "crontab"}}},
		ClusterInfo: &linkv1.Facts{CustomResources: []*linkv1.CustomResource{
			{KubernetesKind: "CronTab.example.com"}, {KubernetesKind: "Widget.example.com", Namespaced: namespaced},
		}},
	}
}

func TestWatchAccounts_SharesUndeclaredKindsIfSupported(t *testing.T) {
	e := startServer(t, newFakeRegistry(newAccountWithKinds("a", true), newAccountWithKinds("b", true)), nil)
	for _, c := range []struct {
		compact bool
		defined int
		shared  map[string]bool
	}{{true, 1, map[string]bool{"Widget.example.com": true}}, {false, 2, nil}} {
		list := readFrame(t, e.stream(t.Context(), "WatchAccounts", map[string]any{"compact": c.compact}).Body)
		if len(list.Accounts) != 2 || len(list.CustomKindSets) != len(c.shared) {
			t.Fatalf("%+v: got %+v", c, list)
		}
		for _, a := range list.Accounts {
			if len(a.Definition["customResources"].([]any)) != c.defined ||
				!maps.Equal(list.CustomKindSets[a.CustomKindSet].Namespaced, c.shared) {
				t.Errorf("%+v: got %+v", c, list)
			}
		}
	}
}

func TestWatchAccounts_SendsDeltasBetweenCompleteLists(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := newAccountWithKinds("a", true), newAccountWithKinds("b", true)
		rescoped := newAccountWithKinds("b", false)
		edited := newAccountWithKinds("a", true)
		edited.Declaration.Environment = "production"
		r := newFakeRegistry(a)
		body := startInMemoryServer(t, r, nil).
			stream(t.Context(), "WatchAccounts", map[string]any{"compact": true, "unchanged": true}).Body
		readFrame(t, body)
		for n, step := range []struct {
			complete bool
			accounts []call.Account
			want     string
		}{
			{true, []call.Account{a, b}, "delta=true sent=[b] removed=[] sets=0"},
			{true, []call.Account{a, rescoped}, "delta=true sent=[b] removed=[] sets=1"},
			{true, []call.Account{edited}, "delta=true sent=[a] removed=[b] sets=0"},
			{true, []call.Account{edited, rescoped}, "delta=true sent=[b] removed=[] sets=1"},
			{false, []call.Account{edited}, "delta=false sent=[a] removed=[] sets=1"},
			{true, []call.Account{edited}, "delta=false sent=[a] removed=[] sets=1"},
		} {
			r.set(step.complete, step.accounts...)
			f := readFrame(t, body)
			var names []string
			for _, account := range f.Accounts {
				names = append(names, account.Name)
			}
			got := fmt.Sprintf("delta=%v sent=%v removed=%v sets=%d", f.Delta, names, f.RemovedAccounts,
				len(f.CustomKindSets))
			if got != step.want || f.Complete != step.complete {
				t.Errorf("step %d: got %s, complete=%v; want %s", n, got, f.Complete, step.want)
			}
		}
	})
}

func TestAccountList_DoesNotEncodeUnchangedAccountAgain(t *testing.T) {
	r := newFakeRegistry(newAccountWithKinds("a", true))
	s := &Server{opts: Options{Scanner: &fakeScanner{}, Accounts: r}}
	first, err := s.buildAccountList(accountList{}, true)
	must.NoError(t, err)
	r.set(true, newAccountWithKinds("a", true), newAccount("b"))
	second, err := s.buildAccountList(first, true)
	must.NoError(t, err)
	if len(second.entries) != 2 || second.entries["a"] != first.entries["a"] {
		t.Errorf("got the entries %v after %v", second.entries, first.entries)
	}
}

// BenchmarkAccountList measures 10,000 accounts that have the same 100 CRDs.
func BenchmarkAccountList(b *testing.B) {
	facts := &linkv1.Facts{}
	for i := range 100 {
		kind := fmt.Sprintf("Kind%d.example.com", i)
		facts.CustomResources = append(facts.CustomResources, &linkv1.CustomResource{KubernetesKind: kind})
	}
	all := make([]call.Account, 10_000)
	for i := range all {
		all[i] = call.Account{Declaration: &linkv1.Account{Name: fmt.Sprint("cluster-", i)}, ClusterInfo: facts}
	}
	s := &Server{opts: Options{Scanner: &fakeScanner{}, Accounts: newFakeRegistry(all...)}}
	sent, err := s.buildAccountList(accountList{}, true)
	must.NoError(b, err)
	text, err := protojson.Marshal(sent.message)
	must.NoError(b, err)

	for name, previous := range map[string]accountList{"first": {}, "next": sent} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				_, err := s.buildAccountList(previous, true)
				must.NoError(b, err)
			}
			b.ReportMetric(float64(len(text)), "B/list")
		})
	}
}
