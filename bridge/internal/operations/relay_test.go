package operations

import (
	"io"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func testTakeOverRelayedOperation(t *testing.T, d *storetest.DB) {
	w := newFixture(t, d, time.Hour)
	agent := w.connect("s", "i", "a")
	for id, isRelayClosed := range map[string]bool{"of a killed peer": true, "of a frozen peer": false} {
		relay, err := w.OpenRelay("s")
		must.NoError(t, err)
		must.NoError(t, relay.HandleFrame(&linkv1.OperationDown{Id: id, Frame: &linkv1.OperationDown_Start{
			Start: &linkv1.Start{Account: "a", Operation: newGet("x"), Mutation: true}}}))
		agent.expectStart("the peer's operation")
		if isRelayClosed {
			relay.Close()
		}
		ended := w.runAsync(t.Context(), "a", newGet("x"), call.Options{IsMutation: true, OperationID: id}, io.Discard)
		agent.expectStart("the same operation from this bridge")
		agent.sendOutcome(id, doneOutcome())
		if r := must.Receive(t, waitTimeout, "the result", ended); r.outcome.GetState() != linkv1.Outcome_STATE_DONE {
			t.Errorf("operation %s: %v, %v", id, r.outcome, r.err)
		}
	}
}
