package admission

import (
	"context"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// harness sends requests to a queue, and records the order in which they are admitted.
type harness struct {
	t     *testing.T
	queue *Queue

	mu       sync.Mutex
	admitted []string
	releases map[string]func()
}

func withQueue(t *testing.T, limits Limits, test func(h *harness)) {
	synctest.Test(t, func(t *testing.T) {
		test(&harness{t: t, queue: NewQueue(limits), releases: map[string]func(){}})
	})
}

// request sends a request for each name. Its letters are the flow, the agent and the account, such as "axp1".
func (h *harness) request(ctx context.Context, names ...string) {
	for _, name := range names {
		go func() {
			release, err := h.queue.Acquire(ctx,
				Request{Flow: name[:1], Agent: name[1:2], Account: name[1:3], MaxPerAccount: 2})
			if err == nil {
				h.mu.Lock()
				defer h.mu.Unlock()
				h.admitted, h.releases[name] = append(h.admitted, name), release
			}
		}()
		synctest.Wait()
	}
}

func (h *harness) release(names ...string) {
	for _, name := range names {
		h.releases[name]()
		synctest.Wait()
	}
}

func (h *harness) expect(want string, waiting int) {
	h.t.Helper()
	synctest.Wait()
	if got := strings.Join(h.admitted, " "); got != want || h.queue.Waiting() != waiting {
		h.t.Errorf("admitted %q with %d waiting, want %q with %d", got, h.queue.Waiting(), want, waiting)
	}
}

func TestQueue_FlowsTakeTurns(t *testing.T) {
	withQueue(t, Limits{MaxTotal: 1, MaxPerAgent: 9}, func(h *harness) {
		h.request(h.t.Context(), "axp", "axq", "axr", "axs", "bxp", "bxq", "cxp")
		h.release("axp", "axq", "bxp", "cxp", "axr", "bxq", "axs")
		h.expect("axp axq bxp cxp axr bxq axs", 0)
		if q := h.queue; q.admitted+len(q.byAccount)+len(q.byAgent)+len(q.flows)+q.turns.Len() > 0 {
			h.t.Errorf("the idle queue still has state: %+v", q)
		}
	})
}

func TestQueue_FullAccountBlocksNoOtherAccount(t *testing.T) {
	withQueue(t, Limits{MaxTotal: 3, MaxPerAgent: 9}, func(h *harness) {
		h.request(h.t.Context(), "axp1", "axp2", "axp3", "axq", "axr")
		h.expect("axp1 axp2 axq", 2)
		h.release("axq", "axp1")
		h.expect("axp1 axp2 axq axr axp3", 0)
	})
}

func TestQueue_FullAgentStillAdmitsIdleAccount(t *testing.T) {
	withQueue(t, Limits{MaxTotal: 9, MaxPerAgent: 2}, func(h *harness) {
		h.request(h.t.Context(), "axp1", "axp2", "axq1", "axq2", "ayp1", "ayp2")
		h.expect("axp1 axp2 axq1 ayp1 ayp2", 1)
		h.release("axp1", "axp2")
		h.expect("axp1 axp2 axq1 ayp1 ayp2 axq2", 0)
	})
}

func TestQueue_SlowRequestsStopCountingAsStarting(t *testing.T) {
	withQueue(t, Limits{MaxTotal: 3, MaxPerAgent: 9, MaxStarting: 1, StartTimeout: time.Second}, func(h *harness) {
		h.request(h.t.Context(), "axp", "axq", "axr", "axs", "axt")
		h.release("axp")
		h.expect("axp axq", 3)
		time.Sleep(time.Second)
		h.expect("axp axq axr", 2)
		time.Sleep(time.Minute)
		h.expect("axp axq axr axs", 1)
	})
}

func TestQueue_BusyCPUExtendsStartTimeoutWithinLimit(t *testing.T) {
	limits := Limits{MaxTotal: 3, MaxPerAgent: 9, MaxStarting: 1, StartTimeout: time.Second,
		IsCPUBusy: func() bool { return true }}
	withQueue(t, limits, func(h *harness) {
		h.request(h.t.Context(), "axp", "axq")
		time.Sleep(maxStartExtensions * time.Second)
		h.expect("axp", 1)
		time.Sleep(time.Second)
		h.expect("axp axq", 0)
	})
}

func TestQueue_CanceledRequestLeavesQueue(t *testing.T) {
	withQueue(t, Limits{MaxTotal: 1, MaxPerAgent: 9}, func(h *harness) {
		ctx, cancel := context.WithCancel(h.t.Context())
		h.request(ctx, "axp", "axq", "bxq")
		h.request(h.t.Context(), "axr", "axs")
		cancel()
		h.expect("axp", 2)
		h.release("axp", "axp") // The second release must not free another place.
		h.expect("axp axr", 1)
	})
}

func TestQueue_SpareRequestsLeaveCapacity(t *testing.T) {
	for name, test := range map[string]struct {
		limits  Limits
		request Request
		want    int
	}{
		"spare":        {Limits{MaxTotal: 99, MaxPerAgent: 99, MaxSpare: 2}, Request{Agent: "x", MaxPerAccount: 99}, 2},
		"bridge":       {Limits{MaxTotal: 6, MaxPerAgent: 99, MaxSpare: 99}, Request{Agent: "x", MaxPerAccount: 99}, 3},
		"agent":        {Limits{MaxTotal: 99, MaxPerAgent: 8, MaxSpare: 99}, Request{Agent: "x", MaxPerAccount: 99}, 4},
		"account":      {Limits{MaxTotal: 99, MaxPerAgent: 99, MaxSpare: 99}, Request{Agent: "x", MaxPerAccount: 6}, 5},
		"disconnected": {Limits{MaxTotal: 99, MaxPerAgent: 99, MaxSpare: 99}, Request{MaxPerAccount: 99}, 0},
	} {
		q := NewQueue(test.limits)
		for range 2 { // The second round needs the capacity that the first has released.
			var releases []func()
			for release := q.AcquireSpare(test.request); release != nil; release = q.AcquireSpare(test.request) {
				releases = append(releases, release)
			}
			if len(releases) != test.want {
				t.Errorf("%s: admitted %d, want %d", name, len(releases), test.want)
			}
			for _, release := range releases {
				release()
			}
		}
	}
}
