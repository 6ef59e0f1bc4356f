package bridge_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/store/storetest"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// taker is an agent that takes dynamic accounts, or says why not.
type taker struct {
	*bridgetest.Agent

	t *testing.T
}

func come(t *testing.T, b *bridgetest.Bridge, name, zone string) taker {
	hello := bridgetest.Hello(name)
	hello.Agent.Zone = zone
	return taker{b.ConnectAgent(hello), t}
}

// given waits until the agent is given an account.
func (a taker) given(account string) *linkv1.Assign {
	a.t.Helper()
	return a.WaitForFrame("account "+account, func(f *linkv1.SessionDown) bool {
		return f.GetAssign().GetAccount() == account
	}).GetAssign()
}

func (a taker) serves(given *linkv1.Assign) {
	a.t.Helper()
	a.Send(&linkv1.SessionUp{
		Frame: &linkv1.SessionUp_Accounts{
			Accounts: &linkv1.Accounts{Accounts: []*linkv1.Account{{Name: given.GetAccount(),
				Dynamic: given.GetRevision()}}}}})
}

func (a taker) refuses(given *linkv1.Assign, why string) {
	a.t.Helper()
	a.Send(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Assigned{Assigned: &linkv1.Assigned{Account: given.GetAccount(),
		Revision: given.GetRevision(), Problem: why}}})
}

func (a taker) leaves() {
	a.t.Helper()
	a.Send(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Goodbye{Goodbye: &linkv1.Goodbye{}}})
}

// says waits until an account's state and reason are so.
func says(b *bridgetest.Bridge, account string, texts ...string) {
	b.WaitFor(account+" is "+strings.Join(texts, ", "), func() bool {
		_, said := b.Get("/v1/accounts/" + account)
		for _, text := range texts {
			if !strings.Contains(said, text) {
				return false
			}
		}
		return true
	})
}

func activated(t *testing.T, b *bridgetest.Bridge, account string, more ...string) {
	t.Helper()
	b.WaitFor("the accounts are loaded", func() bool { code, _ := b.Get("/v1/accounts"); return code == http.StatusOK })
	if code, said := b.Do(http.MethodPut, "/v1/accounts/"+account+"?activate=true",
		definition(account, more...)); code != http.StatusOK && code != http.StatusAccepted {
		t.Fatal(code, said)
	}
}

func TestAnAgentThatStartsAnewAndCannotReachAClusterAtOnceIsGivenTheAccountAgain(t *testing.T) {
	t.Parallel()
	b := bridgetest.Run(t, bridgetest.NewConfig(t, storetest.Start(t).NewDatabase(t).DSN))
	b.WaitForReady()
	agent := come(t, b, "agent-1", "eu")
	activated(t, b, "prod", `,"zoneId":"eu"`)
	agent.serves(agent.given("prod"))
	says(b, "prod", `"ACTIVE"`)
	agent.leaves()
	agent = come(t, b, "agent-1", "eu")
	agent.refuses(agent.given("prod"), "the API server does not answer")
	agent.serves(agent.given("prod"))
	says(b, "prod", `"ACTIVE"`)

	agent.leaves()
	agent = come(t, b, "agent-1", "eu")
	agent.refuses(agent.given("prod"), "the API server does not answer")
	says(b, "prod", `"ORPHANED"`, "agent-1: the API server does not answer")
	agent.refuses(agent.given("prod"), "the API server does not answer")
	agent.serves(agent.given("prod"))
	says(b, "prod", `"ACTIVE"`)
}

func TestAgentsAtDifferentBridgesRefuseAnAccountTogether(t *testing.T) {
	t.Parallel()
	d := storetest.Start(t).NewDatabase(t)
	cfg, other := bridgetest.NewConfig(t, d.DSN), bridgetest.NewConfig(t, d.DSN)
	other.Name, other.KeyFile = "second", cfg.KeyFile
	first, second := bridgetest.Run(t, cfg), bridgetest.Run(t, other)
	first.WaitForReady()
	second.WaitForReady()
	one, two := come(t, first, "agent-1", "eu"), come(t, second, "agent-2", "eu")
	first.WaitFor("both agents are registered", func() bool { return d.Count(t, "fairlead_agent", "TRUE") == 2 })
	activated(t, first, "prod", `,"zoneId":"eu"`)
	one.refuses(one.given("prod"), "Unauthorized here")
	two.refuses(two.given("prod"), "Unauthorized there")
	says(first, "prod", `"FAILED"`, "agent-1: Unauthorized here", "agent-2: Unauthorized there")
}

func TestADynamicAccountThatAnAgentNowHasInItsFileOutlivesItsDeletion(t *testing.T) {
	t.Parallel()
	b := bridgetest.Run(t, bridgetest.NewConfig(t, storetest.Start(t).NewDatabase(t).DSN))
	b.WaitForReady()
	agent := come(t, b, "agent-1", "eu")
	activated(t, b, "prod", `,"zoneId":"eu"`)
	agent.serves(agent.given("prod"))
	says(b, "prod", `"ACTIVE"`)
	agent.serves(&linkv1.Assign{Account: "prod"}) // as the file has it
	b.WaitFor("the registry is updated", func() bool { return !strings.Contains(declared(b, "prod"), "dynamic") })
	if code, said := b.Do(http.MethodDelete, "/v1/accounts/prod?wait=1m", ""); code != http.StatusOK {
		t.Fatal(code, said)
	}
	if !strings.Contains(declared(b, "prod"), "connected") {
		t.Error("an account that an agent serves was removed from Clouddriver")
	}
}

func TestAnAgentThatStartsAnewServesWhatWasBeforeAChangeThatDoesNotWork(t *testing.T) {
	t.Parallel()
	b := bridgetest.Run(t, bridgetest.NewConfig(t, storetest.Start(t).NewDatabase(t).DSN))
	b.WaitForReady()
	agent := come(t, b, "agent-1", "eu")
	activated(t, b, "prod", `,"zoneId":"eu","namespaces":["before"]`)
	good := agent.given("prod")
	agent.serves(good)
	says(b, "prod", `"ACTIVE"`)
	if code, said := b.Do(http.MethodPut, "/v1/accounts/prod",
		strings.ReplaceAll(definition("prod", `,"namespaces":["after"]`), "s3cret-of-a-cluster",
			"revoked")); code != http.StatusOK {
		t.Fatal(code, said)
	}
	bad := agent.given("prod")
	agent.refuses(bad, "Unauthorized")
	says(b, "prod", `"ACTIVE"`, "the previous revision is still active: agent-1: Unauthorized")

	agent.leaves()
	agent = come(t, b, "agent-1", "eu")
	again := agent.given("prod")
	if again.GetRevision() != good.GetRevision() || !strings.Contains(string(again.GetDefinition()), "before") ||
		!strings.Contains(string(again.GetKubeconfig()), "s3cret-of-a-cluster") {
		t.Errorf("revision %d of %d and %d: %s", again.GetRevision(), good.GetRevision(), bad.GetRevision(),
			again.GetDefinition())
	}
	agent.serves(again)
	if code, said := b.Do(http.MethodPut, "/v1/accounts/prod",
		definition("prod", `,"namespaces":["mended"]`)); code != http.StatusOK {
		t.Fatal(code, said)
	}
	mended := agent.given("prod")
	agent.serves(mended)
	b.WaitFor("the change has taken effect", func() bool {
		_, said := b.Get("/v1/accounts/prod")
		return strings.Contains(said, "mended") && !strings.Contains(said, "Unauthorized") &&
			mended.GetRevision() > bad.GetRevision()
	})
}

func TestAServedAccountMovesToAnotherZoneAtOnceIfAnybodyIsThere(t *testing.T) {
	t.Parallel()
	b := bridgetest.Run(t, bridgetest.NewConfig(t, storetest.Start(t).NewDatabase(t).DSN))
	b.WaitForReady()
	eu, us := come(t, b, "agent-eu", "eu"), come(t, b, "agent-us", "us")
	activated(t, b, "prod", `,"zoneId":"eu"`)
	eu.serves(eu.given("prod"))
	says(b, "prod", `"ACTIVE"`)
	if code, said := b.Do(http.MethodPut, "/v1/accounts/prod",
		definition("prod", `,"zoneId":"su"`)); code != http.StatusConflict ||
		!strings.Contains(said, "no agent is connected in zone") {
		t.Errorf("zone without agents: %d %s", code, said)
	}
	if code, said := b.Do(http.MethodPut, "/v1/accounts/prod",
		definition("prod", `,"zoneId":"us"`)); code != http.StatusOK {
		t.Fatal(code, said)
	}
	given := us.given("prod")
	// The first agent still serves the account, so the move cannot have waited for dynamic.UnservedTime.
	if said := declared(b, "prod"); !strings.Contains(said, `"connected"`) || !strings.Contains(said, "agent-eu") {
		t.Errorf("the account moved only after it was disconnected: %s", said)
	}
	eu.WaitForFrame("the withdrawal", func(f *linkv1.SessionDown) bool {
		return f.GetWithdraw().GetAccount() == "prod"
	})
	us.serves(given)
	says(b, "prod", `"ACTIVE"`, `zone us`, `agent-us`)
}

// declared is what an agent says of an account, as the admin API shows it.
func declared(b *bridgetest.Bridge, account string) string {
	_, said := b.Post("/fairlead.admin.v1.AdminService/GetAccount", `{"name":"`+account+`"}`)
	return said
}
