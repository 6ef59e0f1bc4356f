package session

import (
	"bytes"
	"context"
	"io"
	"sync/atomic"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/invariant"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func startFrame(id string, mutation bool, credit, offset uint64) *linkv1.OperationDown {
	return &linkv1.OperationDown{Id: id,
		Frame: &linkv1.OperationDown_Start{Start: &linkv1.Start{Account: "a", DeadlineMs: 600_000, Mutation: mutation,
			OutputCredit: credit, OutputOffset: offset,
			Operation: &linkv1.Operation{Operation: &linkv1.Operation_Get{Get: &linkv1.Get{Kind: "pod", Name: "x"}}}}}}
}

func receivedFrame(id string) *linkv1.OperationDown {
	return &linkv1.OperationDown{Id: id, Frame: &linkv1.OperationDown_Received{Received: &linkv1.Received{}}}
}

func isOutcomeOf(id string) func(*linkv1.OperationUp) bool {
	return func(f *linkv1.OperationUp) bool { return f.GetId() == id && f.GetOutcome() != nil }
}

func TestOperation_DeliversResultAfterReconnect(t *testing.T) {
	invariant.AtMostOnce(t)
	b := newFakeBridge(t)
	proceed, running := make(chan struct{}), make(chan struct{}, 10)
	var runs atomic.Int64
	a := startAgent(t, b.address, func(_ *Config, s *fakeBackend) {
		s.run = func(_ context.Context, _ *linkv1.Operation, output io.Writer) *linkv1.Outcome {
			runs.Add(1)
			_, _ = output.Write([]byte("before "))
			running <- struct{}{}
			<-proceed
			_, _ = output.Write([]byte("after"))
			return &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE, DurationMs: 7}
		}
	})
	p := b.nextSession()
	p.sendWelcome(1 << 20)
	p.sendAttached(1)
	ops := must.Receive(t, waitTimeout, "the operations stream", p.operations)
	ops.mustSend(startFrame("op", true, 1<<20, 0))
	must.Receive(t, waitTimeout, "the operation's start", running)
	if f := must.Receive(t, waitTimeout, "output", ops.up); string(f.GetOutput().GetData()) != "before " {
		t.Fatalf("%v", f)
	}
	if list := a.Session.Operations(); len(list) != 1 || list[0].ID != "op" || list[0].Account != "a" {
		t.Errorf("running operations: %v", list)
	}
	p.end()
	p = b.nextSession()
	close(proceed)
	p.sendWelcome(1 << 20)
	ops = must.Receive(t, waitTimeout, "the operations stream", p.operations)
	ops.mustSend(startFrame("op", true, 1<<20, uint64(len("before "))))
	var output bytes.Buffer
	outcome := must.ReceiveFirst(t, waitTimeout, "the outcome", ops.up, func(f *linkv1.OperationUp) bool {
		output.Write(f.GetOutput().GetData())
		return f.GetOutcome() != nil
	}).GetOutcome()
	if output.String() != "after" || outcome.GetDurationMs() != 7 || runs.Load() != 1 {
		t.Errorf("output %q, outcome %v, ran %d times", &output, outcome, runs.Load())
	}
}

func TestOperation_FlowControlDoesNotBlockOthers(t *testing.T) {
	b := newFakeBridge(t)
	content := bytes.Repeat([]byte("0123456789abcdef"), 64<<10) // 1 MiB
	startAgent(t, b.address, func(_ *Config, s *fakeBackend) {
		s.run = func(_ context.Context, op *linkv1.Operation, output io.Writer) *linkv1.Outcome {
			if _, err := output.Write(content); err != nil {
				return &linkv1.Outcome{State: linkv1.Outcome_STATE_CANCELLED}
			}
			return &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE}
		}
	})
	p := b.nextSession()
	p.sendWelcome(1 << 20)
	p.sendAttached(1)
	ops := must.Receive(t, waitTimeout, "the operations stream", p.operations)
	const credit = 128 << 10
	ops.mustSend(startFrame("slow", false, credit, 0))
	var got []byte
	read := func(minBytes int) {
		t.Helper()
		for len(got) < minBytes {
			f := must.Receive(t, waitTimeout, "output", ops.up)
			if f.GetId() != "slow" || f.GetOutput().GetOffset() != uint64(len(got)) {
				t.Fatalf("after %d bytes: %s at %d", len(got), f.GetId(), f.GetOutput().GetOffset())
			}
			got = append(got, f.GetOutput().GetData()...)
		}
	}
	read(credit)
	// A second operation finishes while the first is blocked.
	ops.mustSend(startFrame("quick", false, 2<<20, 0))
	must.ReceiveFirst(t, waitTimeout, "the other operation's outcome", ops.up, func(f *linkv1.OperationUp) bool {
		if f.GetId() == "slow" {
			t.Fatal("output beyond its credit")
		}
		return f.GetOutcome() != nil
	})
	for len(got) < len(content) {
		ops.mustSend(&linkv1.OperationDown{Id: "slow", Frame: &linkv1.OperationDown_OutputCredit{OutputCredit: credit}})
		read(min(len(got)+credit, len(content)))
	}
	must.ReceiveFirst(t, waitTimeout, "the outcome", ops.up, isOutcomeOf("slow"))
	if !bytes.Equal(got, content) {
		t.Error("the output differs")
	}
}

func TestOperation_CancelUnblocksOutput(t *testing.T) {
	b := newFakeBridge(t)
	startAgent(t, b.address, func(_ *Config, s *fakeBackend) {
		s.run = func(ctx context.Context, _ *linkv1.Operation, output io.Writer) *linkv1.Outcome {
			if _, err := output.Write(make([]byte, 4<<20)); err == nil || ctx.Err() == nil {
				return &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE}
			}
			return &linkv1.Outcome{State: linkv1.Outcome_STATE_CANCELLED, Reason: "stopped"}
		}
	})
	p := b.nextSession()
	p.sendWelcome(1 << 20)
	p.sendAttached(1)
	ops := must.Receive(t, waitTimeout, "the operations stream", p.operations)
	ops.mustSend(startFrame("op", false, 64<<10, 0))
	must.Receive(t, waitTimeout, "output", ops.up)
	ops.mustSend(&linkv1.OperationDown{Id: "op",
		Frame: &linkv1.OperationDown_Cancel{Cancel: &linkv1.Cancel{Reason: "nobody waits"}}})
	// Buffered output is sent before the outcome, and needs credit.
	ops.mustSend(&linkv1.OperationDown{Id: "op", Frame: &linkv1.OperationDown_OutputCredit{OutputCredit: 8 << 20}})
	if o := must.ReceiveFirst(t, waitTimeout, "the outcome", ops.up,
		isOutcomeOf("op")).GetOutcome(); o.GetState() != linkv1.Outcome_STATE_CANCELLED ||
		o.GetReason() != "nobody waits" {
		t.Errorf("outcome %v", o)
	}
}

func TestOperation_DoesNotStartBeforeItsAccountIsAccepted(t *testing.T) {
	b := newFakeBridge(t)
	startAgent(t, b.address, func(_ *Config, s *fakeBackend) {
		s.run = func(context.Context, *linkv1.Operation, io.Writer) *linkv1.Outcome {
			t.Error("the operation started without the account's settings")
			return &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE}
		}
	})
	p := b.nextSession()
	p.sendWelcome(1 << 20)
	ops := must.Receive(t, waitTimeout, "the operations stream", p.operations)

	start := startFrame("op", true, 1<<20, 0)
	start.GetStart().DeadlineMs = 200
	ops.mustSend(start)
	must.ReceiveFirst(t, waitTimeout, "the outcome", ops.up, isOutcomeOf("op"))
}
