package session_test

import (
	"context"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func prodGroups() []groupspec.Spec {
	return []groupspec.Spec{{Name: "fleet", Accounts: []string{"*"}, Labels: map[string]string{"env": "prod"}}}
}

func loadProdGroup(context.Context) ([]groupspec.Spec, error) { return prodGroups(), nil }

// connectWaitingAgent opens a session that serves no account.
func (w *fixture) connectWaitingAgent(token identity.TokenSpec) (*fakeAgent, store.Agent) {
	id, secret, err := w.tokens.CreateFromSpec(w.t.Context(), token)
	must.NoError(w.t, err)
	a := w.open("Bearer " + secret)
	a.listen()
	a.mustSend(helloFrame(id, nil))
	welcome := a.awaitFrame("welcome", func(f *linkv1.SessionDown) bool { return f.GetWelcome() != nil }).GetWelcome()
	go a.sendHeartbeats()
	return a, store.Agent{Name: "waiting", SessionID: welcome.GetSession(), BridgeName: welcome.GetBridge()}
}

func (w *fixture) startHandoverCheck(ctx context.Context, agent store.Agent, check *linkv1.HandoverCheck) <-chan error {
	done := make(chan error, 1)
	go func() {
		_, err := w.service.HandoverChecks.Check(ctx, agent, check)
		done <- err
	}()
	return done
}

func (a *fakeAgent) awaitHandoverCheck() *linkv1.HandoverCheck {
	isCheck := func(f *linkv1.SessionDown) bool { return f.GetHandoverCheck() != nil }
	return a.awaitFrame("the handover check", isCheck).GetHandoverCheck()
}

func (a *fakeAgent) sendHandoverResult(check *linkv1.HandoverCheck) {
	result := &linkv1.HandoverCheckResult{Id: check.GetId(), Declaration: &linkv1.Account{Name: check.GetAccount()}}
	a.mustSend(&linkv1.SessionUp{Frame: &linkv1.SessionUp_HandoverCheckResult{HandoverCheckResult: result}})
}

func TestCheckHandover_ReachesAgentOfAnyBridge(t *testing.T) {
	t.Parallel()
	p := newRelayPair(t, storetest.Migrated(t))
	p.relay.waitFor("the other bridge", func() bool { return len(p.relay.directory.OtherBridges()) == 1 })
	ctx := t.Context()
	token := identity.TokenSpec{Patterns: []string{"prod"}}
	teamToken := identity.TokenSpec{Patterns: []string{"prod"}, IssuerPatterns: []string{"prod"}}
	managerToken := identity.TokenSpec{Patterns: []string{"prod"}, ManagerPatterns: []string{"prod"}}
	prod := &linkv1.HandoverCheck{Account: "prod"}
	expectError := func(done <-chan error, want string) {
		t.Helper()
		if err := must.Receive(t, waitTimeout, want, done); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}

	for _, caller := range []*fixture{p.home, p.relay} {
		a, agent := p.home.connectWaitingAgent(token)
		first := caller.startHandoverCheck(must.Context(t, waitTimeout), agent, prod)
		firstCheck := a.awaitHandoverCheck()
		if timeout := int64(firstCheck.GetTimeoutMs()); timeout == 0 || timeout >= waitTimeout.Milliseconds() {
			t.Errorf("the timeout is %d ms, want slightly less than %s", timeout, waitTimeout)
		}
		second := caller.startHandoverCheck(ctx, agent,
			&linkv1.HandoverCheck{Account: "prod", Resources: []*linkv1.DeployedResource{{}}})
		a.sendHandoverResult(a.awaitHandoverCheck())
		expectError(second, "0 dry runs instead of 1")
		a.sendHandoverResult(firstCheck)
		must.NoError(t, must.Receive(t, waitTimeout, "the result", first))

		// An operator's agent may receive a kubeconfig, and a result with a problem needs no declaration.
		failed := caller.startHandoverCheck(ctx, agent,
			&linkv1.HandoverCheck{Account: "prod", Assign: &linkv1.Assign{Account: "prod"}})
		a.mustSend(&linkv1.SessionUp{Frame: &linkv1.SessionUp_HandoverCheckResult{
			HandoverCheckResult: &linkv1.HandoverCheckResult{Id: a.awaitHandoverCheck().GetId(), Problem: "denied"}}})
		must.NoError(t, must.Receive(t, waitTimeout, "the result", failed))

		expectError(caller.startHandoverCheck(ctx, agent, &linkv1.HandoverCheck{Account: "other"}), "not authorized")

		interrupted := caller.startHandoverCheck(ctx, agent, prod)
		a.awaitHandoverCheck()
		a.disconnect()
		expectError(interrupted, "the agent disconnected")

		agent.SessionID = "unknown"
		expectError(caller.startHandoverCheck(ctx, agent, prod), "the agent disconnected")

		_, agent = p.home.connectWaitingAgent(teamToken)
		withKubeconfig := &linkv1.HandoverCheck{Account: "prod", Assign: &linkv1.Assign{Account: "prod"}}
		expectError(caller.startHandoverCheck(ctx, agent, withKubeconfig), "a team issued")

		a, agent = p.home.connectWaitingAgent(managerToken)
		withKubeconfig.Assign.Definition = []byte(`{"labels":{"env":"prod"}}`)
		expectError(caller.startHandoverCheck(ctx, agent, withKubeconfig), "a manager role issued")

		withKubeconfig.Assign.Definition = []byte(`{"labels":7}`)
		expectError(caller.startHandoverCheck(ctx, agent, withKubeconfig), "cannot read the account's labels")
		ofOtherAccount := &linkv1.HandoverCheck{Account: "prod", Assign: &linkv1.Assign{Account: "other"}}
		expectError(caller.startHandoverCheck(ctx, agent, ofOtherAccount), `definition of account "other"`)

		misnamed := caller.startHandoverCheck(ctx, agent, prod)
		a.sendHandoverResult(&linkv1.HandoverCheck{Id: a.awaitHandoverCheck().GetId(), Account: "other"})
		expectError(misnamed, "lacks the account's declaration")

		withKubeconfig.Assign.Definition = []byte(`{}`)
		outsideGroup := caller.startHandoverCheck(ctx, agent, withKubeconfig)
		a.sendHandoverResult(a.awaitHandoverCheck())
		must.NoError(t, must.Receive(t, waitTimeout, "the result", outsideGroup))

		_, agent = p.home.connectWaitingAgent(identity.TokenSpec{Patterns: []string{sharedTokenAccount}})
		shared := &linkv1.HandoverCheck{Account: sharedTokenAccount,
			Assign: &linkv1.Assign{Account: sharedTokenAccount}}
		expectError(caller.startHandoverCheck(ctx, agent, shared), identity.OwnAccountsOnlyReason)
	}

	expectError(p.relay.startHandoverCheck(ctx, store.Agent{BridgeName: "gone"}, prod), "bridge gone is not running")
	p.home.waitFor("the other bridge", func() bool { return len(p.home.directory.OtherBridges()) == 1 })
	expectError(p.home.startHandoverCheck(ctx, store.Agent{BridgeName: "relay"}, prod), "has no peer address")
	p.peers.replace(t, func(grpc.ServiceRegistrar) {})
	expectError(p.relay.startHandoverCheck(ctx, store.Agent{BridgeName: "home"}, prod), "bridge home did not respond")
}
