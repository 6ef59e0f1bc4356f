package accounts_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/admin/accounthealth"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/accessreport"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// twoBridges shares one account, whose agent is connected to the first bridge.
type twoBridges struct {
	t             *testing.T
	first, second *accounts.Registry
}

func startTwoBridges(t *testing.T, d *storetest.DB) twoBridges {
	b := twoBridges{t, startRegistry(t, d, "first", nil), startRegistry(t, d, "second", nil)}
	declare(t, b.first, prefixScope{""}, "prod")
	addSession(b.first, "session", "prod")
	b.expect("")
	return b
}

// expect checks the reason code on both bridges, a day later.
func (b twoBridges) expect(want string) {
	b.t.Helper()
	must.NoError(b.t, b.first.WriteObservations(b.t.Context()))
	must.NoError(b.t, b.second.WriteObservations(b.t.Context()))
	for _, r := range []*accounts.Registry{b.first, b.second} {
		must.NoError(b.t, r.Refresh(b.t.Context()))
		account, _ := r.Get("prod")
		account.OtherBridges = []string{"first"}
		result := accounthealth.Evaluate(accounthealth.Observation{Name: "prod", Registered: &account,
			Now: time.Now().Add(24 * time.Hour), Details: accounthealth.Details{KindsLive: []string{"pod"}}})
		findings := result.Findings()
		got := ""
		for _, f := range findings {
			got += string(f.Code)
		}
		if got != want || strings.Contains(fmt.Sprint(findings), "hunter2") {
			b.t.Errorf("got %v, want %q", findings, want)
		}
	}
}

func (b twoBridges) report(r *accounts.Registry, access *linkv1.AccessReport) {
	b.t.Helper()
	must.NoError(b.t, r.SetFacts(b.t.Context(), &linkv1.Facts{Account: "prod", Access: access}))
}

func accessIn(namespace, letters string) *linkv1.AccessReport {
	return &linkv1.AccessReport{Permissions: []string{"patch deployments.apps", "list pods"},
		Scopes: accessreport.Results{namespace: letters}.Scopes()}
}

func testLostAccess(t *testing.T, d *storetest.DB) {
	b := startTwoBridges(t, d)
	deleted := accessIn("shop", "DD")
	deleted.MissingNamespaces = []string{"shop"}
	for _, step := range []struct {
		name   string
		report *linkv1.AccessReport
		want   string
	}{
		{"read-only", accessIn("shop", "DA"), ""},
		{"pods lost", accessIn("shop", "DD"), "AccessLost"},
		{"agent starts", &linkv1.AccessReport{Pending: true}, "AccessLost"},
		{"discovery unfinished", &linkv1.AccessReport{}, "AccessLost"},
		{"API server hangs", &linkv1.AccessReport{Failure: "x", FailureCode: "Timeout"}, "TimeoutAccessLost"},
		{"older replica", nil, ""},
		{"newer replica", accessIn("shop", "DD"), "AccessLost"},
		{"reviews unavailable", &linkv1.AccessReport{Permissions: []string{"list pods"}}, ""},
		{"still denied", accessIn("shop", "DD"), "AccessLost"},
		{"restored", accessIn("shop", "DA"), ""},
		{"namespace deleted", deleted, "NamespaceMissing"},
		{"namespace removed from the account", accessIn("other", "DD"), ""},
		{"malformed", accessIn("other", "L"), ""},
	} {
		t.Log(step.name)
		b.report(b.first, step.report)
		b.expect(step.want)
	}

	b.report(b.first, accessIn("shop", "AA"))
	b.report(b.second, accessIn("shop", "DA")) // This bridge has not polled the previous report.
	b.expect("AccessLost")
	_, err := b.first.Acknowledge(t.Context(), "prod")
	must.NoError(t, err)
	b.report(b.second, accessIn("shop", "DA"))
	b.expect("")

	b.report(b.second, accessIn("shop", "DD"))
	b.expect("AccessLost")
	b.first.RestoreAccessReport("prod", func() *linkv1.AccessReport { return accessIn("shop", "DA") })
	b.expect("")
}

func testBlockedChange(t *testing.T, d *storetest.DB) {
	b := startTwoBridges(t, d)
	fail := func(message string) {
		failures := []*linkv1.Failure{{Message: message}}
		b.first.ObserveOutcome("prod", "web", true, &linkv1.Outcome{Failures: failures})
		failedAt := time.Now().UnixMilli()
		must.Eventually(t, time.Minute, "the clock advances", func() bool { return time.Now().UnixMilli() > failedAt })
	}
	success := &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE}
	const denial = `secrets "hunter2" is forbidden: User "agent" cannot patch resource "secrets" in API group ""`
	for message, want := range map[string]string{
		denial: "Forbidden",
		`failed calling webhook "policy.example.com": hunter2`:      "APIUnavailable",
		`etcdserver: mvcc: database space exceeded`:                 "ServerError",
		`admission webhook "policy.example.com" denied the request`: "",
		`namespaces "typo" not found`:                               "",
		`pods "hunter2" is forbidden: exceeded quota: small`:        "CreationDenied",
	} {
		fail(message)
		b.first.ObserveOutcome("prod", "web", false, success)
		b.expect(want)
		b.second.ObserveOutcome("prod", "web", true, success)
		b.expect("")
	}

	b.first.ObserveOutcome("prod", "web", false, &linkv1.Outcome{Failures: []*linkv1.Failure{{Message: denial}}})
	b.expect("")

	b.report(b.first, accessIn("shop", "DA"))
	fail(denial)
	b.expect("")

	b.report(b.first, nil)
	fail(denial)
	b.expect("Forbidden")
}

func testCrashLoop(t *testing.T, d *storetest.DB) {
	b := startTwoBridges(t, d)
	endedAt := time.Now()
	crash := func() {
		endedAt = endedAt.Add(time.Second)
		b.first.ObserveSessionEnd(accounts.EndedSession{Accounts: []string{"prod"}, StartedAt: endedAt,
			EndedAt: endedAt})
	}
	crash()
	b.expect("")
	addSession(b.first, "replica", "prod")
	crash()
	b.expect("")

	b.first.Directory().RemoveSession("replica")
	crash()
	b.expect("AgentUnstable")
	b.report(b.first, nil)
	b.expect("AgentUnstable")
	b.first.ObserveRecoveries(time.Now().Add(time.Minute))
	b.expect("")
}

func TestFindings_TakeoverResetsAccessBaseline(t *testing.T) {
	b := startTwoBridges(t, storetest.Migrated(t))
	_, err := b.first.Declare(t.Context(), testAgent, prefixScope{""}, nil,
		[]*linkv1.Account{{Name: "prod", Dynamic: 1}})
	must.NoError(t, err)
	b.report(b.first, accessIn("shop", "AA"))

	declare(t, b.first, prefixScope{""}, "prod")
	b.report(b.first, accessIn("shop", "DA"))
	b.expect("")

	declare(t, b.first, prefixScope{""}, "prod")
	b.report(b.first, accessIn("shop", "DD"))
	b.expect("AccessLost")
}

func TestMayHaveStaleCache_CountsCacheFaults(t *testing.T) {
	for facts, want := range map[*linkv1.Facts]bool{
		{CacheProblems: []*linkv1.CacheProblem{{ReasonCode: "CacheLagging"}}}:     true,
		{CacheProblems: []*linkv1.CacheProblem{{ReasonCode: "CacheMismatch"}}}:    true,
		{CacheProblems: []*linkv1.CacheProblem{{ReasonCode: "ResourcesOmitted"}}}: false,
		{Access: &linkv1.AccessReport{Failure: "timeout"}}:                        true,
	} {
		a := accounts.Account{Facts: facts}
		if a.MayHaveStaleCache() != want {
			t.Errorf("%v: want a stale cache to be %t", facts, want)
		}
	}
}

func TestObserveOutcome_ReportsOnlyFaultsOfCluster(t *testing.T) {
	t.Parallel()
	b := startTwoBridges(t, storetest.Migrated(t))
	failed := func(failure *linkv1.Failure) *linkv1.Outcome {
		return &linkv1.Outcome{Failures: []*linkv1.Failure{failure}}
	}
	denied := func(message string, isTransient bool) *linkv1.Outcome {
		cause := &linkv1.Cause{Type: linkv1.Cause_TYPE_CREATION_DENIED, Message: message, Transient: isTransient}
		return &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE, Causes: []*linkv1.Cause{cause}}
	}
	unavailable := failed(&linkv1.Failure{Code: 503, Message: "hunter2"})
	for _, test := range []struct {
		name       string
		isMutation bool
		outcome    *linkv1.Outcome
		want       string
	}{
		{"a proxy rejects changes", true, unavailable, "RequestFailed"},
		{"a proxy drops changes", true, failed(&linkv1.Failure{Cause: linkv1.Failure_CAUSE_UNREACHABLE}), "RequestFailed"},
		{"an aggregated API fails a read", false, unavailable, ""},
		{"a malformed patch", true, failed(&linkv1.Failure{Code: 500}), ""},
		{"a full pod quota", false, denied("cannot create pods: exceeded quota: small, hunter2", false), "CreationDenied"},
		{"terminating pods hold the quota", false, denied("exceeded quota: small", true), ""},
		{"the pod webhook is down", false, denied(`failed calling webhook "mesh"`, false), "APIUnavailable"},
		{"a policy denies the pods", false, denied("violates PodSecurity", false), ""},
	} {
		t.Log(test.name)
		b.first.ObserveOutcome("prod", "web", test.isMutation, test.outcome)
		b.expect(test.want)
		_, err := b.first.Acknowledge(t.Context(), "prod")
		must.NoError(t, err)
	}

	t.Log("the blocked workload gets its pods")
	b.first.ObserveOutcome("prod", "web", false, denied("exceeded quota: small", false))
	blockedAt := time.Now().UnixMilli()
	must.Eventually(t, time.Minute, "the clock advances", func() bool { return time.Now().UnixMilli() > blockedAt })
	diagnosed := &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE, RestartCount: new(uint64)}
	b.first.ObserveOutcome("prod", "other", false, diagnosed)
	b.first.ObserveOutcome("prod", "web", false, &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE})
	b.expect("CreationDenied")
	b.first.ObserveOutcome("prod", "web", false, diagnosed)
	b.expect("")

	t.Log("an outage explains the failure, and its end clears it")
	b.first.ObserveOutcome("prod", "web", true, unavailable)
	b.expect("RequestFailed")
	b.report(b.first, &linkv1.AccessReport{Failure: "x", FailureCode: "Timeout"})
	b.expect("Timeout")
	b.report(b.first, accessIn("shop", "AA"))
	b.expect("")
}

func TestObserveSessionEnd_ReportsSecondStall(t *testing.T) {
	t.Parallel()
	b := startTwoBridges(t, storetest.Migrated(t))
	stall := func(age time.Duration, endedAt time.Time) {
		b.first.ObserveSessionEnd(accounts.EndedSession{Accounts: []string{"prod"}, StartedAt: endedAt.Add(-age),
			EndedAt: endedAt, HasStalled: true})
	}

	stall(time.Hour, time.Now().Add(-31*time.Second))
	b.expect("")
	stall(30*time.Second, time.Now())
	b.expect("AgentUnstable")
}
