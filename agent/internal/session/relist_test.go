package session

import (
	"slices"
	"sync"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestRelist_SendsNoResultAfterWatchesStop(t *testing.T) {
	b := newFakeBridge(t)
	a := startAgent(t, b.address, nil)
	p := b.nextSession()
	p.sendWelcome(1 << 20)
	must.Receive(t, waitTimeout, "the operations stream", p.operations)
	must.Receive(t, waitTimeout, "the watches to start", a.sink)
	a.lookupAccount("a").cancelWatches()
	var wg sync.WaitGroup
	a.startRelist(&wg, &linkv1.Relist{Account: "a", Id: 1, TimeoutMs: 60_000})
	wg.Wait()
	a.stop()
	first := must.ReceiveFirst(t, waitTimeout, "goodbye", p.up,
		func(f *linkv1.SessionUp) bool { return f.GetGoodbye() != nil || f.GetRelisted() != nil })
	if first.GetRelisted() != nil {
		t.Errorf("an interrupted relist reported the result %v", first)
	}
	p.end()
}

func TestRelist_ReportsKindsThatStayIncomplete(t *testing.T) {
	a, backend := newAttachedAccount(t)
	a.SetWatchedKinds([]cats.Type{"pod", "service"})
	a.Begin("service")
	a.MarkSynced("service")
	backend.listFailures = []*linkv1.ListFailure{{Type: "pod"}, {Type: "service"}}

	s := a.session
	s.receiveFrame(&linkv1.SessionDown{Frame: &linkv1.SessionDown_Relist{
		Relist: &linkv1.Relist{Account: "a", Id: 1, TimeoutMs: 60_000}}})
	s.handlePendingActions(t.Context())
	got := nextFrame(s, s.nextSessionFrame).GetRelisted()
	want := []string{"applications", "clusters", "pod"}
	if len(got.GetFailures()) != 2 || !slices.Equal(got.GetIncompleteTypes(), want) {
		t.Errorf("got %v, want two failures and the incomplete types %q", got, want)
	}
}
