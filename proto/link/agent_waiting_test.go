package link

import (
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const waitingAccount = "own-00000"

func newAgentWithFacts(t *testing.T) *Agent {
	a, _ := newAgentWithAccounts(t, 1, 0, 1)
	a.SetFacts(&linkv1.Facts{Account: waitingAccount, Namespaces: []string{"shop"}})
	a.Connected(startTime)
	drainSessionFrames(a)
	a.ReceivedSession(startTime, welcomeFrame(&linkv1.Welcome{}))
	drainSessionFrames(a)
	return a
}

// respondToVerdict returns the frames that the agent sends after a verdict.
func respondToVerdict(a *Agent, verdict *linkv1.AccountVerdict) []*linkv1.SessionUp {
	verdict.Account = waitingAccount
	a.ReceivedSession(startTime, &linkv1.SessionDown{Frame: &linkv1.SessionDown_Verdict{Verdict: verdict}})
	frames, _ := drainSessionFrames(a)
	return frames
}

func inheritedAfterReconnect(a *Agent) *linkv1.Account {
	a.Lost(startTime, "the bridge has restarted")
	a.Connected(startTime)
	frames, _ := drainSessionFrames(a)
	a.ReceivedSession(startTime, welcomeFrame(&linkv1.Welcome{}))
	return frames[0].GetHello().GetAccounts()[0].GetInherited()
}

func TestAgent_RepeatsInheritedSettingsWhileWaiting(t *testing.T) {
	a := newAgentWithFacts(t)
	settings := &linkv1.Account{RequiredGroupMembership: []string{"ops"}}

	declared := declaredAccountLists(respondToVerdict(a, &linkv1.AccountVerdict{Waiting: true, Inherited: settings}))
	if len(declared) != 1 || !proto.Equal(declared[0][0].GetInherited(), settings) {
		t.Fatalf("declared %v, want the inherited settings once", declared)
	}
	for _, verdict := range []*linkv1.AccountVerdict{{Waiting: true, Inherited: settings}, {Waiting: true}} {
		if declared := declaredAccountLists(respondToVerdict(a, verdict)); len(declared) > 0 {
			t.Errorf("declared %v after {%v}", declared, verdict)
		}
	}
	if got := inheritedAfterReconnect(a); !proto.Equal(got, settings) {
		t.Errorf("after a reconnect: got {%v}", got)
	}

	respondToVerdict(a, &linkv1.AccountVerdict{Accepted: true})
	if got := inheritedAfterReconnect(a); got != nil {
		t.Errorf("{%v} overrides the declaration of an accepted account", got)
	}
}

// The bridge deletes the facts with an account, and can accept the account again in the same session.
func TestAgent_SendsFactsAgainAfterRejection(t *testing.T) {
	a := newAgentWithFacts(t)
	isFacts := func(f *linkv1.SessionUp) bool { return f.GetFacts() != nil }

	if slices.ContainsFunc(respondToVerdict(a, &linkv1.AccountVerdict{Accepted: true}), isFacts) {
		t.Error("sent the facts twice for an accepted account")
	}
	if !slices.ContainsFunc(respondToVerdict(a, &linkv1.AccountVerdict{Reason: "released", Waiting: true}), isFacts) {
		t.Error("did not send the facts again")
	}
}
