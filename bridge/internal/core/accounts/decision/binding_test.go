package decision

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// withMarks returns a declaration for the cluster that all copies report.
func withMarks(clusterMark string, copyMarks ...string) *linkv1.Account {
	return &linkv1.Account{Name: "prod", Cluster: []string{"ca:1", "uid:1"}, ClusterMark: clusterMark,
		CopyMarks: copyMarks}
}

// binding is the state of one name, whose agents all have the same key.
type binding struct {
	t    *testing.T
	name Name
}

// newBindingWithCopy returns a name whose agent has found a copy. Both had the mark "backup".
func newBindingWithCopy(t *testing.T, policy Policy) *binding {
	b := &binding{t: t, name: Name{Policy: policy, Lookup: &Lookup{}}}
	b.expectAccepted(withMarks("backup"))
	b.expectAccepted(withMarks("original", "backup"))
	return b
}

func (b *binding) decide(declared *linkv1.Account) Verdict {
	return Decide(b.name, fromAgent(declared), Identity{Subject: "token", Key: identity.AgentKey{ID: "key"}})
}

func (b *binding) expectAccepted(declared *linkv1.Account) Verdict {
	b.t.Helper()
	got := b.decide(declared)
	if got.Outcome != Accepted {
		b.t.Fatalf("{%v}: got %+v, want it accepted", declared, got)
	}
	b.name.Account = got.Account
	return got
}

func (b *binding) expectCopy(declared *linkv1.Account) {
	b.t.Helper()
	fix := `"fairlead account allow-replacement prod --cluster copy:` + declared.GetClusterMark() + `"`
	if got := b.decide(declared); got.Rule != RuleBinding || !strings.Contains(got.Reason, fix) {
		b.t.Fatalf("{%v}: got %+v, want a rejection with %s", declared, got, fix)
	}
}

func TestDecide_RejectsCopyOfCluster(t *testing.T) {
	b := newBindingWithCopy(t, Policy{})
	b.expectCopy(withMarks("backup"))
	b.expectCopy(withMarks("backup", "original"))

	withNewCredentials := withMarks("backup")
	withNewCredentials.FormerCluster = withNewCredentials.GetCluster()
	withNewCredentials.ClusterUnverified = true
	b.expectCopy(withNewCredentials)

	// Neither an agent that has lost its record nor one without a mark makes the name forget the copy.
	for _, other := range []*linkv1.Account{withMarks("new"), withMarks("")} {
		b.expectAccepted(other)
		b.expectCopy(withMarks("backup"))
	}
}

func TestDecide_AcceptsReplicasWithoutTheDatabase(t *testing.T) {
	b := newBindingWithCopy(t, Policy{})
	b.name.Lookup = nil
	for _, replica := range []*linkv1.Account{withMarks("original", "backup"), withMarks("original"), withMarks("")} {
		if got := b.expectAccepted(replica); got.IsChanged {
			t.Errorf("{%v} changes the stored account", replica)
		}
	}
}

func TestDecide_LearnsCopiesAgainAfterDatabaseRestore(t *testing.T) {
	b := &binding{t: t, name: Name{Lookup: &Lookup{}}}
	b.expectAccepted(withMarks("backup"))
	b.expectAccepted(withMarks("third", "backup", "second"))
	b.expectCopy(withMarks("backup"))
	b.expectCopy(withMarks("second", "backup"))
}

func TestDecide_MovesToApprovedCopy(t *testing.T) {
	b := newBindingWithCopy(t, Policy{})
	b.name.Account.Declaration.ApprovedCluster = "copy:backup"
	b.expectAccepted(withMarks("original", "backup"))

	moved := b.expectAccepted(withMarks("backup")).Account.Declaration
	if moved.GetApprovedCluster() != "" || moved.GetMovedFrom() != nil {
		t.Errorf("the move has not used its approval: {%v}", moved)
	}
	b.expectCopy(withMarks("original", "backup"))
	b.expectAccepted(withMarks("backup"))
}

func TestDecide_ReplacesClusterWithCopyAfterDisconnection(t *testing.T) {
	b := newBindingWithCopy(t, Policy{ReplaceAfter: time.Hour})
	now := time.Now()
	b.name.Liveness = Liveness{Now: now, IsCurrent: true, IsDisconnected: true,
		DisconnectedSince: now.Add(-time.Minute), PollingSince: now.Add(-2 * time.Hour)}
	b.expectCopy(withMarks("backup"))

	b.name.Liveness.DisconnectedSince = now.Add(-time.Hour)
	if got := b.expectAccepted(withMarks("backup")); !got.IsReplacement {
		t.Errorf("got %+v, want a replacement", got)
	}
	b.name.Liveness.IsServed = true
	b.expectCopy(withMarks("original", "backup"))
}

func TestDecide_StoresOnlyValidMarksOfOtherClusters(t *testing.T) {
	b := &binding{t: t, name: Name{Lookup: &Lookup{}}}
	got := b.expectAccepted(withMarks("own", "", "own", "a b", "copy")).Account.Declaration.GetCopyMarks()
	if !slices.Equal(got, []string{"copy"}) {
		t.Errorf("got the copy marks %q", got)
	}
}
