package operations

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/invariant"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

func TestRouter_WithDatabase(t *testing.T) {
	t.Parallel()
	server := storetest.Start(t)
	for _, test := range []struct {
		name string
		run  func(*testing.T, *storetest.DB)
	}{
		{"mutation waits for a disconnected agent and reports the wait", testMutationWaitsForAgent},
		{"only mutations wait for a long-disconnected agent", testReadSkipsLongDisconnectedAgent},
		{"fails if no agent connects before the deadline", testDeadlineBeforeAgentConnects},
		{"undeclared account is reported as unknown", testUnknownAccount},
		{"slow caller blocks only its own operation", testSlowCaller},
		{"caller disconnect cancels the operation", testCallerDisconnects},
		{"output write error cancels the operation", testOutputWriteFails},
		{"returns the agent's result at the deadline", testDeadline},
		{"operation resumes when the same agent process reconnects", testAgentReconnects},
		{"takes over an operation that it relayed for a lost peer", testTakeOverRelayedOperation},
		{"only the session with a pending frame is notified", testOnlyTargetSessionIsNotified},
		{"busy router acknowledges every result", testBusyRouterAcknowledgesResults},
		{"history records user, target and outcome but no manifest content", testHistoryRows},
		{"history omits repeated reads", testRepeatedReadIsNotRecorded},
		{"frozen account rejects and records mutations but serves reads", testFrozenAccount},
		{"caller gets no Secret value", testOutcomeOmitsSecretValues},
		{"oversized or duplicate operation is not sent", testUnsendableOperation},
		{"relay forwards only the operations of its peer", testRelayForwardsOnlyPeerOperations},
		{"relay returns the operations that it cannot forward", testRelayReturnsOperations},
		{"only the assigned agent can finish an operation", testForeignOutcomeIsIgnored},
		{"operation reaches only a session that may run it", testSessionSelection},
		{"invalid history row does not block other rows", testInvalidRow},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			test.run(t, server.NewMigratedDatabase(t))
		})
	}
}

func testMutationWaitsForAgent(t *testing.T, d *storetest.DB) {
	const agentWait = 1200 * time.Millisecond
	w, start := newFixture(t, d, agentWait), time.Now()
	r := must.Receive(t, waitTimeout, "the change", w.runAsync(t.Context(), "a", newGet("x"), asMutation, io.Discard))
	var disconnected *DisconnectedError
	if !errors.As(r.err, &disconnected) || !disconnected.NotStarted() || time.Since(start) < agentWait {
		t.Fatalf("%v, %+v", r.outcome, r.err)
	}
	for _, text := range []string{`agent for account "a" is not connected (never seen)`, "was not started"} {
		if !strings.Contains(r.err.Error(), text) {
			t.Errorf("%q does not contain %q", r.err, text)
		}
	}
}

func testReadSkipsLongDisconnectedAgent(t *testing.T, d *storetest.DB) {
	w := newFixture(t, d, time.Hour)
	w.startedAt = w.startedAt.Add(-time.Minute)
	r := must.Receive(t, waitTimeout, "the read", w.runAsync(t.Context(), "a", newGet("x"), asRead, io.Discard))
	if !IsAgentExpected(r.err) {
		t.Errorf("a read: %v", r.err)
	}
	change := w.runAsync(t.Context(), "a", newGet("x"), asMutation, io.Discard)
	a := w.connect("s", "i", "a")
	id, _ := a.expectStart("the change, which has waited")
	a.sendOutcome(id, doneOutcome())
	if r := must.Receive(t, waitTimeout, "the change", change); r.err != nil ||
		r.outcome.GetState() != linkv1.Outcome_STATE_DONE {
		t.Errorf("%v %v", r.outcome, r.err)
	}
	// A read does wait for an agent that has just disconnected.
	w.CloseStream("s")
	w.directory.RemoveSession("s")
	read := w.runAsync(t.Context(), "a", newGet("x"), asRead, io.Discard)
	a = w.connect("s2", "i", "a")
	id, _ = a.expectStart("the read, which has waited")
	a.sendOutcome(id, doneOutcome())
	if r := must.Receive(t, waitTimeout, "the read", read); r.err != nil {
		t.Error(r.err)
	}
}

func testDeadlineBeforeAgentConnects(t *testing.T, d *storetest.DB) {
	w := newFixture(t, d, time.Hour)
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	var disconnected *DisconnectedError
	if r := must.Receive(t, waitTimeout, "the end",
		w.runAsync(ctx, "a", newGet("x"), asMutation, io.Discard)); !errors.As(r.err, &disconnected) {
		t.Errorf("%v %v", r.outcome, r.err)
	}
}

func testUnknownAccount(t *testing.T, d *storetest.DB) {
	w := newFixture(t, d, time.Hour)
	if _, err := w.Run(t.Context(), "zz", newGet("x"), call.Options{IsMutation: true}, io.Discard); !errors.Is(err,
		ErrUnknownAccount) ||
		!strings.Contains(err.Error(), `"zz"`) {
		t.Error(err)
	}
	starting, err := New(Config{AgentWaitTimeout: time.Hour, History: w.cfg.History, Log: w.log.Logger(),
		Accounts: accounts.New(accounts.Options{Store: w.store, Directory: w.directory, Log: w.log.Logger()})})
	must.NoError(t, err)
	if _, err := starting.Run(t.Context(), "a", newGet("x"), asMutation, io.Discard); !errors.Is(err, errLoading) {
		t.Errorf("before the accounts are loaded: got %v", err)
	}
}

func testUnsendableOperation(t *testing.T, d *storetest.DB) {
	invariant.AtMostOnce(t)
	w := newFixture(t, d, time.Hour)
	a := w.connect("s", "i", "a")
	ctx, opts := must.Context(t, waitTimeout), call.Options{IsMutation: true, OperationID: "once"}
	outcome, err := w.Run(ctx, "a", newApply(strings.Repeat("x", maxOperationBytes)), opts, io.Discard)
	if failures := outcome.GetFailures(); len(failures) != 1 || failures[0].GetCause() != linkv1.Failure_CAUSE_CLIENT {
		t.Fatalf("oversized operation: got %v, %v", outcome, err)
	}

	first := w.runAsync(ctx, "a", newGet("x"), opts, io.Discard)
	a.expectStart("the first operation")
	if _, err := w.Run(ctx, "a", newGet("x"), opts, io.Discard); !errors.Is(err, link.ErrDuplicate) {
		t.Errorf("duplicate ID: got %v, want ErrDuplicate", err)
	}
	writesAtStart := w.WriteCount("a")
	a.sendOutcome("once", doneOutcome())
	must.NoError(t, must.Receive(t, waitTimeout, "the first operation", first).err)
	if writesAtStart == 0 || w.WriteCount("a") == writesAtStart {
		t.Error("the mutation's start or end was not counted, so prefetched reads would stay valid")
	}
}

func testForeignOutcomeIsIgnored(t *testing.T, d *storetest.DB) {
	w := newFixture(t, d, time.Hour)
	owner, other := w.connect("s", "i", "a"), w.connect("other", "other", "b")
	var isForeign []bool
	other.OnIgnoredFrame = func(_ string, foreign bool) { isForeign = append(isForeign, foreign) }
	ended := w.runAsync(t.Context(), "a", newGet("x"), asMutation, io.Discard)
	id, _ := owner.expectStart("the operation")

	success := &linkv1.OperationUp{Id: id, Frame: &linkv1.OperationUp_Outcome{Outcome: doneOutcome()}}
	other.send(success)
	owner.sendOutcome(id, &linkv1.Outcome{State: linkv1.Outcome_STATE_CANCELLED})
	if r := must.Receive(t, waitTimeout, "the outcome", ended); r.outcome.GetState() != linkv1.Outcome_STATE_CANCELLED {
		t.Errorf("got %v, %v, want the outcome of the account's agent", r.outcome, r.err)
	}
	other.send(success)
	if !slices.Equal(isForeign, []bool{true, false}) {
		t.Errorf("got %v, want a foreign frame and then a late frame", isForeign)
	}
}

func testSessionSelection(t *testing.T, d *storetest.DB) {
	w := newFixture(t, d, time.Hour)
	caching, standby := w.connect("caching", "i", "a"), w.connect("standby", "j")
	w.AddRoute("standby", "a", false)
	expectRunOn := func(agent fakeAgent, opts call.Options, what string) {
		t.Helper()
		ended := w.runAsync(t.Context(), "a", newGet("x"), opts, io.Discard)
		id, _ := agent.expectStart(what)
		agent.sendOutcome(id, doneOutcome())
		must.NoError(t, must.Receive(t, waitTimeout, what, ended).err)
	}

	expectRunOn(caching, asMutation, "the first change")
	expectRunOn(caching, asMutation, "the second change")
	expectRunOn(standby, call.Options{IsMutation: true, Session: "standby"}, "the change for one session")

	w.RemoveRoute("caching", "a")
	expectRunOn(standby, asMutation, "the change after the account has moved")

	w.AddRoute("caching", "a", true)
	w.Drain("caching")
	expectRunOn(standby, asMutation, "the change during a drain")
}

// blockingWriter blocks every write until unblock is closed.
type blockingWriter struct {
	unblock chan struct{}
	got     bytes.Buffer
}

func (g *blockingWriter) Write(p []byte) (int, error) {
	<-g.unblock
	return g.got.Write(p)
}

func testSlowCaller(t *testing.T, d *storetest.DB) {
	w := newFixture(t, d, time.Hour)
	a := w.connect("s", "i", "a", "b")
	slow := &blockingWriter{unblock: make(chan struct{})}
	ended := w.runAsync(t.Context(), "a", newGet("slow"), asRead, slow)
	id, start := a.expectStart("the slow operation")
	window := int(start.GetOutputCredit())
	content := bytes.Repeat([]byte("0123456789abcdef"), 3*window/16)
	const chunkSize = 256 << 10
	sent := 0
	for ; sent < window; sent += chunkSize {
		a.sendOutput(id, sent, content[sent:sent+chunkSize])
	}
	for _, account := range []string{"a", "b"} {
		quick := w.runAsync(t.Context(), account, newGet("quick"), asRead, io.Discard)
		other, _ := a.expectStart("another operation")
		a.sendOutput(other, 0, []byte("x"))
		a.sendOutcome(other, doneOutcome())
		if r := must.Receive(t, waitTimeout, "another operation", quick); r.err != nil {
			t.Error(r.err)
		}
	}
	if err := a.HandleFrame(&linkv1.OperationUp{Id: id,
		Frame: &linkv1.OperationUp_Output{Output: &linkv1.Output{Offset: uint64(sent),
			Data: []byte("x")}}}); err == nil {
		t.Error("output beyond the credit was accepted")
	}
	close(slow.unblock)
	allowed := sent
	for sent < len(content) {
		for allowed-sent < chunkSize {
			f := a.nextFrame("credit")
			if f.GetId() != id || f.GetOutputCredit() == 0 {
				t.Fatalf("%v instead of credit", f)
			}
			allowed += int(f.GetOutputCredit())
		}
		a.sendOutput(id, sent, content[sent:sent+chunkSize])
		sent += chunkSize
	}
	a.send(&linkv1.OperationUp{Id: id, Frame: &linkv1.OperationUp_Outcome{Outcome: doneOutcome()}})
	if r := must.Receive(t, waitTimeout, "the slow operation", ended); r.err != nil ||
		!bytes.Equal(slow.got.Bytes(), content) {
		t.Errorf("%v, %d bytes of %d", r.err, slow.got.Len(), len(content))
	}
}

func testCallerDisconnects(t *testing.T, d *storetest.DB) {
	invariant.AtMostOnce(t)
	w := newFixture(t, d, time.Hour)
	ctx, cancel := context.WithCancel(t.Context())
	waiting := w.runAsync(ctx, "b", newGet("x"), asMutation, io.Discard) // No agent serves b.
	a := w.connect("s", "i", "a")
	ended := w.runAsync(ctx, "a", newGet("x"), asMutation, io.Discard)
	id, _ := a.expectStart("the operation")
	cancel()
	if f := a.nextFrame("its cancellation"); f.GetId() != id || f.GetCancel().GetReason() == "" {
		t.Fatalf("%v", f)
	}
	a.sendOutcome(id, &linkv1.Outcome{State: linkv1.Outcome_STATE_CANCELLED, Reason: "stopped"})
	if r := must.Receive(t, waitTimeout, "the operation", ended); r.err != nil ||
		r.outcome.GetState() != linkv1.Outcome_STATE_CANCELLED {
		t.Errorf("begun: %v %v", r.outcome, r.err)
	}
	if r := must.Receive(t, waitTimeout, "the unassigned operation", waiting); r.err != nil ||
		r.outcome.GetState() != linkv1.Outcome_STATE_NOT_STARTED {
		t.Errorf("not begun: %v %v", r.outcome, r.err)
	}
}

var errConnectionReset = errors.New("connection reset")

type failingWriter struct{}

func (failingWriter) Write([]byte) (int, error) { return 0, errConnectionReset }

func testOutputWriteFails(t *testing.T, d *storetest.DB) {
	w := newFixture(t, d, time.Hour)
	a := w.connect("s", "i", "a")
	ended := w.runAsync(t.Context(), "a", newGet("x"), asRead, failingWriter{})
	id, _ := a.expectStart("the operation")
	a.sendOutput(id, 0, []byte("x"))
	if f := a.nextFrame("its cancellation"); f.GetCancel() == nil {
		t.Fatalf("%v", f)
	}
	a.sendOutcome(id, &linkv1.Outcome{State: linkv1.Outcome_STATE_CANCELLED})
	if r := must.Receive(t, waitTimeout, "the operation", ended); !errors.Is(r.err, errConnectionReset) {
		t.Errorf("%v %v", r.outcome, r.err)
	}
}

func testDeadline(t *testing.T, d *storetest.DB) {
	invariant.AtMostOnce(t)
	w := newFixture(t, d, time.Hour)
	a := w.connect("s", "i", "a")
	deadlineCtx, expire := must.WithManualDeadline(t.Context())
	ended := w.runAsync(deadlineCtx, "a", newGet("x"), asMutation, io.Discard)
	id, start := a.expectStart("the operation")
	if remaining := time.Duration(start.GetDeadlineMs()) * time.Millisecond; remaining < time.Minute ||
		remaining > time.Hour {
		t.Errorf("%s are left of an hour", remaining)
	}
	expire()
	if f := a.nextFrame("its cancellation"); !strings.Contains(f.GetCancel().GetReason(), "deadline") {
		t.Fatalf("%v", f)
	}
	a.sendOutcome(id, &linkv1.Outcome{State: linkv1.Outcome_STATE_CANCELLED, Reason: "its time was over"})
	if r := must.Receive(t, waitTimeout, "the operation", ended); r.err != nil || r.outcome.GetReason() != "its time was over" {
		t.Errorf("%v %v", r.outcome, r.err)
	}
	// If the agent does not respond, the outcome is unknown.
	ctx, cancel := context.WithCancel(t.Context())
	ended = w.runAsync(ctx, "a", newGet("x"), asMutation, io.Discard)
	id, _ = a.expectStart("the operation")
	cancel()
	a.nextFrame("its cancellation")
	if r := must.Receive(t, waitTimeout, "the operation", ended); r.err != nil ||
		r.outcome.GetState() != linkv1.Outcome_STATE_UNKNOWN {
		t.Errorf("%v %v", r.outcome, r.err)
	}
	must.Eventually(t, waitTimeout, "the history has the agent and the send time", func() bool {
		return d.CountRows(t, "fairlead_operation", "id = ? AND outcome = 'unknown' AND agent = 'i' AND waited_ms >= 0",
			id) == 1
	})
}

func testAgentReconnects(t *testing.T, d *storetest.DB) {
	invariant.AtMostOnce(t)
	w := newFixture(t, d, time.Hour)
	a := w.connect("s", "i", "a")
	var got bytes.Buffer
	ended := w.runAsync(t.Context(), "a", newGet("x"), asMutation, &got)
	id, _ := a.expectStart("the operation")
	a.sendOutput(id, 0, []byte("before "))
	w.CloseStream("s")
	other := w.connect("other", "another process", "a")
	same := w.connect("s2", "i", "a")
	retriedID, start := same.expectStart("the same operation")
	if retriedID != id || start.GetOutputOffset() != uint64(len("before ")) {
		t.Errorf("asked for %s at %d", retriedID, start.GetOutputOffset())
	}
	if f := other.NextFrame(); f != nil {
		t.Errorf("another process got %v", f)
	}
	same.sendOutput(id, len("before "), []byte("after"))
	same.sendOutcome(id, doneOutcome())
	if r := must.Receive(t, waitTimeout, "the operation", ended); r.err != nil || got.String() != "before after" {
		t.Errorf("%v %q", r.err, &got)
	}
	if w.IsBusy("s2") || w.IsBusy("s") {
		t.Error("a session is still busy")
	}
}

func testOnlyTargetSessionIsNotified(t *testing.T, d *storetest.DB) {
	w := newFixture(t, d, time.Hour)
	a, b := w.connect("sa", "ia", "a"), w.connect("sb", "ib", "b")
	ended := w.runAsync(t.Context(), "a", newGet("x"), asRead, io.Discard)
	id, _ := a.expectStart("the operation")
	a.sendOutput(id, 0, []byte("x"))
	a.sendOutcome(id, doneOutcome())
	must.Receive(t, waitTimeout, "the operation", ended)
	select {
	case <-b.FrameReady:
		t.Error("a session was notified of another session's operation")
	default:
	}
}

func testBusyRouterAcknowledgesResults(t *testing.T, d *storetest.DB) {
	w := newFixture(t, d, time.Hour)
	a := w.connect("s", "i", "a")
	var ids []string
	for range minBusyCalls + 2 {
		w.runAsync(t.Context(), "a", newGet("x"), asRead, io.Discard)
		id, _ := a.expectStart("the operation")
		ids = append(ids, id)
	}
	for _, id := range ids {
		select {
		case <-a.FrameReady: // Discard the signal for an earlier frame.
		default:
		}
		a.send(&linkv1.OperationUp{Id: id, Frame: &linkv1.OperationUp_Outcome{Outcome: doneOutcome()}})
		must.Receive(t, waitTimeout, "the signal for the acknowledgment", a.FrameReady)
		if frame := a.NextFrame(); frame.GetId() != id || frame.GetReceived() == nil {
			t.Fatalf("got %v, want the acknowledgment of %s", frame, id)
		}
	}
}

func TestDisconnectedError_Message(t *testing.T) {
	for want, err := range map[string]*DisconnectedError{
		`agent for account "a" is not connected (never seen); this command was not started`: {Account: "a"},
		`agent for account "a" is not connected (last seen 4m12s ago); this command was not started`: {Account: "a",
			LastSeen: time.Now(), SinceLastSeen: 252 * time.Second},
		`agent for account "a" is connected to bridge b1, b2, which is unreachable from this bridge; this command`: {
			Account: "a", OtherBridgesWithAgent: []string{"b1", "b2"}},
	} {
		if got := err.Error(); !strings.HasPrefix(got, want) {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
