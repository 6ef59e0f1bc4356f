package session

import (
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestSession_OpensStreamsAfterWelcome(t *testing.T) {
	b := newFakeBridge(t)
	b.token = "flt_of_the_test"
	a := startAgent(t, b.address, nil)
	if s := a.State(); s.Connected || s.Problem == "" {
		t.Errorf("before it connected: %+v", s)
	}
	p := b.nextSession()
	p.sendWelcome(1 << 20)
	must.Receive(t, waitTimeout, "the inventory stream", p.inventory)
	must.Receive(t, waitTimeout, "the operations stream", p.operations)
	must.Eventually(t, waitTimeout, "the state is connected", func() bool { s := a.State(); return s.Connected && s.Problem == "" })
	p.send(&linkv1.SessionDown{Frame: &linkv1.SessionDown_Verdict{Verdict: &linkv1.AccountVerdict{Account: "a",
		Reason: "not yours"}}})
	must.Eventually(t, waitTimeout, "the rejected account is reported", func() bool {
		return a.State().RejectedAccounts["a"].Reason == "not yours"
	})
	p.sendAttached(1)
	must.Eventually(t, waitTimeout, "the rejection is cleared", func() bool {
		return len(a.State().RejectedAccounts) == 0
	})
}

func TestSession_RereadsTokenAfterRejection(t *testing.T) {
	b := newFakeBridge(t)
	b.token = "right"
	var reads atomic.Int64
	rotated := make(chan struct{})
	a := startAgent(t, b.address, func(cfg *Config, _ *fakeBackend) {
		cfg.EnrollmentToken = func() (string, error) {
			select {
			case <-rotated:
				return "right", nil
			default:
			}
			if reads.Add(1) == 1 {
				return "", errBroken
			}
			return "wrong", nil
		}
	})
	must.Eventually(t, waitTimeout, "the authentication failure is reported", func() bool {
		return strings.Contains(a.State().Problem, "could not authenticate this agent: the token is not known")
	})
	if !strings.Contains(a.log.String(), "enrollment token: "+errBroken.Error()) {
		t.Error("the token read error was not logged")
	}
	close(rotated)
	b.nextSession().sendWelcome(1 << 20)
	must.Eventually(t, waitTimeout, "the agent is connected", func() bool { return a.State().Connected })
}

func TestBackoff_GrowsToMaxWithJitter(t *testing.T) {
	p := Backoff{MaxReconnectDelay: 8 * time.Second, BaseDelay: time.Second, MaxDelay: 10 * time.Second, Multiplier: 2,
		Jitter: 0.1}
	for tries, want := range []time.Duration{time.Second, 2 * time.Second, 4 * time.Second, 8 * time.Second,
		10 * time.Second, 10 * time.Second} {
		for range 100 {
			if got := p.delay(tries, false); got < want*9/10 || got > want*11/10 {
				t.Fatalf("after %d tries: %s, want %s ±10 %%", tries, got, want)
			}
		}
	}
	seen := map[time.Duration]bool{}
	for range 100 {
		got := p.delay(5, true)
		if got < 0 || got > 8*time.Second {
			t.Fatalf("after a session that worked: %s", got)
		}
		seen[got] = true
	}
	if len(seen) < 50 {
		t.Error("pauses after a session that worked are not random")
	}
}

func TestBackoff_ResetsAfterShortSessions(t *testing.T) {
	p := Backoff{MaxReconnectDelay: 8 * time.Second, BaseDelay: time.Second, MaxDelay: time.Minute, Multiplier: 2}
	for _, c := range []struct {
		what     string
		end      connectionResult
		pause    time.Duration // pause is the maximum expected delay.
		tries    int
		repeated bool // repeated applies the same result ten times in a row.
	}{
		{"rejected repeatedly", connectionResult{}, time.Minute, 15, true},
		{"dropped immediately, repeatedly", connectionResult{sessionDuration: time.Millisecond}, time.Minute, 15, true},
		{"three-second sessions", connectionResult{sessionDuration: 3 * time.Second}, time.Second, 1, true},
		{"long session", connectionResult{sessionDuration: time.Minute}, 8 * time.Second, 0, false},
		{"drained immediately", connectionResult{sessionDuration: time.Millisecond, drained: true}, 8 * time.Second,
			0, false},
		{"retry-after", connectionResult{retryAfter: 2 * time.Minute}, 2 * time.Minute, 6, false},
		{"rejected permanently", connectionResult{permanentFailure: true}, time.Minute, 6, false},
	} {
		tries, pause := 5, time.Duration(0)
		for range map[bool]int{true: 10, false: 1}[c.repeated] {
			pause, tries = p.nextDelay(tries, c.end)
		}
		if random := c.tries == 0; pause > c.pause || !random && pause < c.pause || tries != c.tries {
			t.Errorf("%s: pause %s after %d tries, want %s after %d", c.what, pause, tries, c.pause, c.tries)
		}
	}
}

func TestSession_ReportsCloseReason(t *testing.T) {
	b := newFakeBridge(t)
	a := startAgent(t, b.address, nil)
	for i := range 30 {
		reason := "reason " + string(rune('a'+i))
		p := b.nextSession()
		p.sendWelcome(1 << 20)
		p.sendClose(linkv1.Close_CODE_RETRY, reason)
		must.Eventually(t, waitTimeout, "the log contains "+reason, func() bool { return strings.Contains(a.log.String(), `reason="`+reason+`"`) })
	}
}

func TestSession_UsesMaxBackoffWhenRejected(t *testing.T) {
	b := newFakeBridge(t)
	a := startAgent(t, b.address, func(cfg *Config, _ *fakeBackend) { cfg.Backoff.MaxDelay = time.Hour })
	p := b.nextSession()
	p.sendWelcome(1 << 20)
	p.sendClose(linkv1.Close_CODE_REFUSED, "upgrade it")
	must.Eventually(t, waitTimeout, "the error and the retry delay are logged", func() bool {
		log := a.log.String()
		return strings.Contains(log, "level=ERROR") && strings.Contains(log, `reason="upgrade it" next_try=1h0m0s`)
	})
}

func TestSession_BacksOffWhenDroppedImmediately(t *testing.T) {
	b := newFakeBridge(t)
	a := startAgent(t, b.address, func(cfg *Config, _ *fakeBackend) {
		cfg.Backoff = Backoff{BaseDelay: time.Millisecond, MaxDelay: time.Hour, Multiplier: 4}
	})
	for _, pause := range []string{"1ms", "4ms", "16ms", "64ms"} {
		p := b.nextSession()
		p.sendWelcome(1 << 20)
		p.err = status.Error(codes.Unavailable, "dropped")
		p.end()
		must.Eventually(t, waitTimeout, "the retry delay is "+pause, func() bool {
			return strings.Contains(a.log.String(), " next_try="+pause)
		})
	}
}

func TestSession_FollowsDrainAndFallsBack(t *testing.T) {
	first, second := newFakeBridge(t), newFakeBridge(t)
	a := startAgent(t, first.address, nil)
	p := first.nextSession()
	p.sendWelcome(1 << 20)
	p.send(&linkv1.SessionDown{Frame: &linkv1.SessionDown_Drain{Drain: &linkv1.Drain{GraceMs: 60_000, Reason: "moving",
		Addresses: []string{"no port", second.address}}}})
	must.ReceiveFirst(t, waitTimeout, "goodbye", p.up, func(f *linkv1.SessionUp) bool { return f.GetGoodbye() != nil })
	p.end()
	moved := second.nextSession()
	moved.sendWelcome(1 << 20)
	must.Eventually(t, waitTimeout, "the agent is connected", func() bool { return a.State().Connected })
	if log := a.log.String(); !strings.Contains(log, `address="no port"`) || strings.Contains(log, "level=ERROR") {
		t.Errorf("the invalid address was not skipped with a warning:\n%s", log)
	}
	moved.end()
	first.nextSession()
}

func TestShutdown_SendsGoodbye(t *testing.T) {
	b := newFakeBridge(t)
	a := startAgent(t, b.address, nil)
	p := b.nextSession()
	p.sendWelcome(1 << 20)
	must.Receive(t, waitTimeout, "the operations stream", p.operations)
	a.stop()
	bye := must.ReceiveFirst(t, waitTimeout, "goodbye", p.up,
		func(f *linkv1.SessionUp) bool { return f.GetGoodbye() != nil })
	if bye.GetGoodbye().GetReason() == "" {
		t.Error("goodbye gives no reason")
	}
	p.end()
	a.shutdown()
	if strings.Contains(a.log.String(), "graceful disconnect timed out") {
		t.Error("the goodbye was not read in time")
	}
}

func TestShutdown_WaitsForRunningOperations(t *testing.T) {
	b := newFakeBridge(t)
	proceed, running := make(chan struct{}), make(chan struct{})
	var hasStarted atomic.Bool
	a := startAgent(t, b.address, func(_ *Config, s *fakeBackend) {
		s.run = func(context.Context, *linkv1.Operation, io.Writer) *linkv1.Outcome {
			if !hasStarted.Swap(true) {
				close(running)
				<-proceed
			}
			return &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE}
		}
	})
	p := b.nextSession()
	p.sendWelcome(1 << 20)
	p.sendAttached(1)
	ops := must.Receive(t, waitTimeout, "the operations stream", p.operations)
	ops.mustSend(startFrame("op", true, 1<<20, 0))
	must.Receive(t, waitTimeout, "the operation's start", running)
	a.stop()
	// The agent sends no frame when its shutdown begins, so an operation can still arrive before that.
	for i, ctx := 0, must.Context(t, waitTimeout); ; i++ {
		id := fmt.Sprint("late-", i)
		ops.mustSend(startFrame(id, true, 1<<20, 0))
		o := must.ReceiveFirst(t, waitTimeout, "the late operation's answer", ops.up, isOutcomeOf(id)).GetOutcome()
		if ops.mustSend(receivedFrame(id)); o.GetState() == linkv1.Outcome_STATE_NOT_STARTED {
			break
		}
		if ctx.Err() != nil {
			t.Fatalf("an operation that came after the goodbye: %v", o)
		}
	}
	close(proceed)
	if o := must.ReceiveFirst(t, waitTimeout, "the outcome", ops.up,
		isOutcomeOf("op")).GetOutcome(); o.GetState() != linkv1.Outcome_STATE_DONE {
		t.Errorf("outcome %v", o)
	}
	ops.mustSend(receivedFrame("op"))
	must.ReceiveFirst(t, waitTimeout, "goodbye", p.up, func(f *linkv1.SessionUp) bool { return f.GetGoodbye() != nil })
	p.end()
}

func TestShutdown_SkipsUnresponsiveBridge(t *testing.T) {
	// The listener accepts connections through its backlog, but never responds.
	listener, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = listener.Close() }()
	dialed := make(chan struct{})
	a := startAgent(t, listener.Addr().String(), func(cfg *Config, _ *fakeBackend) {
		cfg.EnrollmentToken = func() (string, error) { close(dialed); return "flt_of_the_test", nil }
	})
	must.Receive(t, waitTimeout, "a connection attempt", dialed)
	a.shutdown()
	if strings.Contains(a.log.String(), "graceful disconnect timed out") {
		t.Error("it waited for a bridge that it was not connected to")
	}
}

// TestSession_RendersAllOfferedFormats fails when a new cache format is added without support for the previous one.
func TestSession_RendersAllOfferedFormats(t *testing.T) {
	newest, oldest := cats.Format, cats.OldestFormat
	if newest > 1 && oldest > newest-1 {
		t.Errorf("agents and bridges of format %d cannot work with those of the release before", newest)
	}
	if oldest < newest {
		t.Errorf("bridges may ask for format %d (Welcome.cats_format), and records render %d alone: have them render both, and let this test see it",
			oldest, newest)
	}
}
