package link

import (
	"testing"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestAgent_SendsChangesOfPartlyLiveType(t *testing.T) {
	a, served := newAgentWithAccounts(t, 1, 0, 1)
	account := served[0].Account.GetName()
	a.Connected(startTime)
	drainSessionFrames(a)
	a.ReceivedSession(startTime, welcomeFrame(&linkv1.Welcome{}))
	a.ReceivedSession(startTime, &linkv1.SessionDown{Frame: &linkv1.SessionDown_Verdict{
		Verdict: &linkv1.AccountVerdict{Account: account, Accepted: true}}})
	a.ReceivedSession(startTime, &linkv1.SessionDown{Frame: &linkv1.SessionDown_Attached{
		Attached: &linkv1.Attached{Account: account, Epoch: 1}}})
	a.Watches(account, []string{"pod"})
	expectQueued := func(name string, want int) {
		t.Helper()
		a.Put(account, []*linkv1.Change{{Change: &linkv1.Change_PutRow{PutRow: &linkv1.Row{
			Key: &linkv1.Key{Type: "pod", Scope: "shop", Name: name}, Body: []byte("{}")}}}})
		if got, _ := a.Outbox(account); got != want {
			t.Errorf("%d changes are queued after pod %q, want %d", got, name, want)
		}
	}
	expectQueued("in the initial list", 0)
	a.PartlyLive(account, "pod")
	expectQueued("in a watched namespace", 1)
	a.NotLive(account, "pod")
	expectQueued("in the next list", 1)
}
