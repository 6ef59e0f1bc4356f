package bridge_test

import (
	"slices"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// connectFakeAgent starts an agent in zone "eu" whose accounts have the label env=prod, and waits until they are
// connected.
func connectFakeAgent(t *testing.T, b *bridgetest.Bridge, handle func(*linkv1.Start) (string, *linkv1.Failure),
	accounts ...string) *bridgetest.Agent {
	t.Helper()
	hello := bridgetest.NewHello("agent-"+accounts[0], accounts...)
	hello.Agent.Zone = "eu"
	for _, account := range hello.GetAccounts() {
		account.Labels = map[string]string{"env": "prod"}
	}
	agent := b.ConnectAgent(hello)
	agent.HandleOperations(handle)
	b.WaitFor("the accounts are connected", func() bool {
		var list adminv1.ListAccountsResponse
		callAdmin(t, b, "ListAccounts", "{}", &list)
		connected := 0
		for _, account := range list.GetAccounts() {
			if slices.Contains(accounts, account.GetName()) && account.GetState() == "connected" {
				connected++
			}
		}
		return connected == len(accounts)
	})
	return agent
}
