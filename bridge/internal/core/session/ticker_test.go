package session

import (
	"io"
	"log/slog"
	"maps"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

func TestSessionTicker_VisitsOnlyAfterChangeOrDeadline(t *testing.T) {
	now := time.Now()
	deadline := now.Add(time.Minute)
	var revision uint64
	ticker := sessionTicker{
		tokenRevision: func() uint64 { return revision },
		schedules: map[*session]tickSchedule{
			{id: "token"}:    {dueAt: deadline},
			{id: "external"}: {dueAt: deadline, needsRevalidation: true},
		},
	}
	expectVisits := func(at time.Time, want map[string]bool) {
		t.Helper()
		needsTick := map[string]bool{}
		for _, v := range ticker.planRound(at) {
			needsTick[v.session.id] = v.needsTick
		}
		if !maps.Equal(needsTick, want) {
			t.Errorf("got %v, want %v", needsTick, want)
		}
	}

	revision++
	expectVisits(now, map[string]bool{"token": false, "external": false})
	expectVisits(now, map[string]bool{"external": false})
	expectVisits(deadline, map[string]bool{"token": true, "external": true})
}

func TestSessionTicker_DrainsOrClosesSessionOfInvalidIdentity(t *testing.T) {
	const drained = linkv1.Close_CODE_UNSPECIFIED
	failWith := func(err error) func() error { return func() error { return err } }
	s := New(Config{Accounts: accounts.New(accounts.Options{}), Log: slog.New(slog.DiscardHandler)})
	invalidated := make(chan struct{})
	close(invalidated)
	for name, c := range map[string]struct {
		identity identity.Identity
		want     linkv1.Close_Code
	}{
		"expired":        {identity.Identity{ExpiresAt: time.Unix(1, 0)}, drained},
		"accounts added": {identity.Identity{Revalidate: failWith(identity.ErrAccountsAdded)}, drained},
		"rules changed":  {identity.Identity{Revalidate: failWith(identity.ErrRulesChanged)}, linkv1.Close_CODE_RETRY},
		"revoked":        {identity.Identity{Revalidate: failWith(io.EOF)}, linkv1.Close_CODE_REFUSED},
		"invalidated":    {identity.Identity{Invalidated: invalidated}, linkv1.Close_CODE_REFUSED},
		"key refused": {identity.Identity{CheckKey: func(string) error { return io.EOF }},
			linkv1.Close_CODE_REFUSED},
	} {
		sess := newIdleSession(t, s, c.identity)
		if expiry := c.identity.ExpiresAt; !expiry.IsZero() && sess.nextTickAt(time.Now()).After(expiry) {
			t.Errorf("%s: no tick is due at the expiry", name)
		}
		s.ticker.visit(tickVisit{session: sess, needsTick: true})
		frame := sess.stateMachine.NextSession()
		if frame.GetClose().GetCode() != c.want || (frame.GetDrain() != nil) != (c.want == drained) {
			t.Errorf("%s: got %v, want the code %s", name, frame, c.want)
		}
	}
}

// A batched reply waits for the ticker, which is too late for a short heartbeat interval.
func TestHeartbeat_IsBatchedOnlyAtLongInterval(t *testing.T) {
	heartbeat := &linkv1.SessionUp{Frame: &linkv1.SessionUp_Heartbeat{Heartbeat: &linkv1.Heartbeat{}}}
	for interval, want := range map[time.Duration]bool{time.Second: false, minBatchedHeartbeatInterval: true} {
		s := New(Config{Accounts: accounts.New(accounts.Options{}), HeartbeatInterval: interval,
			Log: slog.New(slog.DiscardHandler)})
		machine, err := link.NewBridge(time.Now(), link.BridgeConfig{Session: "s", Secret: "x", Format: 1,
			Rand: rand.New(rand.NewPCG(1, 1)), LinkID: linkID})
		must.NoError(t, err)
		sess := &session{service: s, stateMachine: machine}
		if got := sess.tryBatchHeartbeat(heartbeat); got != want {
			t.Errorf("interval %s: got %t, want %t", interval, got, want)
		}
	}
}
