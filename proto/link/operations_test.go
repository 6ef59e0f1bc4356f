package link

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/invariant"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// newStartFrame returns a Start frame for an operation on the account "prod".
func newStartFrame(id string, mutation bool, offset, credit uint64) *linkv1.OperationDown {
	return &linkv1.OperationDown{Id: id,
		Frame: &linkv1.OperationDown_Start{Start: &linkv1.Start{Account: "prod", DeadlineMs: 60_000,
			Mutation: mutation, Operation: &linkv1.Operation{}, OutputOffset: offset, OutputCredit: credit}}}
}

// newConnectedAgent returns an agent with an open session.
func newConnectedAgent(t *testing.T, ledger LedgerConfig) (*Agent, time.Time) {
	t.Helper()
	a, err := NewAgent(AgentConfig{Agent: &linkv1.Agent{Instance: "i"}, Format: 1, Rand: newSeededRand(1),
		Ledger: ledger})
	if err != nil {
		t.Fatal(err)
	}
	a.SetAccounts(startTime, []Served{{Account: &linkv1.Account{Name: "prod"}, Records: newFakeRecords("prod")}}, nil)
	connectAgent(a, startTime)
	return a, startTime
}

func connectAgent(a *Agent, now time.Time) {
	a.Connected(now)
	a.ReceivedSession(now,
		&linkv1.SessionDown{Frame: &linkv1.SessionDown_Welcome{Welcome: &linkv1.Welcome{
			Capability: uint32(Current), CatsFormat: 1, InventoryCredit: 1 << 20, HeartbeatIntervalMs: 15_000,
			SilenceMs: 40_000, MaximumFrameBytes: MaxFrameBytes}}})
	for a.NextAction() != nil {
	}
}

func drainAgentActions(a *Agent) (list []Action) {
	for action := a.NextAction(); action != nil; action = a.NextAction() {
		list = append(list, action)
	}
	return list
}

func drainOperationFrames(a *Agent) (output []byte, outcomes []*linkv1.Outcome) {
	for f := a.NextOperation(); f != nil; f = a.NextOperation() {
		output = append(output, f.GetOutput().GetData()...)
		if o := f.GetOutcome(); o != nil {
			outcomes = append(outcomes, o)
		}
	}
	return output, outcomes
}

func TestLedger_SendsOutputInChunksWithinCredit(t *testing.T) {
	a, now := newConnectedAgent(t, LedgerConfig{})
	a.ReceivedOperation(now, newStartFrame("r1", false, 0, 1<<20))
	if n := a.OutputCapacity("r1"); n != 1<<20 {
		t.Fatalf("OutputRoom = %d", n)
	}
	a.Output("r1", bytes.Repeat([]byte("x"), 1<<20))
	if n := a.OutputCapacity("r1"); n != 0 {
		t.Fatalf("room for %d bytes beyond the credit", n)
	}
	frames := 0
	for f := a.NextOperation(); f != nil; f = a.NextOperation() {
		if len(f.GetOutput().GetData()) > 1<<20 {
			t.Fatal("a chunk is larger than the protocol allows")
		}
		frames++
	}
	if frames != 4 {
		t.Fatalf("%d frames", frames)
	}
	a.ReceivedOperation(now,
		&linkv1.OperationDown{Id: "r1", Frame: &linkv1.OperationDown_OutputCredit{OutputCredit: 1000}})
	if n := a.OutputCapacity("r1"); n != 1000 {
		t.Fatalf("OutputRoom = %d", n)
	}
	a.ReceivedOperation(now,
		&linkv1.OperationDown{Id: "r1", Frame: &linkv1.OperationDown_OutputCredit{OutputCredit: maxChunkBytes}})
	if n := a.OutputCapacity("r1"); n < maxChunkBytes {
		t.Fatalf("OutputRoom = %d", n)
	}
}

func TestLedger_LostOutputCancelsReadButNotMutation(t *testing.T) {
	invariant.AtMostOnce(t)
	a, now := newConnectedAgent(t, LedgerConfig{})
	for _, id := range []string{"r1", "m2"} {
		a.ReceivedOperation(now, newStartFrame(id, id[0] == 'm', 0, minOutputBufferBytes))
		a.Output(id, make([]byte, minOutputBufferBytes))
	}
	drainOperationFrames(a)
	for _, id := range []string{"r1", "m2"} {
		a.ReceivedOperation(now,
			&linkv1.OperationDown{Id: id,
				Frame: &linkv1.OperationDown_OutputCredit{OutputCredit: minOutputBufferBytes}})
	}
	a.Lost(now, "")
	connectAgent(a, now)
	// A restarted bridge has none of the output that its predecessor consumed.
	a.ReceivedOperation(now, newStartFrame("r1", false, 0, 1<<20))
	a.ReceivedOperation(now, newStartFrame("m2", true, 0, 1<<20))
	if list := drainAgentActions(a); len(list) != 1 || list[0].(CancelOperation).ID != "r1" {
		t.Fatalf("%v", list)
	}
	if _, outcomes := drainOperationFrames(a); len(outcomes) != 1 ||
		outcomes[0].GetState() != linkv1.Outcome_STATE_RESULT_LOST {
		t.Fatalf("outcome of the read: %v", outcomes)
	}
	if n := a.OutputCapacity("m2"); n == 0 {
		t.Fatal("a mutation whose output is discarded must not block")
	}
	a.Output("m2", make([]byte, 10))
	a.Finish(now, "m2", &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE})
	if _, outcomes := drainOperationFrames(a); len(outcomes) != 1 ||
		outcomes[0].GetState() != linkv1.Outcome_STATE_RESULT_LOST {
		t.Fatalf("outcome of the mutation: %v", outcomes)
	}
}

func TestLedger_LimitsAndExpiresTombstones(t *testing.T) {
	invariant.AtMostOnce(t)
	a, now := newConnectedAgent(t, LedgerConfig{Marks: 2})
	for _, id := range []string{"m1", "m2"} {
		a.ReceivedOperation(now, newStartFrame(id, true, 0, 100))
		a.Finish(now, id, nil)
		a.ReceivedOperation(now, &linkv1.OperationDown{Id: id, Frame: &linkv1.OperationDown_Received{}})
	}
	drainAgentActions(a)
	a.ReceivedOperation(now, newStartFrame("m3", true, 0, 100))
	if list := drainAgentActions(a); len(list) != 0 {
		t.Fatalf("started operations: %v", list)
	}
	a.ReceivedOperation(now, newStartFrame("r4", false, 0, 100))
	if list := drainAgentActions(a); len(list) != 1 {
		t.Fatalf("a read needs no tombstone; started operations: %v", list)
	}
	for range 13 {
		now = now.Add(time.Minute)
		a.ReceivedSession(now, &linkv1.SessionDown{})
		a.Tick(now)
	}
	drainAgentActions(a)
	a.ReceivedOperation(now, newStartFrame("m5", true, 0, 100))
	if list := drainAgentActions(a); len(list) != 1 {
		t.Fatalf("started operations: %v", list)
	}
}

func TestLedger_RejectsInvalidStarts(t *testing.T) {
	invariant.AtMostOnce(t)
	a, now := newConnectedAgent(t, LedgerConfig{})
	unknown := newStartFrame("m1", true, 0, 100)
	unknown.GetStart().Operation = nil
	otherAccount := newStartFrame("m2", true, 0, 100)
	otherAccount.GetStart().Account = "other"
	expired := newStartFrame("m3", true, 0, 100)
	expired.GetStart().DeadlineMs = 0
	for _, f := range []*linkv1.OperationDown{unknown, otherAccount, expired,
		{Id: "m4", Frame: &linkv1.OperationDown_Cancel{}}, newStartFrame("m4", true, 0, 100)} {
		a.ReceivedOperation(now, f)
	}
	if list := drainAgentActions(a); len(list) != 0 {
		t.Fatalf("started operations: %v", list)
	}
	_, outcomes := drainOperationFrames(a)
	if len(outcomes) != 4 {
		t.Fatalf("%v", outcomes)
	}
	for _, o := range outcomes {
		if o.GetState() != linkv1.Outcome_STATE_NOT_STARTED || o.GetReason() == "" {
			t.Fatalf("%v", o)
		}
	}
}

func TestOperations_RejectsInvalidOutput(t *testing.T) {
	o, _ := NewOperations(OperationsConfig{Window: 10})
	now := startTime
	o.Open(now, "s", "i")
	o.Serve(now, "s", "prod", true)
	if err := o.Submit(now, Request{ID: "r1", Account: "prod", Operation: &linkv1.Operation{},
		Deadline: now.Add(time.Minute)}); err != nil {
		t.Fatal(err)
	}
	if err := o.Submit(now, Request{ID: "r1", Account: "prod", Deadline: now.Add(time.Minute)}); !errors.Is(err,
		ErrDuplicate) {
		t.Fatal(err)
	}
	o.Next(now, "s")
	output := func(offset uint64, text string) error {
		return o.Received(now,
			"s", &linkv1.OperationUp{Id: "r1",
				Frame: &linkv1.OperationUp_Output{Output: &linkv1.Output{Offset: offset, Data: []byte(text)}}})
	}
	if err := output(0, "abc"); err != nil {
		t.Fatal(err)
	}
	if err := output(1, "bcde"); err != nil {
		t.Fatal("an overlap is fine:", err)
	}
	if e := o.NextEvent().(Output); string(e.Data) != "abc" {
		t.Fatal(e)
	}
	if e := o.NextEvent().(Output); string(e.Data) != "de" {
		t.Fatal(e)
	}
	if err := output(7, "x"); err == nil || !strings.Contains(err.Error(), "missing") {
		t.Fatal(err)
	}
	if err := output(5, "0123456789"); err == nil || !strings.Contains(err.Error(), "flow control window") {
		t.Fatal(err)
	}
	if err := output(^uint64(0)-1, "0123456789"); err == nil {
		t.Fatal("an offset that overflows")
	}
}

func TestOperations_RetriesLostReadWithNewID(t *testing.T) {
	invariant.AtMostOnce(t)
	o, _ := NewOperations(OperationsConfig{})
	now := startTime
	o.Open(now, "s", "i")
	o.Serve(now, "s", "prod", true)
	_ = o.Submit(now, Request{ID: "r1", Account: "prod", Operation: &linkv1.Operation{},
		Deadline: now.Add(time.Minute)})
	for _, want := range []string{"r1", "r1~2", "r1~3"} {
		f := o.Next(now, "s")
		for f.GetStart() == nil {
			f = o.Next(now, "s")
		}
		if f.GetId() != want {
			t.Fatal(f.GetId(), want)
		}
		_ = o.Received(now, "s",
			&linkv1.OperationUp{Id: f.GetId(),
				Frame: &linkv1.OperationUp_Outcome{Outcome: resultLostOutcome("no room")}})
	}
	if f, ok := o.NextEvent().(Finished); !ok || f.ID != "r1" ||
		f.Outcome.GetState() != linkv1.Outcome_STATE_RESULT_LOST {
		t.Fatal(f)
	}
}

func TestOperations_LimitsAndSpreadsLoad(t *testing.T) {
	o, _ := NewOperations(OperationsConfig{Open: 4})
	now := startTime
	for _, s := range []string{"s1", "s2"} {
		o.Open(now, s, "i"+s)
		o.Serve(now, s, "prod", s == "s1")
	}
	for _, id := range []string{"a", "b", "c", "d"} {
		if err := o.Submit(now, Request{ID: id, Account: "prod", Operation: &linkv1.Operation{},
			Mutation: true, Deadline: now.Add(time.Minute), Spread: true}); err != nil {
			t.Fatal(err)
		}
	}
	if err := o.Submit(now, Request{ID: "e", Account: "prod", Deadline: now.Add(time.Minute)}); !errors.Is(err,
		ErrFull) {
		t.Fatal(err)
	}
	for _, s := range []string{"s1", "s2"} {
		if n := o.sessions[s].operationCount; n != 2 || !o.Busy(s) {
			t.Fatalf("%s has %d operations", s, n)
		}
	}
	// When a session stops serving the account, its unsent operations are reassigned.
	o.Withdraw(now, "s1", "prod")
	if n := o.sessions["s2"].operationCount; n != 4 {
		t.Fatalf("%d operations", n)
	}
}

func TestOperations_EnforcesAccountLimit(t *testing.T) {
	o, _ := NewOperations(OperationsConfig{Open: 4, Each: 2})
	now := startTime
	o.Open(now, "s", "i")
	o.Serve(now, "s", "prod", true)
	submit := func(id, account string) error {
		return o.Submit(now, Request{ID: id, Account: account, Operation: &linkv1.Operation{},
			Deadline: now.Add(time.Minute), AgentWaitTimeout: time.Minute})
	}
	for _, id := range []string{"a", "b"} {
		if err := submit(id, "prod"); err != nil {
			t.Fatal(err)
		}
	}
	if err := submit("c", "prod"); !errors.Is(err, ErrAccountFull) {
		t.Fatal(err)
	}
	if err := submit("d", "test"); err != nil {
		t.Fatal(err)
	}
	// A finished operation frees a slot.
	if f := o.Next(now, "s"); f.GetStart() != nil {
		_ = o.Received(now, "s",
			&linkv1.OperationUp{Id: f.GetId(),
				Frame: &linkv1.OperationUp_Outcome{Outcome: &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE}}})
	}
	if err := submit("c", "prod"); err != nil {
		t.Fatal(err)
	}
}

func TestOperations_ReportsTimings(t *testing.T) {
	o, _ := NewOperations(OperationsConfig{})
	now := startTime
	_ = o.Submit(now, Request{ID: "m1", Account: "prod", Operation: &linkv1.Operation{}, Mutation: true,
		Deadline: now.Add(time.Minute), AgentWaitTimeout: time.Minute})
	o.Open(now, "s", "i")
	o.Serve(now, "s", "prod", true)
	start := o.Next(now.Add(2*time.Second), "s")

	a, _ := newConnectedAgent(t, LedgerConfig{Each: 1})
	a.ReceivedOperation(now, newStartFrame("m0", true, 0, 100))
	a.ReceivedOperation(now, start)
	a.Finish(now.Add(time.Second), "m0", &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE})
	a.Finish(now.Add(4*time.Second), "m1", &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE})
	for f := a.NextOperation(); f != nil; f = a.NextOperation() {
		_ = o.Received(now.Add(9*time.Second), "s", f)
	}
	f, ok := o.NextEvent().(Finished)
	if !ok || f.Sent.Sub(now) != 2*time.Second || f.Told.Sub(now) != 9*time.Second || f.Outcome.GetWaitedMs() != 1000 ||
		f.Outcome.GetRanMs() != 3000 {
		t.Fatalf("%+v", f)
	}
}

func TestOperations_ReportsUnknownWhenProcessIsReplaced(t *testing.T) {
	invariant.AtMostOnce(t)
	o, _ := NewOperations(OperationsConfig{Gone: 30 * time.Second})
	now := startTime
	o.Open(now, "s", "i")
	o.Serve(now, "s", "prod", true)
	_ = o.Submit(now, Request{ID: "m1", Account: "prod", Operation: &linkv1.Operation{}, Mutation: true,
		Deadline: now.Add(10 * time.Minute)})
	if o.Next(now, "s").GetStart() == nil {
		t.Fatal("it was not sent")
	}
	o.Lost(now, "s")
	o.Tick(now.Add(time.Minute))
	if e := o.NextEvent(); e != nil {
		t.Fatalf("%v: nobody else serves the account, its process may come back", e)
	}
	o.Open(now.Add(time.Minute), "s2", "other process")
	o.Serve(now.Add(time.Minute), "s2", "prod", true)
	o.Tick(now.Add(time.Minute))
	f, ok := o.NextEvent().(Finished)
	if !ok || f.Outcome.GetState() != linkv1.Outcome_STATE_UNKNOWN ||
		!strings.Contains(f.Outcome.GetReason(), "disconnected") {
		t.Fatalf("%+v", f)
	}
	if frame := o.Next(now.Add(time.Minute), "s2"); frame != nil {
		t.Fatalf("the other process got %v", frame)
	}
}

func TestOperations_ReassignsReturnedOperations(t *testing.T) {
	invariant.AtMostOnce(t)
	o, err := NewOperations(OperationsConfig{})
	if err != nil {
		t.Fatal(err)
	}
	now := startTime
	o.Open(now, "relay", "i")
	o.Serve(now, "relay", "prod", true)
	submit := func(id string) {
		if err := o.Submit(now, Request{ID: id, Account: "prod", Mutation: true, Operation: &linkv1.Operation{},
			Deadline: now.Add(time.Minute), AgentWaitTimeout: 20 * time.Second}); err != nil {
			t.Fatal(err)
		}
	}
	// The process may have started the first operation. It never receives the other two, one of which is canceled.
	for _, id := range []string{"begun", "new", "cancelled"} {
		submit(id)
		if f := o.Next(now, "relay"); f.GetStart() == nil || f.GetId() != id {
			t.Fatalf("%v", f)
		}
		if id == "begun" {
			o.Lost(now, "relay")
			o.Open(now, "relay", "i")
			o.Serve(now, "relay", "prod", true)
			if f := o.Next(now, "relay"); f.GetId() != "begun" {
				t.Fatalf("%v", f)
			}
		}
	}
	o.Cancel(now, "cancelled", "no longer wanted")
	o.Cancel(now, "unknown", "no longer wanted")
	for _, id := range []string{"begun", "new", "cancelled", "unknown"} {
		o.Returned(now, "relay", id)
	}
	if e, ok := o.NextEvent().(Finished); !ok || e.ID != "cancelled" ||
		e.Outcome.GetState() != linkv1.Outcome_STATE_NOT_STARTED {
		t.Errorf("%+v", e)
	}
	if f := o.Next(now, "relay"); f != nil || o.Busy("relay") {
		t.Errorf("a relay that returns operations received %v", f)
	}
	// Another process gets the new operation. The operation that may have started waits for its original process.
	o.Open(now, "other", "j")
	o.Serve(now, "other", "prod", true)
	if f := o.Next(now, "other"); f.GetId() != "new" || o.Next(now, "other") != nil {
		t.Errorf("another process gets %v", f)
	}
	o.Open(now, "moved", "i")
	o.Serve(now, "moved", "prod", true)
	if f := o.Next(now, "moved"); f.GetId() != "begun" {
		t.Errorf("the process that may have begun it gets %v", f)
	}
}

func TestOperations_WaitsForNewProcessAfterGoodbye(t *testing.T) {
	invariant.AtMostOnce(t)
	o, err := NewOperations(OperationsConfig{})
	if err != nil {
		t.Fatal(err)
	}
	now := startTime
	a, _ := newConnectedAgent(t, LedgerConfig{})
	a.Goodbye(now, "it stops")
	o.Open(now, "old", "i")
	o.Serve(now, "old", "prod", true)
	for _, id := range []string{"taken", "absent"} {
		if err := o.Submit(now, Request{ID: id, Account: "prod", Mutation: true, Operation: &linkv1.Operation{},
			Deadline: now.Add(time.Minute), AgentWaitTimeout: 20 * time.Second}); err != nil {
			t.Fatal(err)
		}
		a.ReceivedOperation(now, o.Next(now, "old"))
	}
	for f := a.NextOperation(); f != nil; f = a.NextOperation() {
		if err := o.Received(now, "old", f); err != nil ||
			f.GetOutcome().GetState() != linkv1.Outcome_STATE_NOT_STARTED {
			t.Errorf("%v, %v", f, err)
		}
	}
	if e := o.NextEvent(); e != nil || len(o.Unserved()) != 1 {
		t.Fatalf("%+v, waiting are %v", e, o.Unserved())
	}
	o.Lost(now, "old")
	o.Cancel(now, "absent", "no longer wanted")
	if e, ok := o.NextEvent().(Finished); !ok || e.ID != "absent" ||
		e.Outcome.GetState() != linkv1.Outcome_STATE_NOT_STARTED {
		t.Errorf("%+v", e)
	}
	o.Open(now, "new", "j")
	o.Serve(now, "new", "prod", true)
	if f := o.Next(now, "new"); f.GetId() != "taken" || f.GetStart() == nil {
		t.Errorf("the next process gets %v", f)
	}
	// If no process serves the account in time, the operation finishes with Absent set.
	o.Lost(now, "new")
	if err := o.Submit(now, Request{ID: "last", Account: "prod", Operation: &linkv1.Operation{},
		Deadline: now.Add(time.Minute), AgentWaitTimeout: time.Second}); err != nil {
		t.Fatal(err)
	}
	o.Tick(now.Add(2 * time.Second))
	if e, ok := o.NextEvent().(Finished); !ok || e.ID != "last" || !e.Absent {
		t.Errorf("%+v", e)
	}
}

func TestOperations_QueriesOriginalProcessAfterAccountMoves(t *testing.T) {
	invariant.AtMostOnce(t)
	o, err := NewOperations(OperationsConfig{Grace: 5 * time.Second})
	if err != nil {
		t.Fatal(err)
	}
	now := startTime
	a, _ := newConnectedAgent(t, LedgerConfig{})
	o.Open(now, "first", "i")
	o.Serve(now, "first", "prod", true)
	for _, id := range []string{"begun", "never arrived"} {
		if err := o.Submit(now, Request{ID: id, Account: "prod", Mutation: true, Operation: &linkv1.Operation{},
			Deadline: now.Add(time.Minute), AgentWaitTimeout: 20 * time.Second}); err != nil {
			t.Fatal(err)
		}
		if f := o.Next(now, "first"); id == "begun" {
			a.ReceivedOperation(now, f)
		}
	}
	a.Finish(now, "begun", &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE})
	o.Lost(now, "first")
	a.Lost(now, "")

	// The process reconnects without the account, which another process serves.
	a.SetAccounts(now, nil, nil)
	connectAgent(a, now)
	now = now.Add(time.Second)
	o.Open(now, "second", "i")
	o.Open(now, "other", "j")
	o.Serve(now, "other", "prod", true)
	if f, g := o.Next(now, "second"), o.Next(now, "other"); f != nil || g != nil {
		t.Fatalf("before it could declare its accounts it gets %v, and another process %v", f, g)
	}
	now = now.Add(5 * time.Second)
	o.Tick(now)
	for f := o.Next(now, "second"); f != nil; f = o.Next(now, "second") {
		if f.GetStart() == nil || f.GetStart().GetOperation() != nil {
			t.Errorf("%v: want only the ID for a process that does not serve the account", f)
		}
		a.ReceivedOperation(now, f)
	}
	for f := a.NextOperation(); f != nil; f = a.NextOperation() {
		if err := o.Received(now, "second", f); err != nil {
			t.Error(err)
		}
	}
	if e, ok := o.NextEvent().(Finished); !ok || e.ID != "begun" || e.Outcome.GetState() != linkv1.Outcome_STATE_DONE {
		t.Errorf("%+v", e)
	}
	if f := o.Next(now, "other"); f.GetId() != "never arrived" || f.GetStart().GetOperation() == nil {
		t.Errorf("the other process got %v, want the unstarted operation", f)
	}
}

func TestOperations_ResumesWhenAccountIsServedAgain(t *testing.T) {
	invariant.AtMostOnce(t)
	o, err := NewOperations(OperationsConfig{})
	if err != nil {
		t.Fatal(err)
	}
	now := startTime
	o.Open(now, "first", "i")
	for _, account := range []string{"prod", "test"} {
		o.Serve(now, "first", account, true)
		if err := o.Submit(now, Request{ID: account, Account: account, Mutation: true, Operation: &linkv1.Operation{},
			Deadline: now.Add(time.Minute)}); err != nil {
			t.Fatal(err)
		}
		o.Next(now, "first")
	}
	o.Lost(now, "first")
	o.Open(now, "second", "i")
	for _, account := range []string{"test", "prod"} {
		o.Serve(now, "second", account, false)
		if f := o.Next(now, "second"); f.GetId() != account || f.GetStart().GetOperation() == nil ||
			o.Next(now, "second") != nil {
			t.Errorf("with %s it gets %v", account, f)
		}
	}
}

func TestOperations_StartsOnlyInRequestedSession(t *testing.T) {
	for _, id := range []string{"s2", "bridge/s2"} {
		o, _ := NewOperations(OperationsConfig{})
		o.Open(startTime, "s1", "i1")
		o.Serve(startTime, "s1", "prod", true)
		if err := o.Submit(startTime, Request{ID: "a", Account: "prod", Operation: &linkv1.Operation{},
			Deadline: startTime.Add(time.Minute), AgentWaitTimeout: time.Minute, Session: "s2"}); err != nil {
			t.Fatal(err)
		}
		o.Open(startTime, id, "i2")
		o.Serve(startTime, id, "prod", false)
		if o.Busy("s1") || !o.Busy(id) {
			t.Errorf("the operation did not wait for session %s", id)
		}
	}
}

func TestOperations_StartsOnlyInCapableSession(t *testing.T) {
	for _, sessions := range [][]string{{"old"}, {"old", "new"}, {"new", "old"}} {
		o, _ := NewOperations(OperationsConfig{})
		for _, id := range sessions {
			o.SetCapability(id, map[string]Capability{"old": Current - 1, "new": Current}[id])
			o.Open(startTime, id, id)
			o.Serve(startTime, id, "prod", id == "old")
		}
		if err := o.Submit(startTime, Request{ID: "a", Account: "prod", Operation: &linkv1.Operation{},
			Deadline: startTime.Add(time.Minute), MinimumCapability: Current}); err != nil {
			t.Fatal(err)
		}
		hasCapableSession := len(sessions) > 1
		finished, _ := o.NextEvent().(Finished)
		isRejected := finished.Outcome.GetState() == linkv1.Outcome_STATE_NOT_STARTED
		if o.Busy("old") || o.Busy("new") != hasCapableSession || isRejected == hasCapableSession {
			t.Errorf("sessions %v: the old one is busy: %t; got %v", sessions, o.Busy("old"), finished.Outcome)
		}
	}
}

func TestLedger_AbandonedOperationCancelsOnlyReadAndNeverRestarts(t *testing.T) {
	invariant.AtMostOnce(t)
	for _, isMutation := range []bool{false, true} {
		a, now := newConnectedAgent(t, LedgerConfig{})
		start := newStartFrame("a", isMutation, 0, 1<<20)
		a.ReceivedOperation(now, start)
		drainAgentActions(a)
		a.ReceivedOperation(now, &linkv1.OperationDown{Id: "a", Frame: &linkv1.OperationDown_Received{
			Received: &linkv1.Received{}}})
		a.ReceivedOperation(now, start)
		actions := drainAgentActions(a)
		isCanceled := len(actionsOfType[CancelOperation](actions)) > 0
		if isCanceled == isMutation || len(actionsOfType[StartOperation](actions)) > 0 {
			t.Errorf("mutation %t: got %+v", isMutation, actions)
		}
	}
}

func TestAgent_IgnoresAttachAtEarlierEpoch(t *testing.T) {
	invariant.Fencing(t)
	a, now := newConnectedAgent(t, LedgerConfig{})
	a.ReceivedSession(now, &linkv1.SessionDown{Frame: &linkv1.SessionDown_Verdict{
		Verdict: &linkv1.AccountVerdict{Account: "prod", Accepted: true}}})
	for _, epoch := range []uint64{2, 1} {
		a.ReceivedSession(now, &linkv1.SessionDown{Frame: &linkv1.SessionDown_Attached{
			Attached: &linkv1.Attached{Account: "prod", Epoch: epoch}}})
	}
	if epoch := a.accounts["prod"].epoch; epoch != 2 {
		t.Errorf("the account is at epoch %d, want 2", epoch)
	}
}
