package bridge_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// dynamicAgent is a fake agent that accepts or rejects dynamic accounts.
type dynamicAgent struct {
	*bridgetest.Agent

	t *testing.T
}

func connectDynamicAgent(t *testing.T, b *bridgetest.Bridge, name, zone string) dynamicAgent {
	hello := bridgetest.NewHello(name)
	hello.Agent.Zone = zone
	return dynamicAgent{b.ConnectAgent(hello), t}
}

// waitForAssignment waits until the account is assigned to the agent.
func (a dynamicAgent) waitForAssignment(account string) *linkv1.Assign {
	a.t.Helper()
	return a.WaitForFrame("account "+account, func(f *linkv1.SessionDown) bool {
		return f.GetAssign().GetAccount() == account
	}).GetAssign()
}

func (a dynamicAgent) accept(assignment *linkv1.Assign) {
	a.t.Helper()
	a.Send(&linkv1.SessionUp{
		Frame: &linkv1.SessionUp_Accounts{
			Accounts: &linkv1.Accounts{Accounts: []*linkv1.Account{{Name: assignment.GetAccount(),
				Dynamic: assignment.GetRevision()}}}}})
}

func (a dynamicAgent) reject(assignment *linkv1.Assign, reason string) {
	a.t.Helper()
	a.Send(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Assigned{Assigned: &linkv1.Assigned{
		Account: assignment.GetAccount(), Revision: assignment.GetRevision(), Problem: reason}}})
}

func (a dynamicAgent) disconnect() {
	a.t.Helper()
	a.Send(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Goodbye{Goodbye: &linkv1.Goodbye{}}})
}

// waitForAccountStatus waits until the dynamic account's API response contains all texts, such as a state and a reason.
func waitForAccountStatus(b *bridgetest.Bridge, account string, texts ...string) {
	b.WaitFor(account+" is "+strings.Join(texts, ", "), func() bool {
		_, body := b.Get("/v1/accounts/" + account)
		for _, text := range texts {
			if !strings.Contains(body, text) {
				return false
			}
		}
		return true
	})
}

func activateAccount(t *testing.T, b *bridgetest.Bridge, account string, extraFields ...string) {
	t.Helper()
	b.WaitFor("the accounts are loaded", func() bool { code, _ := b.Get("/v1/accounts"); return code == http.StatusOK })
	if code, body := b.Do(http.MethodPut, "/v1/accounts/"+account+"?activate=true",
		accountDefinition(account, extraFields...)); code != http.StatusOK && code != http.StatusAccepted {
		t.Fatal(code, body)
	}
}

func TestAssignment_RetriesAfterRestartedAgentRejects(t *testing.T) {
	t.Parallel()
	b := bridgetest.Run(t, bridgetest.NewConfig(t, storetest.Migrated(t).DSN))
	b.WaitForReady()
	agent := connectDynamicAgent(t, b, "agent-1", "eu")
	activateAccount(t, b, "prod", `,"zoneId":"eu"`)
	agent.accept(agent.waitForAssignment("prod"))
	waitForAccountStatus(b, "prod", `"ACTIVE"`)
	agent.disconnect()
	agent = connectDynamicAgent(t, b, "agent-1", "eu")
	agent.reject(agent.waitForAssignment("prod"), "the API server does not answer")
	agent.accept(agent.waitForAssignment("prod"))
	waitForAccountStatus(b, "prod", `"ACTIVE"`)

	agent.disconnect()
	agent = connectDynamicAgent(t, b, "agent-1", "eu")
	agent.reject(agent.waitForAssignment("prod"), "the API server does not answer")
	waitForAccountStatus(b, "prod", `"ORPHANED"`, "agent-1: the API server does not answer")
	agent.reject(agent.waitForAssignment("prod"), "the API server does not answer")
	agent.accept(agent.waitForAssignment("prod"))
	waitForAccountStatus(b, "prod", `"ACTIVE"`)
}

func TestAssignment_CombinesRejectionsAcrossBridges(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	cfg, other := bridgetest.NewConfig(t, d.DSN), bridgetest.NewConfig(t, d.DSN)
	other.Name, other.KeyFile = "second", cfg.KeyFile
	first, second := bridgetest.Run(t, cfg), bridgetest.Run(t, other)
	first.WaitForReady()
	second.WaitForReady()
	agent1, agent2 := connectDynamicAgent(t, first, "agent-1", "eu"), connectDynamicAgent(t, second, "agent-2", "eu")
	first.WaitFor("both agents are registered", func() bool { return d.CountRows(t, "fairlead_agent", "TRUE") == 2 })
	activateAccount(t, first, "prod", `,"zoneId":"eu"`)
	agent1.reject(agent1.waitForAssignment("prod"), "Unauthorized here")
	agent2.reject(agent2.waitForAssignment("prod"), "Unauthorized there")
	waitForAccountStatus(first, "prod", `"FAILED"`, "agent-1: Unauthorized here", "agent-2: Unauthorized there")
}

func TestDynamicAccount_DeleteKeepsAccountMovedToAgentConfig(t *testing.T) {
	t.Parallel()
	b := bridgetest.Run(t, bridgetest.NewConfig(t, storetest.Migrated(t).DSN))
	b.WaitForReady()
	agent := connectDynamicAgent(t, b, "agent-1", "eu")
	activateAccount(t, b, "prod", `,"zoneId":"eu"`)
	agent.accept(agent.waitForAssignment("prod"))
	waitForAccountStatus(b, "prod", `"ACTIVE"`)
	// Declare the account without a revision, as the agent configuration does.
	agent.accept(&linkv1.Assign{Account: "prod"})
	b.WaitFor("the registry is updated", func() bool { return !strings.Contains(getAccountJSON(b, "prod"), "dynamic") })
	if code, body := b.Do(http.MethodDelete, "/v1/accounts/prod?wait=1m", ""); code != http.StatusOK {
		t.Fatal(code, body)
	}
	if !strings.Contains(getAccountJSON(b, "prod"), "connected") {
		t.Error("an account that an agent serves was removed from Clouddriver")
	}
}

func TestAssignment_RestartedAgentGetsLastWorkingRevision(t *testing.T) {
	t.Parallel()
	b := bridgetest.Run(t, bridgetest.NewConfig(t, storetest.Migrated(t).DSN))
	b.WaitForReady()
	agent := connectDynamicAgent(t, b, "agent-1", "eu")
	activateAccount(t, b, "prod", `,"zoneId":"eu","namespaces":["before"]`)
	good := agent.waitForAssignment("prod")
	agent.accept(good)
	waitForAccountStatus(b, "prod", `"ACTIVE"`)
	if code, body := b.Do(http.MethodPut, "/v1/accounts/prod",
		strings.ReplaceAll(accountDefinition("prod", `,"namespaces":["after"]`), "s3cret-of-a-cluster",
			"revoked")); code != http.StatusOK {
		t.Fatal(code, body)
	}
	bad := agent.waitForAssignment("prod")
	agent.reject(bad, "Unauthorized")
	waitForAccountStatus(b, "prod", `"ACTIVE"`, "the previous revision is still active: agent-1: Unauthorized")

	agent.disconnect()
	agent = connectDynamicAgent(t, b, "agent-1", "eu")
	reassigned := agent.waitForAssignment("prod")
	if reassigned.GetRevision() != good.GetRevision() || !strings.Contains(string(reassigned.GetDefinition()),
		"before") ||
		!strings.Contains(string(reassigned.GetKubeconfig()), "s3cret-of-a-cluster") {
		t.Errorf("revision %d of %d and %d: %s", reassigned.GetRevision(), good.GetRevision(), bad.GetRevision(),
			reassigned.GetDefinition())
	}
	agent.accept(reassigned)
	if code, body := b.Do(http.MethodPut, "/v1/accounts/prod",
		accountDefinition("prod", `,"namespaces":["mended"]`)); code != http.StatusOK {
		t.Fatal(code, body)
	}
	fixed := agent.waitForAssignment("prod")
	agent.accept(fixed)
	b.WaitFor("the change has taken effect", func() bool {
		_, body := b.Get("/v1/accounts/prod")
		return strings.Contains(body, "mended") && !strings.Contains(body, "Unauthorized") &&
			fixed.GetRevision() > bad.GetRevision()
	})
}

func TestAssignment_MovesImmediatelyToZoneWithAgent(t *testing.T) {
	t.Parallel()
	b := bridgetest.Run(t, bridgetest.NewConfig(t, storetest.Migrated(t).DSN))
	b.WaitForReady()
	eu, us := connectDynamicAgent(t, b, "agent-eu", "eu"), connectDynamicAgent(t, b, "agent-us", "us")
	activateAccount(t, b, "prod", `,"zoneId":"eu"`)
	eu.accept(eu.waitForAssignment("prod"))
	waitForAccountStatus(b, "prod", `"ACTIVE"`)
	if code, body := b.Do(http.MethodPut, "/v1/accounts/prod",
		accountDefinition("prod", `,"zoneId":"su"`)); code != http.StatusConflict ||
		!strings.Contains(body, "no agent is connected in zone") {
		t.Errorf("zone without agents: %d %s", code, body)
	}
	if code, body := b.Do(http.MethodPut, "/v1/accounts/prod",
		accountDefinition("prod", `,"zoneId":"us"`)); code != http.StatusOK {
		t.Fatal(code, body)
	}
	assignment := us.waitForAssignment("prod")
	// The first agent still serves the account, so the move cannot have waited for the account to be disconnected.
	if body := getAccountJSON(b, "prod"); !strings.Contains(body, `"connected"`) || !strings.Contains(body, "agent-eu") {
		t.Errorf("the account moved only after it was disconnected: %s", body)
	}
	eu.WaitForFrame("the withdrawal", func(f *linkv1.SessionDown) bool {
		return f.GetWithdraw().GetAccount() == "prod"
	})
	us.accept(assignment)
	waitForAccountStatus(b, "prod", `"ACTIVE"`, `zone us`, `agent-us`)
}

// getAccountJSON returns the admin API's GetAccount response.
func getAccountJSON(b *bridgetest.Bridge, account string) string {
	_, body := b.Post("/fairlead.admin.v1.AdminService/GetAccount", `{"name":"`+account+`"}`)
	return body
}
