package link

import (
	"math"
	"testing"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func receivedFrame(id string) *linkv1.OperationDown {
	return &linkv1.OperationDown{Id: id, Frame: &linkv1.OperationDown_Received{Received: &linkv1.Received{}}}
}

func TestLedger_DiscardsOutputThatNoCallerCanReceive(t *testing.T) {
	a, now := newConnectedAgent(t, LedgerConfig{})
	a.ReceivedOperation(now, newStartFrame("abandoned", true, 0, 0))
	a.ReceivedOperation(now, receivedFrame("abandoned"))
	a.ReceivedOperation(now, newStartFrame("finished", true, 0, 100))
	a.Finish(now, "finished", &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE})

	if a.OutputCapacity("abandoned") == 0 {
		t.Error("an abandoned mutation waits for credit that never arrives")
	}
	for _, id := range []string{"abandoned", "finished", "unknown"} {
		a.Output(id, []byte("text"))
		if _, _, bytes := a.Ledger(); bytes > 0 {
			t.Fatalf("%d bytes are buffered for the %s operation", bytes, id)
		}
	}
}

func TestLedger_ResendsUnconsumedOutput(t *testing.T) {
	a, now := newConnectedAgent(t, LedgerConfig{})
	a.ReceivedOperation(now, newStartFrame("op", true, 0, 100))
	a.Output("op", []byte("text"))
	drainOperationFrames(a)

	a.Lost(now, "")
	connectAgent(a, now)
	a.ReceivedOperation(now, newStartFrame("op", true, 0, 100))
	if output, _ := drainOperationFrames(a); string(output) != "text" {
		t.Errorf("resent %q", output)
	}
}

func TestLedger_LimitsOutputDespiteUnlimitedCredit(t *testing.T) {
	a, now := newConnectedAgent(t, LedgerConfig{})
	a.ReceivedOperation(now, newStartFrame("op", true, 0, math.MaxUint64))
	a.ReceivedOperation(now,
		&linkv1.OperationDown{Id: "op", Frame: &linkv1.OperationDown_OutputCredit{OutputCredit: 1}})
	if got := a.OutputCapacity("op"); got != maxOutputWindow {
		t.Errorf("the operation may write %d bytes, want %d", got, maxOutputWindow)
	}
}

func TestLedger_ReadsDoNotCountAsTrackedChanges(t *testing.T) {
	a, now := newConnectedAgent(t, LedgerConfig{Marks: 1})
	for range 2 {
		a.ReceivedOperation(now, newStartFrame("read", false, 0, 100))
		if len(actionsOfType[StartOperation](drainAgentActions(a))) != 1 {
			t.Fatal("the read did not start")
		}
		a.Finish(now, "read", &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE})
		a.ReceivedOperation(now, receivedFrame("read"))
	}

	for _, id := range []string{"within the limit", "beyond the limit"} {
		a.ReceivedOperation(now, newStartFrame(id, true, 0, 100))
	}
	if started := actionsOfType[StartOperation](drainAgentActions(a)); len(started) != 1 {
		t.Errorf("started %v, want one mutation", started)
	}
}
