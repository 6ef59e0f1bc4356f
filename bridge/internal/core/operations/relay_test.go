package operations

import (
	"errors"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/invariant"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/wake"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

func testTakeOverRelayedOperation(t *testing.T, d *storetest.DB) {
	w := newFixture(t, d, time.Hour)
	agent := w.connect("s", "i", "a")
	for id, isRelayClosed := range map[string]bool{"of a killed peer": true, "of a frozen peer": false} {
		relay, err := w.OpenRelay("s")
		must.NoError(t, err)
		must.NoError(t, relay.HandleFrame(newStartFrame(id, "a")))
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

func newStartFrame(id, account string) *linkv1.OperationDown {
	return &linkv1.OperationDown{Id: id, Frame: &linkv1.OperationDown_Start{
		Start: &linkv1.Start{Account: account, Operation: newGet("x"), Mutation: true}}}
}

func testRelayForwardsOnlyPeerOperations(t *testing.T, d *storetest.DB) {
	invariant.AtMostOnce(t)
	w := newFixture(t, d, time.Hour)
	agent := w.connect("s", "i", "a")
	relay, err := w.OpenRelay("s")
	must.NoError(t, err)
	own := w.runAsync(t.Context(), "a", newGet("x"), asMutation, io.Discard)
	ownID, _ := agent.expectStart("this bridge's operation")
	for _, id := range []string{"", ownID} {
		if relay.HandleFrame(newStartFrame(id, "a")) == nil {
			t.Errorf("the peer can use the operation ID %q", id)
		}
	}
	agent.sendOutcome(ownID, doneOutcome())
	must.Receive(t, waitTimeout, "this bridge's operation", own)
	must.NoError(t, relay.HandleFrame(newReceivedFrame("never forwarded")))
	if frame := agent.NextFrame(); frame != nil {
		t.Fatalf("the agent got %v", frame)
	}

	for account, isServed := range map[string]bool{"a": true, "b": false} {
		must.NoError(t, relay.HandleFrame(newStartFrame(account, account)))
		if _, start := agent.expectStart("the peer's operation"); (start.GetOperation() != nil) != isServed {
			t.Errorf("account %s: the agent of account a got %v", account, start)
		}
		writes := w.WriteCount(account)
		agent.send(&linkv1.OperationUp{Id: account, Frame: &linkv1.OperationUp_Outcome{Outcome: doneOutcome()}})
		if message, _ := relay.NextMessage(); message == nil || w.WriteCount(account) == writes {
			t.Errorf("account %s: the outcome was not both forwarded and counted: %v", account, message)
		}
	}

	for range maxRelayFrames {
		must.NoError(t, relay.HandleFrame(newStartFrame("queued", "a")))
	}
	if err := relay.HandleFrame(newStartFrame("queued", "a")); !errors.Is(err, ErrSlowPeer) {
		t.Errorf("full frame queue: got %v, want ErrSlowPeer", err)
	}
	agent.sendOutput("queued", 0, make([]byte, maxRelayOutputBytes+1))
	if _, err := relay.NextMessage(); !errors.Is(err, ErrSlowPeer) {
		t.Errorf("full output queue: got %v, want ErrSlowPeer", err)
	}
}

func testRelayReturnsOperations(t *testing.T, d *storetest.DB) {
	invariant.AtMostOnce(t)
	w := newFixture(t, d, time.Hour)
	for session, end := range map[string]func(string){"draining": w.Drain, "closed": w.CloseStream} {
		agent := w.connect(session, session, "a")
		relay, err := w.OpenRelay(session)
		must.NoError(t, err)
		end(session)
		if _, err := w.OpenRelay(session); !errors.Is(err, ErrNoSession) {
			t.Errorf("new relay to a %s session: got %v, want ErrNoSession", session, err)
		}

		must.NoError(t, relay.HandleFrame(newStartFrame("late", "a")))
		if frame := agent.NextFrame(); frame != nil {
			t.Errorf("the %s session got %v", session, frame)
		}
		if message, _ := relay.NextMessage(); message == nil || message.ReturnedOperationID != "late" {
			t.Errorf("%s session: the peer got %v, want its operation", session, message)
		}
	}
}

// openRelay returns a relay to an agent of account "a", on a router without a database.
func openRelay(t *testing.T) (*Router, fakeAgent, *Relay) {
	t.Helper()
	r, err := New(Config{})
	must.NoError(t, err)
	agent := fakeAgent{r.OpenStream("s", "i", link.Current), t}
	r.AddRoute("s", "a", true)
	relay, err := r.OpenRelay("s")
	must.NoError(t, err)
	return r, agent, relay
}

func newReceivedFrame(id string) *linkv1.OperationDown {
	return &linkv1.OperationDown{Id: id, Frame: &linkv1.OperationDown_Received{Received: &linkv1.Received{}}}
}

// A draining agent exits as soon as its session is not busy.
func TestRelay_KeepsSessionBusyUntilPeerAcknowledgesOrLeaves(t *testing.T) {
	for name, end := range map[string]func(*Relay){
		"acknowledges": func(relay *Relay) { must.NoError(t, relay.HandleFrame(newReceivedFrame("op"))) },
		"leaves":       (*Relay).Close,
	} {
		r, agent, relay := openRelay(t)
		must.NoError(t, relay.HandleFrame(newStartFrame("op", "a")))
		if r.WriteCount("a") == 0 {
			t.Error("the start of the mutation was not counted, so prefetched reads would stay valid")
		}
		agent.send(&linkv1.OperationUp{Id: "op", Frame: &linkv1.OperationUp_Outcome{Outcome: doneOutcome()}})
		if !r.IsBusy("s") {
			t.Error("the session is idle before the peer has the outcome")
		}

		end(relay)
		if r.IsBusy("s") {
			t.Errorf("the session is busy after the peer %s", name)
		}
	}
}

func TestStream_NotifiesWriterOfEarlierAndLaterFrames(t *testing.T) {
	_, agent, relay := openRelay(t)
	sent := make(chan string, 2)
	writer := &wake.Worker{ProcessPending: func() {
		for frame := agent.NextFrame(); frame != nil; frame = agent.NextFrame() {
			sent <- frame.GetId()
		}
	}}
	defer writer.Stop()

	must.NoError(t, relay.HandleFrame(newStartFrame("earlier", "a")))
	agent.SetWriter(writer)
	must.Receive(t, waitTimeout, "the earlier frame", sent)
	must.NoError(t, relay.HandleFrame(newStartFrame("later", "a")))
	must.Receive(t, waitTimeout, "the later frame", sent)
}

func TestRelay_LimitsOnlyUnreadOutput(t *testing.T) {
	_, agent, relay := openRelay(t)
	must.NoError(t, relay.HandleFrame(newStartFrame("op", "a")))
	agent.expectStart("the peer's operation")
	chunk := make([]byte, maxRelayOutputBytes/4)
	for i := range 5 {
		agent.sendOutput("op", 0, chunk)
		if message, err := relay.NextMessage(); message == nil {
			t.Fatalf("chunk %d was not forwarded: %v", i, err)
		}
	}

	for range 5 {
		agent.sendOutput("op", 0, chunk)
	}
	relay.Close() // The first reason must remain.
	if err := relay.HandleFrame(newStartFrame("next", "a")); !errors.Is(err, ErrSlowPeer) {
		t.Errorf("got %v, want ErrSlowPeer", err)
	}
	if frame := agent.NextFrame(); frame != nil {
		t.Errorf("the agent got %v, whose result would reach no caller", frame)
	}
}

func TestRelay_ForgetsOnlyExpiredOperationsOfLostPeers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, agent, connected := openRelay(t)
		runInBackground(t, r.RunTimers)
		lost, err := r.OpenRelay("s")
		must.NoError(t, err)
		long := newStartFrame("long", "a")
		long.GetStart().DeadlineMs = uint64(time.Hour.Milliseconds())
		must.NoError(t, connected.HandleFrame(newStartFrame("connected", "a")))
		must.NoError(t, lost.HandleFrame(newStartFrame("expired", "a")))
		must.NoError(t, lost.HandleFrame(long))
		lost.Close()

		time.Sleep(relayRetention + 2*relayPruneInterval)
		synctest.Wait()
		var ignored []string
		agent.OnIgnoredFrame = func(id string, _ bool) { ignored = append(ignored, id) }
		for _, id := range []string{"connected", "expired", "long"} {
			agent.sendOutput(id, 0, []byte("x"))
		}
		if !slices.Equal(ignored, []string{"expired"}) {
			t.Errorf("the router has forgotten %q, want only the expired operation", ignored)
		}
	})
}

func TestRelay_ForwardsChangeAheadOfReads(t *testing.T) {
	_, agent, relay := openRelay(t)
	read := newStartFrame("read", "a")
	read.GetStart().Mutation = false
	must.NoError(t, relay.HandleFrame(read))
	must.NoError(t, relay.HandleFrame(newStartFrame("change", "a")))
	agent.sendOutput("read", 0, []byte("log"))
	agent.sendOutput("change", 0, []byte("manifest"))

	for _, want := range []string{"change", "read"} {
		message, err := relay.NextMessage()
		must.NoError(t, err)
		if got := message.Frame.GetId(); got != want {
			t.Errorf("forwarded a frame of %q, want %q", got, want)
		}
	}
}
