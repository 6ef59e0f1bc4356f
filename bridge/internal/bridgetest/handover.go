package bridgetest

import (
	"github.com/fairlead/fairlead/internal/testing/fakeplugin"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// MatchingAccount returns the declaration that matches a default account of the fake plugin.
func MatchingAccount(name string) *linkv1.Account {
	return &linkv1.Account{Name: name, Cluster: fakeplugin.Cluster{}.IDs(), DefaultNamespace: "default", Metrics: true}
}

// PassHandoverCheck returns the response of a fake agent that has every access.
func PassHandoverCheck(check *linkv1.HandoverCheck, declared *linkv1.Account) *linkv1.SessionUp {
	result := &linkv1.HandoverCheckResult{Id: check.GetId(), Declaration: declared}
	for range check.GetResources() {
		result.DryRuns = append(result.DryRuns, &linkv1.DryRunResult{State: linkv1.DryRunResult_STATE_PASSED})
	}
	return &linkv1.SessionUp{Frame: &linkv1.SessionUp_HandoverCheckResult{HandoverCheckResult: result}}
}

// ConnectWaitingAgent connects a fake agent that has its own token, declares one account and passes handover checks.
func (b *Bridge) ConnectWaitingAgent(name string, declared *linkv1.Account) *Agent {
	b.t.Helper()
	hello := NewHello(name)
	hello.Accounts = []*linkv1.Account{declared}
	a := b.ConnectAgentWithToken(b.Token(declared.GetName()), hello)
	go a.HandleFrames(func(f *linkv1.SessionDown) *linkv1.SessionUp {
		if f.GetHandoverCheck() == nil {
			return nil
		}
		return PassHandoverCheck(f.GetHandoverCheck(), declared)
	})
	return a
}
