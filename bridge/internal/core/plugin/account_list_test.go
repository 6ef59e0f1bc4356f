package plugin

import (
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/internal/testing/must"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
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

// changeFeed is a call.Accounts that has only changes, so any attempt to list the fleet panics.
type changeFeed struct {
	call.Accounts

	next call.AccountChanges
	// requestedRevision is the argument of the last call.
	requestedRevision uint64
}

func (f *changeFeed) ListChanges(revision uint64) call.AccountChanges {
	f.requestedRevision = revision
	return f.next
}

func newCompactList(accounts call.Accounts) *accountList {
	return newAccountList(&Options{Accounts: accounts, Log: slog.New(slog.DiscardHandler)},
		&clouddriverv1.WatchAccountsRequest{Compact: true})
}

func nextMessage(t testing.TB, list *accountList) *clouddriverv1.WatchAccountsResponse {
	t.Helper()
	message, err := list.nextMessage(true, nil)
	must.NoError(t, err)
	return message
}

func TestAccountList_DeltasAddUpToFullList(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	feed := &changeFeed{}
	list := newCompactList(feed)
	fleet := map[string]call.Account{}
	received := map[string]*clouddriverv1.Account{}
	knownSets := map[string]*clouddriverv1.CustomKindSet{}
	for step := range 300 {
		feed.next = call.AccountChanges{IsComplete: true}
		for _, i := range random.Perm(4)[:2] {
			name := fmt.Sprint("cluster-", i)
			if random.IntN(3) == 0 {
				delete(fleet, name)
				feed.next.Removed = append(feed.next.Removed, name)
				continue
			}
			fleet[name] = newAccountWithKinds(name, random.IntN(2) == 0)
			feed.next.Accounts = append(feed.next.Accounts, fleet[name])
		}

		delta := nextMessage(t, list)
		for _, name := range delta.GetRemovedAccounts() {
			delete(received, name)
		}
		for _, a := range delta.GetAccounts() {
			received[a.GetName()] = a
		}
		maps.Copy(knownSets, delta.GetCustomKindSets())

		want := nextMessage(t, newCompactList(newFakeRegistry(slices.Collect(maps.Values(fleet))...)))
		if delta.GetRevision() != want.GetRevision() || len(received) != len(fleet) {
			t.Fatalf("step %d: got %v after %v, want %v", step, received, delta, want)
		}
		for _, a := range want.GetAccounts() {
			if !proto.Equal(received[a.GetName()], a) || knownSets[a.GetCustomKindSet()] == nil {
				t.Fatalf("step %d: got %v with the sets %v, want %v", step, received[a.GetName()], knownSets, a)
			}
			if list.entries[a.GetName()].message != nil {
				t.Fatalf("step %d: the list retains the message of %s", step, a.GetName())
			}
		}
		knownSets = want.GetCustomKindSets() // The plugin drops the unused sets.
	}
}

// Clouddriver unloads the accounts that a complete list omits.
func TestAccountList_IsIncompleteWhileAnAccountCannotBeEncoded(t *testing.T) {
	for name, corrupt := range map[string]func(call.Account){
		"definition":  func(a call.Account) { a.Declaration.Environment = "\xff" },
		"message":     func(a call.Account) { a.Declaration.DefaultNamespace = "\xff" },
		"custom kind": func(a call.Account) { a.ClusterInfo.CustomResources[1].KubernetesKind = "\xff" },
	} {
		feed := &changeFeed{}
		list := newCompactList(feed)
		update := func(a call.Account) *clouddriverv1.WatchAccountsResponse {
			feed.next = call.AccountChanges{Revision: 7, IsComplete: true, Accounts: []call.Account{a, newAccount("b")}}
			return nextMessage(t, list)
		}
		valid, invalid := newAccountWithKinds("a", true), newAccountWithKinds("a", true)
		corrupt(invalid)
		update(valid)

		if got := update(invalid); got.GetComplete() || got.GetDelta() || len(got.GetAccounts()) != 1 {
			t.Errorf("invalid %s: got %v, want an incomplete list with the other account", name, got)
		}
		if got := update(valid); !got.GetComplete() || len(got.GetAccounts()) != 2 || feed.requestedRevision != 0 {
			t.Errorf("corrected %s: got %v from revision %d, want all accounts", name, got, feed.requestedRevision)
		}
	}
}

// BenchmarkAccountList measures one change among 10,000 accounts that have the same 100 CRDs.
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
	feed := &changeFeed{next: call.AccountChanges{IsFull: true, IsComplete: true, Accounts: all}}
	list := newCompactList(feed)
	nextMessage(b, list)

	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		edited := call.Account{Declaration: &linkv1.Account{Name: "a", Environment: fmt.Sprint(i)}, ClusterInfo: facts}
		feed.next = call.AccountChanges{IsComplete: true, Accounts: []call.Account{edited}}
		nextMessage(b, list)
	}
}

func TestAccountList_OmitsChangeThatPluginCannotSee(t *testing.T) {
	before, after := newAccountWithKinds("a", true), newAccountWithKinds("a", true)
	slices.Reverse(after.ClusterInfo.GetCustomResources())
	feed := &changeFeed{next: call.AccountChanges{IsComplete: true, Accounts: []call.Account{before}}}
	list := newCompactList(feed)
	nextMessage(t, list)

	feed.next.Accounts = []call.Account{after}
	if got := nextMessage(t, list); !got.GetDelta() || len(got.GetAccounts()) > 0 {
		t.Errorf("got %v, want an empty delta", got)
	}
}
