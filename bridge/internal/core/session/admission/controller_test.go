package admission

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/session/capacity"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// fakeFleet has no accounts and no sessions on other bridges.
type fakeFleet struct{}

func (fakeFleet) Has(string) bool                { return false }
func (fakeFleet) Len() int                       { return 0 }
func (fakeFleet) Sessions(string) []*store.Agent { return nil }
func (fakeFleet) LastServedAt(string) time.Time  { return time.Time{} }
func (fakeFleet) Fence(string) store.Fence       { return store.Fence{} }

func newController(maxSessions int) *Controller {
	return New(Options{MaxSessions: maxSessions, Accounts: fakeFleet{}, Directory: fakeFleet{}, OnChange: func() {}})
}

func TestController_LimitsPendingSessions(t *testing.T) {
	c := newController(0)
	openUntilBusy := func(subject string) (tickets []*Ticket) {
		for range maxPendingSessions + 1 {
			ticket, err := c.Open(&fakeSession{}, subject)
			if errors.Is(err, ErrBusy) {
				break
			}
			tickets = append(tickets, ticket)
		}
		return tickets
	}

	first := openUntilBusy("first")
	second := openUntilBusy("second")
	if len(first) != maxPendingSessionsPerIdentity || len(first)+len(second) != maxPendingSessions {
		t.Fatalf("the identities have %d and %d pending sessions", len(first), len(second))
	}
	first[0].Close()
	if first[0].tryAdmit(Declaration{}) {
		t.Error("a session was admitted after it ended")
	}
	if added := openUntilBusy("first"); len(added) != 1 {
		t.Errorf("%d sessions replaced one that ended", len(added))
	}
}

func TestReservation_IsReachableWithNewToken(t *testing.T) {
	c := newController(1)
	c.hasRoomElsewhere = true
	for _, token := range []string{"old", "new"} {
		id := identity.Identity{TokenID: token, Patterns: []string{"*"}}
		ticket, err := c.Open(&fakeSession{}, id.Subject())
		must.NoError(t, err)
		if !ticket.tryAdmit(NewDeclaration(id, []*linkv1.Account{{Name: "a"}})) {
			t.Errorf("the %s token was rejected", token)
		}

		ticket.Close()
		if n := c.Capacity().Reserved.Sessions; n != 1 {
			t.Errorf("the agent has %d reservations, want 1", n)
		}
		if c.IsFull() {
			t.Error("the health check hides the reservation from its agent")
		}
	}
}

func TestAdmission_OneIdentityCannotStarveOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limiter, rejected := newSessionRateLimiter(), atomic.Int64{}
		for range 10 {
			for range 200 { // One identity reconnects in a loop.
				go func() {
					if limiter.wait(t.Context(), "one") != nil {
						rejected.Add(1)
					}
				}()
			}
			synctest.Wait()
			if err := limiter.wait(t.Context(), "other"); err != nil {
				t.Errorf("another one has to wait: %v", err)
			}
			time.Sleep(time.Second)
		}
		time.Sleep(admissionTimeout)
		if rejected.Load() == 0 {
			t.Error("nobody was refused")
		}
	})
}

func TestAdmission_QueuesBurstAndRejectsExcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limiter, admitted := newSessionRateLimiter(), atomic.Int64{}
		var sessions sync.WaitGroup
		for range 1000 {
			sessions.Go(func() {
				if limiter.wait(t.Context(), "one") == nil {
					admitted.Add(1)
				}
			})
		}
		sessions.Wait()
		// The last admission coincides with the deadline, so it can go either way.
		const want = int64(maxSessionRatePerIdentity + maxSessionRatePerIdentity*admissionTimeout/time.Second)
		if n := admitted.Load(); n != want && n != want-1 {
			t.Errorf("%d of 1000 sessions were admitted, want %d", n, want)
		}
	})
}

func TestFindings_DelayWarningThatKilledBridgeCanCause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := New(Options{MemoryLimitBytes: 1, Accounts: fakeFleet{}, Directory: fakeFleet{}, OnChange: func() {}})
		ticket, err := c.Open(&fakeSession{}, "moved")
		must.NoError(t, err)
		agent := capacity.Agent{Key: capacity.AgentKey{Account: "a"}, Accounts: 1}
		if err := ticket.Admit(t.Context(), Declaration{Agent: agent}); err != nil {
			t.Fatal(err)
		}
		c.Refresh(time.Now(), nil)
		if findings := c.Findings(); len(findings) != 1 || findings[0].IsProblem() {
			t.Errorf("got %#v, want a note", findings)
		}

		time.Sleep(time.Minute)
		if findings := c.Findings(); len(findings) != 1 || !findings[0].IsProblem() {
			t.Errorf("got %#v, want a problem", findings)
		}
	})
}
