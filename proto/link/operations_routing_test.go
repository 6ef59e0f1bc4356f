package link

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/invariant"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// newQueuedOperation returns a tracker in which the operation "op" is queued for session "s" of the agent process "i".
func newQueuedOperation(t *testing.T, isMutation bool) *Operations {
	t.Helper()
	o, err := NewOperations(OperationsConfig{})
	if err != nil {
		t.Fatal(err)
	}
	o.Open(startTime, "s", "i")
	o.Serve(startTime, "s", "prod", true)
	if err := o.Submit(startTime, Request{ID: "op", Account: "prod", Operation: &linkv1.Operation{},
		Mutation: isMutation, Deadline: startTime.Add(time.Minute), AgentWaitTimeout: time.Minute}); err != nil {
		t.Fatal(err)
	}
	return o
}

// newStartedOperation is like newQueuedOperation, but also sends the Start frame.
func newStartedOperation(t *testing.T, isMutation bool) *Operations {
	t.Helper()
	o := newQueuedOperation(t, isMutation)
	if session, _ := o.NextReady(); o.Next(startTime, session).GetStart() == nil {
		t.Fatal("the operation was not sent")
	}
	if session, ok := o.NextReady(); ok {
		t.Fatalf("session %q is ready, but has no new frames", session)
	}
	return o
}

func openOtherProcess(o *Operations) {
	o.Open(startTime, "other", "j")
	o.Serve(startTime, "other", "prod", true)
}

func outputFrame(text string) *linkv1.OperationUp {
	return &linkv1.OperationUp{Id: "op", Frame: &linkv1.OperationUp_Output{Output: &linkv1.Output{Data: []byte(text)}}}
}

func outcomeFrame(state linkv1.Outcome_State) *linkv1.OperationUp {
	return &linkv1.OperationUp{Id: "op", Frame: &linkv1.OperationUp_Outcome{Outcome: &linkv1.Outcome{State: state}}}
}

func receiveFrames(t *testing.T, o *Operations, session string, frames ...*linkv1.OperationUp) {
	t.Helper()
	for _, f := range frames {
		if err := o.Received(startTime, session, f); err != nil {
			t.Fatal(err)
		}
	}
}

// expectEvents checks the pending events. STATE_UNSPECIFIED means that the operation must still be open.
func expectEvents(t *testing.T, o *Operations, wantOutput string, wantState linkv1.Outcome_State) {
	t.Helper()
	var output string
	var state linkv1.Outcome_State
	for e := o.NextEvent(); e != nil; e = o.NextEvent() {
		switch e := e.(type) {
		case Output:
			output += string(e.Data)
		case Finished:
			state = e.Outcome.GetState()
		}
	}
	if output != wantOutput || state != wantState {
		t.Errorf("got the output %q and %s, want %q and %s", output, state, wantOutput, wantState)
	}
}

func TestOperations_IgnoresFramesOfOtherProcesses(t *testing.T) {
	invariant.AtMostOnce(t)
	o := newStartedOperation(t, true)
	openOtherProcess(o)
	done := outcomeFrame(linkv1.Outcome_STATE_DONE)
	expectIgnored := func(session string, wantLate, wantForeign bool) {
		t.Helper()
		if late, foreign := o.Ignores(session, done); late != wantLate || foreign != wantForeign {
			t.Errorf("session %s: late is %t, and foreign is %t", session, late, foreign)
		}
		receiveFrames(t, o, session, outputFrame("text"), done)
		expectEvents(t, o, "", linkv1.Outcome_STATE_UNSPECIFIED)
	}
	expectIgnored("other", false, true)
	expectIgnored("closed", true, false)

	receiveFrames(t, o, "s", outcomeFrame(linkv1.Outcome_STATE_NOT_STARTED))
	expectIgnored("s", true, false)
	expectIgnored("other", false, true) // The operation is only queued for this session.

	for o.Next(startTime, "other") != nil {
	}
	receiveFrames(t, o, "other", done)
	expectEvents(t, o, "", linkv1.Outcome_STATE_DONE)
	expectIgnored("other", true, false)
}

func TestOperations_IgnoresLateCalls(t *testing.T) {
	o := newStartedOperation(t, true)
	receiveFrames(t, o, "s", outputFrame("text"), outputFrame("te"), outcomeFrame(linkv1.Outcome_STATE_DONE))
	o.Lost(startTime, "s")

	o.Consumed("op", len("text"))
	o.Returned(startTime, "s", "op")
	if o.Serves("s", "prod") {
		t.Error("a closed session serves the account")
	}
	expectEvents(t, o, "text", linkv1.Outcome_STATE_DONE)
}

func TestOperations_DoesNotRepeatOperationThatHadEffect(t *testing.T) {
	invariant.AtMostOnce(t)
	for name, c := range map[string]struct {
		isMutation bool
		output     string
		state      linkv1.Outcome_State
	}{
		"lost result of a mutation": {true, "", linkv1.Outcome_STATE_RESULT_LOST},
		"lost result after output":  {false, "text", linkv1.Outcome_STATE_RESULT_LOST},
		"rejection after output":    {true, "text", linkv1.Outcome_STATE_NOT_STARTED},
	} {
		t.Run(name, func(t *testing.T) {
			o := newStartedOperation(t, c.isMutation)
			openOtherProcess(o)
			receiveFrames(t, o, "s", outputFrame(c.output), outcomeFrame(c.state))
			expectEvents(t, o, c.output, c.state)
		})
	}
}

func TestOperations_DoesNotJoinOutputOfTwoProcesses(t *testing.T) {
	o := newStartedOperation(t, false)
	receiveFrames(t, o, "s", outputFrame("text"))
	o.Lost(startTime, "s")
	openOtherProcess(o)

	o.Tick(startTime.Add(o.cfg.Grace))
	expectEvents(t, o, "text", linkv1.Outcome_STATE_RESULT_LOST)
}

func TestOperations_ReportsRejectionIfNoOtherProcessServesAccount(t *testing.T) {
	o := newStartedOperation(t, true)
	receiveFrames(t, o, "s", outcomeFrame(linkv1.Outcome_STATE_NOT_STARTED))
	expectEvents(t, o, "", linkv1.Outcome_STATE_NOT_STARTED)
}

func TestOperations_DoesNotSendStartAfterDeadline(t *testing.T) {
	o := newQueuedOperation(t, true)
	deadline := startTime.Add(time.Minute)
	if f := o.Next(deadline, "s"); f != nil {
		t.Errorf("sent %v", f)
	}
	o.Tick(deadline)
	expectEvents(t, o, "", linkv1.Outcome_STATE_NOT_STARTED)
}

func TestOperations_ReportsUnknownIfCancellationIsNotConfirmed(t *testing.T) {
	o := newStartedOperation(t, true)
	o.Cancel(startTime, "op", "no longer wanted")
	expectEvents(t, o, "", linkv1.Outcome_STATE_UNSPECIFIED)

	o.Tick(startTime.Add(o.cfg.Grace))
	expectEvents(t, o, "", linkv1.Outcome_STATE_UNKNOWN)
}

func TestOperations_EndsOnlyAReadWhoseAgentIsGone(t *testing.T) {
	for isMutation, wantsEnd := range map[bool]bool{false: true, true: false} {
		o := newStartedOperation(t, isMutation)
		o.Lost(startTime, "s")
		o.Tick(startTime.Add(o.cfg.Gone - time.Second))
		if e := o.NextEvent(); e != nil {
			t.Errorf("mutation %t: got %+v while the agent may reconnect", isMutation, e)
		}
		o.Tick(startTime.Add(o.cfg.Gone))
		if e, _ := o.NextEvent().(Finished); e.Absent != wantsEnd {
			t.Errorf("mutation %t: got %+v", isMutation, e)
		}
	}
}
