package peer_test

import (
	"io"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/invariant"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// testSessionEndsDuringStart ends an idle session while a change is on its way from the other bridge. The agent never
// received the change, so its outcome is not unknown, and the agent's next process must run it.
func testSessionEndsDuringStart(t *testing.T, local, remote *testBridge) {
	invariant.AtMostOnce(t)
	a := remote.connect("s", "i")
	must.Eventually(t, waitTimeout, "the account is known here", func() bool {
		_, found := local.registry.Get("a")
		return found
	})
	disconnected := make(chan struct{})
	remote.onStartFrame.Store(new(func() {
		remote.onStartFrame.Store(nil)
		a.disconnect()
		close(disconnected)
	}))
	result := local.runAsync(t.Context(), asMutation, io.Discard)
	must.Receive(t, waitTimeout, "the end of the session", disconnected)
	next := local.connect("s2", "j")
	id, _ := next.expectStart("the change")
	next.complete(id)
	expectSuccess(t, "the change", result)
	if f := a.NextFrame(); f != nil {
		t.Errorf("the ended session got %v", f)
	}
}
