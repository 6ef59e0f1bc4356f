package accounts_test

import (
	"context"
	"io"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/decision"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// sharedTokenAgent is one of several agents that enrolled with the same token.
type sharedTokenAgent struct {
	prefixScope

	key identity.AgentKey
	// manager and team are the account patterns of the role that issued the token.
	manager, team []string
}

func (a sharedTokenAgent) AgentKey() identity.AgentKey { return a.key }
func (a sharedTokenAgent) ManagerPatterns() []string   { return a.manager }
func (a sharedTokenAgent) TeamPatterns() []string      { return a.team }

// agentWithKey returns an agent whose session has been open for a day.
func agentWithKey(id string) sharedTokenAgent {
	return sharedTokenAgent{prefixScope: prefixScope{""},
		key: identity.AgentKey{ID: id, VerifiedAt: time.Now().Add(-24 * time.Hour)}}
}

// declare declares the account "prod", and returns the reason for a rejection.
func (a sharedTokenAgent) declare(t *testing.T, r *accounts.Registry, d *linkv1.Account) string {
	t.Helper()
	d.Name = "prod"
	agent := &linkv1.Agent{Name: "host of " + a.key.ID, Instance: a.key.ID}
	verdicts, err := r.Declare(t.Context(), agent, a, nil, []*linkv1.Account{d})
	must.NoError(t, err)
	return verdicts[0].GetReason()
}

func (a sharedTokenAgent) expectAccepted(t *testing.T, r *accounts.Registry, d *linkv1.Account) {
	t.Helper()
	if reason := a.declare(t, r, d); reason != "" {
		t.Fatalf("agent %s was rejected: %s", a.key.ID, reason)
	}
}

// replacementPolicy is a policy for all accounts whose replaceAfter can change.
type replacementPolicy struct{ replaceAfter atomic.Int64 }

func newReplacementPolicy(replaceAfter time.Duration) *replacementPolicy {
	p := &replacementPolicy{}
	p.set(replaceAfter)
	return p
}

func (p *replacementPolicy) set(replaceAfter time.Duration) {
	p.replaceAfter.Store(int64(replaceAfter))
}

func (p *replacementPolicy) options() accounts.Options {
	return accounts.Options{PolicyFor: func(string) accounts.Policy {
		return accounts.Policy{ReplaceAfter: time.Duration(p.replaceAfter.Load())}
	}}
}

// expectNoTakeover checks that no declaration gives the account "prod" in cluster a to another key.
func expectNoTakeover(t *testing.T, r *accounts.Registry) {
	t.Helper()
	a, b := clusterNamed("a"), clusterNamed("b")
	for name, d := range map[string]*linkv1.Account{
		"another cluster":       {Cluster: b},
		"the same cluster":      {Cluster: a},
		"no cluster":            {},
		"a former cluster":      {Cluster: b, FormerCluster: a},
		"an unverified cluster": {Cluster: b, FormerCluster: a, ClusterUnverified: true},
		"a dynamic account":     {Cluster: a, Dynamic: 1},
	} {
		if agentWithKey("other").declare(t, r, d) == "" {
			t.Fatalf("another key that declares %s was accepted", name)
		}
	}
}

func TestAgentBinding_RejectsOtherKeysOnEveryBridge(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	policy := newReplacementPolicy(time.Hour)
	r := startRegistryWithOptions(t, d, "b1", policy.options())
	peer := startRegistryWithOptions(t, d, "b2", policy.options())
	agentWithKey("owner").expectAccepted(t, r, &linkv1.Account{Cluster: clusterNamed("a")})
	expectNoTakeover(t, peer)

	addSession(r, "s1", "prod")
	expectNoTakeover(t, r)
	r.Directory().RemoveSession("s1")
	expectNoTakeover(t, r)
	expectNoTakeover(t, startRegistryWithOptions(t, d, "restarted", policy.options()))

	agentWithKey("owner").expectAccepted(t, peer, &linkv1.Account{Cluster: clusterNamed("a")})
	expectMoves(t, d)
}

func TestAgentBinding_RejectsAgentWithoutKey(t *testing.T) {
	t.Parallel()
	r := startRegistryWithOptions(t, storetest.Migrated(t), "b1", newReplacementPolicy(time.Hour).options())
	if reason := agentWithKey("").declare(t, r, &linkv1.Account{}); !strings.Contains(reason, "clouddriver.tls.pin") {
		t.Errorf("got %q, want a rejection with a fix", reason)
	}
}

func TestAgentBinding_BindsExistingAccountAndSurvivesApproval(t *testing.T) {
	t.Parallel()
	policy := newReplacementPolicy(0)
	r := startRegistryWithOptions(t, storetest.Migrated(t), "b1", policy.options())
	agentWithKey("owner").expectAccepted(t, r, &linkv1.Account{Cluster: clusterNamed("a")})
	agentWithKey("replica").expectAccepted(t, r, &linkv1.Account{Cluster: clusterNamed("a")})

	policy.set(time.Hour)
	agentWithKey("owner").expectAccepted(t, r, &linkv1.Account{Cluster: clusterNamed("a")})
	policy.set(0) // A bridge that has not loaded the policy yet must keep the binding.
	agentWithKey("owner").expectAccepted(t, r, &linkv1.Account{Cluster: clusterNamed("a")})
	policy.set(time.Hour)
	_, err := r.AllowClusterMove(t.Context(), "prod", "uid:c")
	must.NoError(t, err)
	expectNoTakeover(t, r)
	agentWithKey("approved").expectAccepted(t, r, &linkv1.Account{Cluster: clusterNamed("c")})
}

func TestAgentBinding_ProtectsDynamicAccount(t *testing.T) {
	t.Parallel()
	r := startRegistryWithOptions(t, storetest.Migrated(t), "b1", newReplacementPolicy(time.Hour).options())
	agentWithKey("hub-1").expectAccepted(t, r, &linkv1.Account{Cluster: clusterNamed("a"), Dynamic: 1})
	agentWithKey("hub-2").expectAccepted(t, r, &linkv1.Account{Cluster: clusterNamed("a"), Dynamic: 1})
	if agentWithKey("other").declare(t, r, &linkv1.Account{Cluster: clusterNamed("a")}) == "" {
		t.Error("an agent took over a dynamic account")
	}
}

func TestAgentBinding_ReplacesOnlyDisconnectedAccount(t *testing.T) {
	t.Parallel()
	const replaceAfter = 2 * time.Second
	d := storetest.Migrated(t)
	policy := newReplacementPolicy(time.Nanosecond)
	r := startRegistryWithOptions(t, d, "b1", policy.options())
	peer := startRegistryWithOptions(t, d, "b2", policy.options())
	agentWithKey("owner").expectAccepted(t, r, &linkv1.Account{Cluster: clusterNamed("a")})
	addSession(r, "s1", "prod")
	must.Eventually(t, time.Minute, "the session is stored", func() bool {
		sessions, err := peer.Directory().QuerySessions(t.Context(), "prod")
		return err == nil && len(sessions) > 0
	})
	expectNoTakeover(t, r)
	expectNoTakeover(t, peer)

	policy.set(replaceAfter)
	rebuilt := func() *linkv1.Account { return &linkv1.Account{Cluster: clusterNamed("b")} }
	rejection := verdictOn(t, peer, "rebuilt", agentWithKey("rebuilt"), nil,
		&linkv1.Account{Name: "prod", Cluster: clusterNamed("b")})
	if !strings.Contains(rejection.GetReason(), "Two agents") {
		t.Errorf("got %q, want a rejection as a duplicate", rejection.GetReason())
	}
	r.Directory().RemoveSession("s1")
	must.Eventually(t, time.Minute, "the waiting agent is due", func() bool {
		must.NoError(t, peer.Directory().Refresh(t.Context()))
		current, err := peer.DecideAgain(t.Context(), rejection)
		return err == nil && current.IsReplacement && peer.IsOutdated(rejection)
	})

	// After an outage, the account's own agent must get the time to reconnect.
	justConnected := agentWithKey("early")
	justConnected.key.VerifiedAt = time.Now().Add(time.Minute)
	if justConnected.declare(t, peer, rebuilt()) == "" {
		t.Fatal("an agent that has just connected replaced the account")
	}
	unverified := &linkv1.Account{Cluster: []string{"ca:b"}, ClusterUnverified: true}
	if agentWithKey("unverified").declare(t, peer, unverified) == "" {
		t.Fatal("an agent that has not identified its cluster replaced the account")
	}

	must.Eventually(t, time.Minute, "the rebuilt cluster is accepted",
		func() bool { return agentWithKey("rebuilt").declare(t, peer, rebuilt()) == "" })
	expectMoves(t, d, `approved=true from="ca:a uid:a" to="ca:b uid:b" policy=replaceAfter`)
	if from := peer.Declaration("prod").GetMovedFrom(); from != nil {
		t.Errorf("the rebuild is reported as an unapproved move from %v", from)
	}

	policy.set(time.Hour)
	must.NoError(t, r.Refresh(t.Context()))
	if agentWithKey("owner").declare(t, r, &linkv1.Account{Cluster: clusterNamed("a")}) == "" {
		t.Error("the previous agent took the account back")
	}
}

// definedAccounts has a dynamic definition for every name.
type definedAccounts struct {
	isTeamOwned, isDeleted bool
	labels                 map[string]string
	// unservable and servableErr are the results of CheckServable.
	unservable               string
	servableErr, describeErr error
	admission                store.AdmissionFunc
}

func (d definedAccounts) Admission() store.AdmissionFunc { return d.admission }

func (d definedAccounts) CheckServable(context.Context, string) (string, error) {
	return d.unservable, d.servableErr
}

func (d definedAccounts) Describe(string) (decision.DynamicAccount, error) {
	return decision.DynamicAccount{Exists: !d.isDeleted, IsTeamOwned: d.isTeamOwned, Labels: d.labels}, d.describeErr
}

func TestAgentBinding_LimitsRemoval(t *testing.T) {
	t.Parallel()
	r := startRegistryWithOptions(t, storetest.Migrated(t), "b1", newReplacementPolicy(time.Hour).options())
	agentWithKey("owner").expectAccepted(t, r, &linkv1.Account{Cluster: clusterNamed("a")})
	if reason := r.RemovalRejection("prod"); reason != "" {
		t.Errorf("a user cannot remove a disconnected account: %s", reason)
	}
	addSession(r, "s", "prod")
	for id, isAllowed := range map[string]bool{"owner": true, "other": false} {
		reason, err := r.CheckAgentRemoval(t.Context(), "prod", identity.AgentKey{ID: id})
		if err != nil || (reason == "") != isAllowed {
			t.Errorf("removal by agent %s: got %q, %v", id, reason, err)
		}
	}
	if reason, err := r.CheckRemoval(t.Context(), "prod"); err != nil || reason == "" {
		t.Errorf("a user can free the name while its agent is connected (%v)", err)
	}
	if err := r.RemoveDynamic(must.Context(t, time.Minute), "prod"); err != nil || !r.Has("prod") {
		t.Errorf("the removal of a dynamic account affected an agent's own account (%v)", err)
	}
}

func TestAgentBinding_ProtectsNameOfUnassignedDynamicAccount(t *testing.T) {
	t.Parallel()
	r := startRegistryWithOptions(t, storetest.Migrated(t), "b1", newReplacementPolicy(time.Hour).options())
	definitions := &definedAccounts{}
	declareDefinedName := func() accounts.Verdict {
		declared := &linkv1.Account{Name: "prod", Cluster: clusterNamed("a")}
		return verdictOn(t, r, "edge", agentWithKey("edge"), definitions, declared)
	}
	rejection := declareDefinedName()
	if !strings.Contains(rejection.GetReason(), "dynamic account") {
		t.Errorf("got %q, want a rejection", rejection.GetReason())
	}
	if r.IsOutdated(rejection) {
		t.Error("the agent is retried although the definition exists")
	}
	definitions.describeErr = io.EOF
	if r.IsOutdated(rejection) {
		t.Error("the agent is retried although the definition is unknown")
	}
	*definitions = definedAccounts{isDeleted: true}
	if !r.IsOutdated(rejection) {
		t.Error("the agent is not retried after the definition was removed")
	}

	agentWithKey("edge").expectAccepted(t, r, &linkv1.Account{Cluster: clusterNamed("a")})
	definitions.isDeleted = false
	if reason := declareDefinedName().GetReason(); reason != "" {
		t.Errorf("a later definition displaced the account's agent: %s", reason)
	}
}

func TestAgentBinding_RejectionDescribesTheConflict(t *testing.T) {
	t.Parallel()
	r := startRegistryWithOptions(t, storetest.Migrated(t), "b1", newReplacementPolicy(time.Hour).options())
	agentWithKey("owner").expectAccepted(t, r, &linkv1.Account{Cluster: clusterNamed("a")})
	expectRejection := func(cluster, want, unwanted string) accounts.Verdict {
		t.Helper()
		declared := &linkv1.Account{Name: "prod", Cluster: clusterNamed(cluster)}
		verdict := verdictOn(t, r, "other", agentWithKey("other"), nil, declared)
		reason := verdict.GetReason()
		if !strings.Contains(reason, want) || strings.Contains(reason, unwanted) {
			t.Errorf("got %q, want %q without %q", reason, want, unwanted)
		}
		return verdict
	}
	expectRejection("b", "waiting is enough", "Two agents")
	expectRejection("a", "different key", "set clouddriver")

	rejection := expectRejection("b", "allow-replacement", "different key")
	if r.IsOutdated(rejection) {
		t.Error("a current rejection is outdated")
	}

	addSession(r, "s1", "prod")
	if !r.IsOutdated(rejection) {
		t.Error("the rejection still describes a rebuild")
	}
	expectRejection("b", "Two agents", "allow-replacement")
	expectRejection("a", "different key", "set clouddriver")
	r.Directory().RemoveSession("s1")
	expectRejection("b", "Two agents", "allow-replacement") // A reconnect does not change the text.
}

// A bridge whose clock is ahead of the database must not take an account from its agent early.
func testLaggingDatabaseClock(t *testing.T, d *storetest.DB) {
	d.RequireMySQL(t, "a session can set its clock")
	opts := newReplacementPolicy(time.Nanosecond).options()
	r := newIdleRegistry(t, d, "b1", opts)
	r.SkipExpiryWarmup()
	agentWithKey("owner").expectAccepted(t, r, &linkv1.Account{Cluster: clusterNamed("a")})

	dsn, err := mysql.ParseDSN(d.DSN)
	must.NoError(t, err)
	dsn.Params = map[string]string{"timestamp": strconv.FormatInt(time.Now().Add(-time.Hour).Unix(), 10)}
	lagging := *d
	lagging.DSN = dsn.FormatDSN()
	ahead := newIdleRegistry(t, &lagging, "b2", opts)
	ahead.SkipExpiryWarmup()
	if agentWithKey("other").declare(t, ahead, &linkv1.Account{Cluster: clusterNamed("b")}) == "" {
		t.Fatal("the account was replaced before the delay had passed on the database clock")
	}
	agentWithKey("other").expectAccepted(t, r, &linkv1.Account{Cluster: clusterNamed("b")})
}
