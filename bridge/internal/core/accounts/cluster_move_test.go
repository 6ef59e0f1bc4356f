package accounts_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// clusterNamed returns the identifiers of a cluster with its own CA.
func clusterNamed(name string) []string { return []string{"ca:" + name, "uid:" + name} }

// expectMoves checks the details of the audit entries of account "prod", newest first.
func expectMoves(t *testing.T, d *storetest.DB, want ...string) {
	t.Helper()
	entries, err := d.Open(t).AuditEntries(t.Context(), store.AuditFilter{Target: "prod", Limit: 10})
	must.NoError(t, err)
	var got []string
	for _, entry := range entries {
		got = append(got, entry.Detail)
	}
	if !slices.Equal(got, want) {
		t.Errorf("got audit entries %q, want %q", got, want)
	}
}

func expectAccepted(t *testing.T, r *accounts.Registry, d *linkv1.Account) {
	t.Helper()
	if reason := declareProd(t, r, "agent", d); reason != "" {
		t.Fatal(reason)
	}
}

func TestClusterMove_RequiresApproval(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	r := startRegistryWithOptions(t, d, "b1", accounts.Options{})
	peer := startRegistryWithOptions(t, d, "b2", accounts.Options{})
	a, b := clusterNamed("a"), clusterNamed("b")
	if _, err := r.AllowClusterMove(t.Context(), "prod", "uid:b"); !errors.Is(err, accounts.ErrNotBound) {
		t.Errorf("got %v for an unknown account", err)
	}

	// Neither an agent's own report nor an unverified declaration changes the binding.
	expectAccepted(t, r, &linkv1.Account{Cluster: a, Dynamic: 1, ApprovedCluster: "uid:b"})
	expectAccepted(t, r, &linkv1.Account{Cluster: []string{"ca:b"}, Dynamic: 2, ClusterUnverified: true})
	for name, declared := range map[string]*linkv1.Account{
		"new credentials": {Cluster: b, FormerCluster: a},
		"new definition":  {Cluster: b, Dynamic: 2},
		"restarted agent": {Cluster: b},
		"rebuilt cluster": {Cluster: []string{"ca:a", "uid:b"}, FormerCluster: a},
	} {
		const want = `"fairlead account allow-replacement prod --cluster uid:b"`
		if reason := declareProd(t, r, name, declared); !strings.Contains(reason, want) {
			t.Errorf("%s: got %q, want %s", name, reason, want)
		}
	}
	expectMoves(t, d)

	rejection := verdictOn(t, r, "restarted agent", operatorAgent, nil, &linkv1.Account{Name: "prod", Cluster: b})
	_, err := peer.AllowClusterMove(t.Context(), "prod", "uid:b")
	must.NoError(t, err)
	must.Eventually(t, time.Minute, "the other bridge has the approval", func() bool { return r.IsOutdated(rejection) })
	if declareProd(t, r, "third", &linkv1.Account{Cluster: clusterNamed("c")}) == "" {
		t.Error("the approval admitted a third cluster")
	}
	expectAccepted(t, r, &linkv1.Account{Cluster: a})
	expectAccepted(t, r, &linkv1.Account{Cluster: b})
	if declareProd(t, r, "previous", &linkv1.Account{Cluster: a, FormerCluster: b}) == "" {
		t.Error("the account can return without another approval")
	}
	if from := r.Declaration("prod").GetMovedFrom(); from != nil {
		t.Errorf("the approved move is reported as an unapproved move from %v", from)
	}
	expectMoves(t, d, `approved=true from="ca:a uid:a" to="ca:b uid:b"`)
}

func TestClusterMove_ExcludesANewAddressAndCA(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	r := startRegistry(t, d, "b1", &fakeCache{})
	old := []string{"ca:old", "uid:a"}
	expectAccepted(t, r, &linkv1.Account{Cluster: old})
	expectAccepted(t, r, &linkv1.Account{Cluster: []string{"ca:a"}, FormerCluster: old, ClusterUnverified: true})
	expectAccepted(t, r, &linkv1.Account{Cluster: clusterNamed("a"), FormerCluster: old})
	expectMoves(t, d)
}
