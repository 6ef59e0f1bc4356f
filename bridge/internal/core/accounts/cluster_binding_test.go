package accounts_test

import (
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// declareProd declares the account "prod" as the given agent instance, and returns the reason for a rejection.
func declareProd(t *testing.T, r *accounts.Registry, instance string, d *linkv1.Account) string {
	t.Helper()
	d.Name = "prod"
	v, err := r.Declare(t.Context(), &linkv1.Agent{Name: "host of " + instance, Instance: instance}, prefixScope{""}, nil,
		[]*linkv1.Account{d})
	if err != nil {
		t.Fatal(err)
	}
	return v[0].GetReason()
}

func TestClusterBinding_SurvivesDisconnectAndRestart(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	r := startRegistry(t, d, "b1", &fakeCache{})
	staging := func() *linkv1.Account { return &linkv1.Account{Cluster: []string{"ca:cc"}} }
	if reason := declareProd(t, r, "prod", &linkv1.Account{Cluster: []string{"ca:aa", "ca:bb"}}); reason != "" {
		t.Fatal(reason)
	}
	addSession(r, "s1", "prod")
	verdictOnStaging := func() accounts.Verdict {
		return verdictOn(t, r, "staging", operatorAgent, nil, &linkv1.Account{Name: "prod", Cluster: []string{"ca:cc"}})
	}
	rejection := verdictOnStaging()
	reason := rejection.GetReason()
	for _, want := range []string{`account "prod"`, "agent host of prod", "existing cluster ca:aa",
		"this cluster ca:cc", "choose another name", `"fairlead account allow-replacement prod --cluster ca:cc"`} {
		if !strings.Contains(reason, want) {
			t.Errorf("%q lacks %q", reason, want)
		}
	}
	// The correct agent disconnects, as in a node drain.
	r.Directory().RemoveSession("s1")
	if r.IsOutdated(rejection) {
		t.Error("the name was freed because its agent disconnected")
	}
	// The bridge restarts, and the wrong agent connects first, even before the accounts are loaded.
	unloaded := accounts.New(accounts.Options{Store: d.Open(t), Cache: &fakeCache{}, Directory: newDirectory(t, d,
		"b2"),
		ApplicationsTable: "cats_v1_applications", ClustersTable: "cats_v1_clusters",
		Log: slog.New(slog.DiscardHandler)})
	for name, restarted := range map[string]*accounts.Registry{"has read nothing": unloaded,
		"has read all": startRegistry(t, d, "b3", &fakeCache{})} {
		if declareProd(t, restarted, "staging", staging()) == "" {
			t.Error("the name was reassigned by a bridge that", name)
		}
	}
	if reason := declareProd(t, r, "prod again", &linkv1.Account{Cluster: []string{"ca:aa"}}); reason != "" {
		t.Error("the correct agent was rejected:", reason)
	}
	if _, _, err := r.Remove(t.Context(), "prod"); err != nil {
		t.Fatal(err)
	}
	if !r.IsOutdated(rejection) {
		t.Error("the name is bound although the account was removed")
	}
	if verdict := verdictOnStaging(); !verdict.GetAccepted() || r.IsOutdated(verdict) {
		t.Error("after the account was removed:", verdict.GetReason())
	}
}

func TestClusterBinding_AcceptsOneOfConcurrentClusters(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	bridges := []*accounts.Registry{startRegistry(t, d, "b1", &fakeCache{}), startRegistry(t, d, "b2", &fakeCache{})}
	for round := range 20 {
		var agents sync.WaitGroup
		var accepted [2]atomic.Int32
		for i := range 4 { // Each cluster has a replica on each bridge.
			agents.Go(func() {
				agent := &linkv1.Agent{Instance: fmt.Sprint(i)}
				v, err := bridges[i%2].Declare(t.Context(), agent, prefixScope{""}, nil,
					[]*linkv1.Account{{Name: fmt.Sprint("prod-", round), Cluster: []string{fmt.Sprint("uid:", i/2)}}})
				if err != nil {
					t.Error(err)
				} else if v[0].GetAccepted() {
					accepted[i/2].Add(1)
				}
			})
		}
		agents.Wait()
		if a, b := accepted[0].Load(), accepted[1].Load(); min(a, b) != 0 || max(a, b) != 2 {
			t.Fatalf("accepted %d and %d replicas, want only the two of one cluster", a, b)
		}
	}
}

func TestClusterBinding_PrefersClusterUID(t *testing.T) {
	t.Parallel()
	r := startRegistry(t, storetest.Migrated(t), "b1", &fakeCache{})
	for i, c := range []struct {
		name              string
		cluster, previous []string
		dynamic           uint64
		rejected          bool
	}{
		{name: "the first", cluster: []string{"ca:a1", "ca:a2"}},
		{name: "a CA rotation in progress", cluster: []string{"ca:a2", "ca:a3"}},
		{name: "an agent that has read the UID", cluster: []string{"ca:a3", "uid:1"}},
		{name: "the same agent after a restart, without the UID", cluster: []string{"ca:a3"}},
		{name: "another cluster with the same CA", cluster: []string{"ca:a3", "uid:2"}, rejected: true},
		{name: "a new CA with the same UID", cluster: []string{"ca:b1", "uid:1"}},
		{name: "the previous CA without the UID", cluster: []string{"ca:a3"}, rejected: true},
		{name: "an address instead of a CA", cluster: []string{"host:https://x"}, rejected: true},
		{name: "an address instead of a CA, with the UID", cluster: []string{"host:https://x", "uid:1"}},
		{name: "another address", cluster: []string{"host:https://y"}, rejected: true},
		{name: "another address, and the UID", cluster: []string{"host:https://y", "uid:1"}},
		{name: "an agent that reports no cluster"},
		{name: "another one after that", cluster: []string{"host:https://z", "uid:3"}, rejected: true},
		{name: "one that was moved while an agent served it", cluster: []string{"ca:c1", "uid:4"},
			previous: []string{"host:https://y", "uid:1"}, rejected: true},
		{name: "a definition for another cluster", cluster: []string{"ca:d1", "uid:5"}, dynamic: 1, rejected: true},
		{name: "a definition for the cluster", cluster: []string{"host:https://y", "uid:1"}, dynamic: 2},
		{name: "a later definition for another cluster", cluster: []string{"ca:d1", "uid:5"}, dynamic: 3,
			rejected: true},
	} {
		reason := declareProd(t, r, string(rune('a'+i)), &linkv1.Account{Cluster: c.cluster, FormerCluster: c.previous,
			Dynamic: c.dynamic})
		if (reason != "") != c.rejected {
			t.Errorf("%s: %q", c.name, reason)
		}
	}
	if account, _ := r.Get("prod"); len(account.Declaration.GetFormerCluster()) > 0 {
		t.Error("the previous cluster was stored")
	}
}
