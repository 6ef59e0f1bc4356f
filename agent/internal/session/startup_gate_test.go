package session

import (
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

func TestStartupGate_ProtectsAccountsOfOtherReplicas(t *testing.T) {
	served := map[string]bool{"a": true}
	for name, c := range map[string]struct {
		code                                 reasoncode.Code
		served                               map[string]bool
		loadedCount                          int
		isOldBridge, wantOpen, wantOpenLater bool
	}{
		"sealed":          {code: reasoncode.VaultSealed, served: served, loadedCount: 9},
		"no response yet": {code: reasoncode.VaultSealed},
		"only account":    {code: reasoncode.SecretUnreadable, served: served},
		"one of many":     {code: reasoncode.SecretUnreadable, served: served, loadedCount: 9, wantOpenLater: true},
		"wrong region": {code: reasoncode.SecretStoreUnavailable, served: served, loadedCount: 9,
			wantOpenLater: true},
		"loading": {code: reasoncode.Progressing, served: map[string]bool{"a": false}, loadedCount: 9,
			wantOpenLater: true},
		"old bridge": {code: reasoncode.VaultSealed, isOldBridge: true, wantOpen: true, wantOpenLater: true},
		"not served": {code: reasoncode.VaultSealed, served: map[string]bool{"a": false},
			wantOpen: true, wantOpenLater: true},
	} {
		var g startupGate
		g.reset(!c.isOldBridge)
		g.setServedElsewhere(c.served)
		problems := []*linkv1.Problem{
			{Type: linkv1.Problem_TYPE_ACCOUNT_NOT_LOADED, Account: "a", ReasonCode: string(c.code)}}
		now := time.Now()
		first := g.check(now, problems, c.loadedCount)
		later := g.check(now.Add(accountLoadTimeout), problems, c.loadedCount)
		if (first == "") != c.wantOpen || (later == "") != c.wantOpenLater {
			t.Errorf("%s: got %q, and later %q", name, first, later)
		}
		if reason := g.check(now, nil, 1) + g.check(now, problems, 0); reason != "" {
			t.Errorf("%s: the gate is closed after every account was loaded: %s", name, reason)
		}
	}
}

func TestStartupGate_WaitsForRejectedAccountOfOtherAgent(t *testing.T) {
	for name, c := range map[string]struct {
		response                map[string]bool
		wantOpen, wantOpenLater bool
	}{
		"existing account": {response: map[string]bool{"a": true}},
		"new name":         {response: map[string]bool{"a": false}, wantOpen: true, wantOpenLater: true},
		"not authorized":   {wantOpenLater: true},
	} {
		var g startupGate
		g.reset(true)
		g.setServedElsewhere(c.response)
		problems := []*linkv1.Problem{{Type: linkv1.Problem_TYPE_ACCOUNT_NOT_LOADED, Account: "a",
			ReasonCode: string(reasoncode.DeclarationRejected)}}

		now := time.Now()
		first := g.check(now, problems, 9)
		later := g.check(now.Add(accountLoadTimeout), problems, 9)
		if (first == "") != c.wantOpen || (later == "") != c.wantOpenLater {
			t.Errorf("%s: got %q, and later %q", name, first, later)
		}
	}
}

func TestReadiness_WaitsUntilBridgeAcceptsAccount(t *testing.T) {
	b := newFakeBridge(t)
	a := startAgent(t, b.address, func(c *Config, _ *fakeBackend) {
		c.ListProblems = func() []*linkv1.Problem { return nil }
	})
	notReadyReason := func() string {
		checks := a.ReadinessChecks()
		return checks[len(checks)-1].Problem
	}
	p := b.nextSession()
	p.receiveHello()
	p.send(&linkv1.SessionDown{Frame: &linkv1.SessionDown_Welcome{Welcome: &linkv1.Welcome{
		Capability: uint32(link.Current), MaximumFrameBytes: link.MaxFrameBytes,
		CatsFormat: cats.Format, SessionSecret: p.secret, AcceptsProblemReports: true,
		HeartbeatIntervalMs: 15_000, SilenceMs: 60_000, InventoryCredit: 1 << 20, MaximumBodyBytes: 1 << 20}}})
	must.Eventually(t, waitTimeout, "the agent is connected", func() bool { return a.State().Connected })
	if notReadyReason() == "" {
		t.Fatal("the agent is ready before the bridge has accepted its account")
	}

	p.send(&linkv1.SessionDown{Frame: &linkv1.SessionDown_Verdict{
		Verdict: &linkv1.AccountVerdict{Account: "a", Reason: "not yours"}}})
	must.Eventually(t, waitTimeout, "the probe shows the rejection", func() bool {
		return strings.Contains(notReadyReason(), "not yours")
	})

	p.sendAttached(1)
	must.Eventually(t, waitTimeout, "the agent is ready", func() bool { return notReadyReason() == "" })
}

func TestStartupGate_IgnoresVerdictsOnceOpen(t *testing.T) {
	var g startupGate
	g.recordVerdict(&linkv1.AccountVerdict{Account: "rejected"})
	if reason := g.check(time.Now(), nil, 1); reason != "" {
		t.Fatal(reason)
	}

	if rejected, undecided := g.findUnaccepted([]string{"rejected", "new"}); len(rejected)+len(undecided) > 0 {
		t.Errorf("got the problems %v and %v", rejected, undecided)
	}
	g.recordVerdict(&linkv1.AccountVerdict{Account: "new"})
	if g.verdicts["new"] != nil {
		t.Error("the open gate accumulates verdicts")
	}
}
