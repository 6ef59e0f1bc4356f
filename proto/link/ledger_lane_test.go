package link

import (
	"errors"
	"fmt"
	"strconv"
	"testing"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// checkLedgerBounds returns an error if a ledger exceeds one of its limits.
func checkLedgerBounds(l *operationLedger, accounts int) error {
	maxBytes := 0
	for i := range l.lanes {
		lane := &l.lanes[i]
		switch {
		case lane.runningCount > l.cfg.Running+accounts:
			return fmt.Errorf("lane %d runs %d operations", i, lane.runningCount)
		case len(lane.activeEntries) > l.cfg.Running+l.cfg.Waiting+2*accounts:
			return fmt.Errorf("lane %d has %d active operations", i, len(lane.activeEntries))
		case lane.runningCount+lane.resultCount > l.cfg.Results, len(lane.finishedEntries) > 5*l.cfg.Results:
			return fmt.Errorf("lane %d has %d results", i, len(lane.finishedEntries))
		case lane.reservedBytes < 0, lane.reservedBytes > l.cfg.Bytes:
			return fmt.Errorf("lane %d has reserved %d bytes", i, lane.reservedBytes)
		}
		maxBytes += lane.reservedBytes + (lane.runningCount+lane.resultCount)*minOutputBufferBytes
	}
	if l.outputBytes < 0 || l.outputBytes > maxBytes {
		return fmt.Errorf("%d bytes of output are buffered, and the limit is %d", l.outputBytes, maxBytes)
	}
	return nil
}

// outputFixture connects an Agent to Operations, and plays the operations and their callers.
type outputFixture struct {
	t       *testing.T
	agent   *Agent
	tracker *Operations
	calls   map[string]*fakeCall
	running []*fakeCall
	// grantsOnlyWholeSteps withholds credit below a quarter of the window, as a bridge of 0.7.0 does.
	grantsOnlyWholeSteps bool
}

type fakeCall struct {
	id                                      string
	size, written, received, withheldCredit int
	isStalled                               bool
	outcome                                 *linkv1.Outcome
}

func newOutputFixture(t *testing.T) *outputFixture {
	f := &outputFixture{t: t, calls: map[string]*fakeCall{}}
	f.agent, _, _ = newMultiAccountAgent(t, LedgerConfig{})
	f.tracker, _ = NewOperations(OperationsConfig{})
	f.tracker.Open(startTime, "s", "i")
	f.tracker.Serve(startTime, "s", "prod", true)
	f.tracker.Serve(startTime, "s", "test", true)
	return f
}

func operationOfLane(kind laneKind) *linkv1.Operation {
	if kind == laneLogs {
		return &linkv1.Operation{Operation: &linkv1.Operation_Logs{Logs: &linkv1.Logs{}}}
	}
	return &linkv1.Operation{}
}

// submit starts count operations that each write size bytes.
func (f *outputFixture) submit(count int, account string, kind laneKind, size int) (calls []*fakeCall) {
	for range count {
		c := &fakeCall{id: strconv.Itoa(len(f.calls)), size: size}
		err := f.tracker.Submit(startTime, Request{ID: c.id, Account: account, Operation: operationOfLane(kind),
			Mutation: kind == laneChanges, Deadline: startTime.Add(time.Hour)})
		if err != nil {
			f.t.Fatal(err)
		}
		f.calls[c.id] = c
		calls = append(calls, c)
	}
	return calls
}

func stall(calls []*fakeCall) {
	for _, c := range calls {
		c.isStalled = true
	}
}

// run continues until nothing can make progress.
func (f *outputFixture) run() {
	for f.sendToAgent()+f.writeOutput()+f.sendToCallers() > 0 {
		if err := checkLedgerBounds(&f.agent.operations, len(f.agent.accounts)); err != nil {
			f.t.Fatal(err)
		}
	}
}

func (f *outputFixture) sendToAgent() (frames int) {
	for frame := f.tracker.Next(startTime, "s"); frame != nil; frame = f.tracker.Next(startTime, "s") {
		if c := f.calls[frame.GetId()]; f.grantsOnlyWholeSteps && frame.GetOutputCredit() > 0 {
			c.withheldCredit += int(frame.GetOutputCredit())
			if c.withheldCredit < f.tracker.cfg.Window/4 {
				continue
			}
			frame.Frame = &linkv1.OperationDown_OutputCredit{OutputCredit: uint64(c.withheldCredit)}
			c.withheldCredit = 0
		}
		f.agent.ReceivedOperation(startTime, frame)
		frames++
	}
	return frames
}

// writeOutput lets each operation write a little, so that all of them compete for the budget.
func (f *outputFixture) writeOutput() (bytes int) {
	for _, start := range actionsOfType[StartOperation](drainAgentActions(f.agent)) {
		f.running = append(f.running, f.calls[start.ID])
	}
	for _, c := range f.running {
		n := min(f.agent.OutputCapacity(c.id), c.size-c.written, 50_000)
		f.agent.Output(c.id, make([]byte, n))
		c.written += n
		bytes += n
		if c.written == c.size {
			f.agent.Finish(startTime, c.id, &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE})
		}
	}
	return bytes
}

func (f *outputFixture) sendToCallers() (frames int) {
	for frame := f.agent.NextOperation(); frame != nil; frame = f.agent.NextOperation() {
		if err := f.tracker.Received(startTime, "s", frame); err != nil {
			f.t.Fatal(err)
		}
		frames++
	}
	for event := f.tracker.NextEvent(); event != nil; event = f.tracker.NextEvent() {
		switch e := event.(type) {
		case Output:
			f.calls[e.ID].received += len(e.Data)
			if !f.calls[e.ID].isStalled {
				f.tracker.Consumed(e.ID, len(e.Data))
			}
		case Finished:
			f.calls[e.ID].outcome = e.Outcome
		}
	}
	return frames
}

func (f *outputFixture) expectComplete(what string, calls []*fakeCall) {
	f.t.Helper()
	f.run()
	for _, c := range calls {
		if c.outcome.GetState() != linkv1.Outcome_STATE_DONE || c.received != c.size {
			f.t.Fatalf("%s: got %d of %d bytes and the outcome %v", what, c.received, c.size, c.outcome)
		}
	}
}

func TestLedger_StalledReadersDelayNoChange(t *testing.T) {
	const endless, large = 1 << 30, 5 << 20
	f := newOutputFixture(t)
	stall(f.submit(400, "prod", laneLogs, endless))
	f.run()
	f.expectComplete("a list in the same account", f.submit(1, "prod", laneReads, large))
	f.expectComplete("a log in another account", f.submit(1, "test", laneLogs, large))

	stall(f.submit(400, "prod", laneReads, endless))
	f.run()
	f.expectComplete("a change in the same account", f.submit(2, "prod", laneChanges, large))
	f.expectComplete("a change in another account", f.submit(2, "test", laneChanges, large))
	f.expectComplete("a list in another account", f.submit(1, "test", laneReads, large))
}

func TestLedger_CompletesOperationsThatExceedBudget(t *testing.T) {
	for _, kind := range []laneKind{laneChanges, laneReads} {
		for _, wholeSteps := range []bool{false, true} {
			f := newOutputFixture(t)
			f.grantsOnlyWholeSteps = wholeSteps
			f.expectComplete(fmt.Sprintf("lane %d, only whole steps: %t", kind, wholeSteps),
				f.submit(70, "prod", kind, 3<<19))
		}
	}
}

func TestLedger_SendsChangeAheadOfQueuedReads(t *testing.T) {
	f := newOutputFixture(t)
	f.submit(20, "prod", laneLogs, 1<<20)
	f.submit(20, "prod", laneReads, 1<<20)
	change := f.submit(1, "prod", laneChanges, 0)[0]
	f.sendToAgent()
	f.writeOutput()

	for range laneCount {
		if f.agent.NextOperation().GetId() == change.id {
			return
		}
	}
	t.Error("the change's outcome waits behind the output of reads")
}

func TestLedger_EvictsOnlyUnclaimedResults(t *testing.T) {
	for name, c := range map[string]struct {
		prepare   func(*Agent)
		isEvicted bool
	}{
		"not sent yet":     {func(*Agent) {}, false},
		"disconnected":     {func(a *Agent) { a.Lost(startTime, "") }, false},
		"not resumed":      {func(a *Agent) { connectAgent(a, startTime) }, true},
		"not acknowledged": {func(a *Agent) { drainOperationFrames(a) }, true},
	} {
		t.Run(name, func(t *testing.T) {
			a, now := newConnectedAgent(t, LedgerConfig{Results: 1})
			a.ReceivedOperation(now, newStartFrame("first", true, 0, 100))
			a.Finish(now, "first", &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE})
			second := newStartFrame("second", true, 0, 100)
			second.GetStart().DeadlineMs = toMilliseconds(time.Hour)
			a.ReceivedOperation(now, second)
			drainAgentActions(a)
			c.prepare(a)

			hasStartedAfter := func(d time.Duration) bool {
				a.ReceivedOperation(now.Add(d), receivedFrame("unknown")) // This keeps the session alive.
				a.Tick(now.Add(d))
				return len(actionsOfType[StartOperation](drainAgentActions(a))) > 0
			}
			if hasStartedAfter(claimTimeout - time.Second) {
				t.Fatal("an operation started without space for its result")
			}
			hasStarted := hasStartedAfter(claimTimeout)
			isEvicted := a.operations.entries["first"] == nil
			if isEvicted != c.isEvicted || hasStarted != c.isEvicted {
				t.Errorf("evicted: %t, started the next operation: %t, want %t", isEvicted, hasStarted, c.isEvicted)
			}
		})
	}
}

func TestLedger_CancelsUnclaimedReadThatFillsBudget(t *testing.T) {
	a, now := newConnectedAgent(t, LedgerConfig{Bytes: 1 << 20})
	read := newStartFrame("read", false, 0, 1<<20)
	read.GetStart().DeadlineMs = toMilliseconds(time.Hour)
	a.ReceivedOperation(now, read)
	a.Output("read", make([]byte, 1<<20))

	connectAgent(a, now.Add(claimTimeout))
	a.Tick(now.Add(claimTimeout))
	canceled := actionsOfType[CancelOperation](drainAgentActions(a))
	if _, _, bytes := a.Ledger(); bytes > 0 || len(canceled) != 1 {
		t.Errorf("%d bytes are buffered, and %v were canceled", bytes, canceled)
	}
}

func TestOperations_LeavesRoomForChanges(t *testing.T) {
	for want, cfg := range map[error]OperationsConfig{ErrFull: {Open: 4}, ErrAccountFull: {Each: 4}} {
		o, _ := NewOperations(cfg)
		submit := func(id string, isMutation bool) error {
			return o.Submit(startTime, Request{ID: id, Account: "prod", Mutation: isMutation,
				Deadline: startTime.Add(time.Minute), AgentWaitTimeout: time.Minute})
		}
		if err := errors.Join(submit("1", false), submit("2", false), submit("3", false)); err != nil {
			t.Fatal(err)
		}
		if err := submit("4", false); !errors.Is(err, want) {
			t.Errorf("a read in the last slot: got %v, want %v", err, want)
		}
		if err := submit("change", true); err != nil {
			t.Errorf("a change in the last slot: %v", err)
		}
	}
}
