package accounts

import (
	"log/slog"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/fairlead/fairlead/bridge/internal/session/directory"
	"github.com/fairlead/fairlead/bridge/internal/store"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// connected is a directory of what a test says.
type connected struct {
	*directory.Directory

	here, elsewhere string
	seen            map[string]time.Time
	uninterrupted   time.Time
}

func serving(who, account string) []*store.Agent {
	if who != account {
		return nil
	}
	return []*store.Agent{{Session: "s", Bridge: "b"}}
}

func (c *connected) LocalSessions(account string) []*store.Agent { return serving(c.here, account) }
func (c *connected) RemoteSessions(account string) []*store.Agent {
	return serving(c.elsewhere, account)
}
func (c *connected) LastServed(account string) time.Time { return c.seen[account] }
func (c *connected) PollingSince() time.Time             { return c.uninterrupted }

func TestOnlyAConfiguredGraceTakesOutWhatNobodyServes(t *testing.T) {
	now := time.Now()
	with := func(grace time.Duration) (*Registry, *connected) {
		d := &connected{here: "served", elsewhere: "elsewhere", uninterrupted: now.Add(-2 * time.Hour)}
		r := New(Options{RemoveAfter: grace, Directory: d, Log: slog.New(slog.DiscardHandler)})
		r.complete = true
		for name, absent := range map[string]time.Duration{"long-gone": 30 * time.Hour, "gone": 2 * time.Hour,
			"never-seen": 0, "served": 30 * time.Hour, "elsewhere": 30 * time.Hour, "released": 30 * time.Hour} {
			a := &accountEntry{Account: Account{Declared: &linkv1.Account{Name: name}}}
			if absent > 0 {
				a.LastSeen = now.Add(-absent)
			}
			r.accounts[name] = a
		}
		r.released["released"] = now
		return r, d
	}
	for grace, want := range map[time.Duration][]string{0: nil, 24 * time.Hour: {"long-gone"},
		time.Hour: {"gone", "long-gone"}} {
		r, _ := with(grace)
		if diff := cmp.Diff(want, r.expiredAccounts(now)); diff != "" {
			t.Errorf("%s\n%s", grace, diff)
		}
	}
	young, followed := with(24 * time.Hour)
	followed.uninterrupted = now.Add(-59 * time.Minute)
	if names := young.expiredAccounts(now); names != nil {
		t.Errorf("a bridge that just started would remove %v", names)
	}
	followed.uninterrupted = now.Add(-2 * time.Hour)
	young.complete = false
	if names := young.expiredAccounts(now); names != nil {
		t.Errorf("a bridge with an incomplete list would remove %v", names)
	}
	// One that was served at another bridge until that died is as old as the last look that found it there.
	served, died := with(24 * time.Hour)
	died.elsewhere, died.seen = "", map[string]time.Time{"elsewhere": now, "long-gone": now}
	if names := served.expiredAccounts(now.Add(time.Hour)); names != nil {
		t.Errorf("recently served accounts would be removed: %v", names)
	}
}
