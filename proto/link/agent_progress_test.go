package link

import (
	"slices"
	"testing"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestAgent_ReportsTypesThatAreNotLive(t *testing.T) {
	a, served := newAgentWithAccounts(t, 1, 0, 1)
	account := served[0].Account.GetName()
	receive := func(frame *linkv1.SessionDown) { a.ReceivedSession(startTime, frame) }
	attach := func(epoch uint64) {
		a.Connected(startTime)
		drainSessionFrames(a)
		receive(welcomeFrame(&linkv1.Welcome{InventoryCredit: 1 << 20}))
		receive(&linkv1.SessionDown{Frame: &linkv1.SessionDown_Attached{
			Attached: &linkv1.Attached{Account: account, Epoch: epoch, Continues: epoch > 1}}})
	}
	compare := func() { // The database is empty, so the comparison needs no bridge.
		receive(&linkv1.SessionDown{Frame: &linkv1.SessionDown_Survey{
			Survey: &linkv1.Survey{Account: account, Epoch: a.accounts[account].epoch}}})
		a.NextInventory()
	}
	expectPending := func(step string, want ...string) {
		t.Helper()
		var last *linkv1.SyncProgress
		for frame := a.NextSession(); frame != nil; frame = a.NextSession() {
			if progress := frame.GetSyncProgress(); progress != nil {
				last = progress
			}
		}
		if last == nil || !slices.Equal(last.GetPendingTypes(), want) {
			t.Fatalf("%s: got the report %v, want the types %v", step, last, want)
		}
	}

	attach(1)
	a.Watches(account, []string{"job", "pod", "service"})
	expectPending("before the lists", "job", "pod", "service")

	a.Live(startTime, account, "service")
	a.Dropped(startTime, account, "job")
	compare()
	a.PartlyLive(account, "pod")
	a.Tick(startTime)
	expectPending("while a namespace is being listed", "pod")

	a.Live(startTime, account, "pod")
	attach(2)
	expectPending("after a reconnect, before the comparison", "pod")
	compare()
	expectPending("after the comparison")

	a.Watches(account, []string{"pod", "service", "Widget.example.com"})
	expectPending("with a new CRD", "Widget.example.com")
	a.NotLive(account, "service")
	a.Tick(startTime)
	expectPending("during a relist", "Widget.example.com", "service")
}
