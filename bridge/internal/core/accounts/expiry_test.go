package accounts

import (
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/fairlead/fairlead/bridge/internal/core/session/directory"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// fakeDirectory is a directory with fixed sessions.
type fakeDirectory struct {
	*directory.Directory

	localAccount, remoteAccount string
	lastServed                  map[string]time.Time
	pollingSince                time.Time
}

func sessionsIfServed(served, account string) []*store.Agent {
	if served != account {
		return nil
	}
	return []*store.Agent{{SessionID: "s", BridgeName: "b"}}
}

func (c *fakeDirectory) LocalSessions(account string) []*store.Agent {
	return sessionsIfServed(c.localAccount, account)
}
func (c *fakeDirectory) RemoteSessions(account string) []*store.Agent {
	return sessionsIfServed(c.remoteAccount, account)
}
func (c *fakeDirectory) IsServed(account string) bool {
	return account == c.localAccount || account == c.remoteAccount
}
func (c *fakeDirectory) LastServedAt(account string) time.Time { return c.lastServed[account] }
func (c *fakeDirectory) PollingSince() time.Time               { return c.pollingSince }

func TestExpiredAccounts_HonorsRemoveAfter(t *testing.T) {
	now := time.Now()
	newRegistry := func(removeAfter time.Duration) (*Registry, *fakeDirectory) {
		d := &fakeDirectory{localAccount: "served", remoteAccount: "elsewhere", pollingSince: now.Add(-2 * time.Hour)}
		r := New(Options{DisconnectedRetention: removeAfter, Directory: d, Log: slog.New(slog.DiscardHandler)})
		r.loaded = true
		for name, disconnectedFor := range map[string]time.Duration{"long-gone": 30 * time.Hour, "gone": 2 * time.Hour,
			"never-seen": 0, "served": 30 * time.Hour, "elsewhere": 30 * time.Hour, "released": 30 * time.Hour} {
			a := &accountEntry{Account: Account{Declaration: &linkv1.Account{Name: name}}}
			if disconnectedFor > 0 {
				a.LastSeen = now.Add(-disconnectedFor)
			}
			r.accounts[name] = a
		}
		r.returnedAt["released"] = now
		return r, d
	}
	for removeAfter, want := range map[time.Duration][]string{0: nil, 24 * time.Hour: {"long-gone"},
		time.Hour: {"gone", "long-gone"}} {
		r, _ := newRegistry(removeAfter)
		if diff := cmp.Diff(want, r.expiredAccounts(now)); diff != "" {
			t.Errorf("%s\n%s", removeAfter, diff)
		}
	}
	starting, startingDir := newRegistry(24 * time.Hour)
	startingDir.pollingSince = now.Add(-59 * time.Minute)
	if names := starting.expiredAccounts(now); names != nil {
		t.Errorf("a bridge that just started would remove %v", names)
	}
	startingDir.pollingSince = now.Add(-2 * time.Hour)
	starting.loaded = false
	if names := starting.expiredAccounts(now); names != nil {
		t.Errorf("a bridge with an incomplete list would remove %v", names)
	}
	// If an account's bridge died, the account counts as served until the last poll that saw its session.
	served, servedDir := newRegistry(24 * time.Hour)
	servedDir.remoteAccount, servedDir.lastServed = "", map[string]time.Time{"elsewhere": now, "long-gone": now}
	if names := served.expiredAccounts(now.Add(time.Hour)); names != nil {
		t.Errorf("recently served accounts would be removed: %v", names)
	}
}

// newExpiryRegistry returns a registry that has polled for a week, in which only the account "served" is connected.
func newExpiryRegistry(now time.Time, opts Options, disconnectedFor map[string]time.Duration) *Registry {
	opts.Directory = &fakeDirectory{localAccount: "served", pollingSince: now.Add(-7 * 24 * time.Hour)}
	opts.Log = slog.New(slog.DiscardHandler)
	r := New(opts)
	r.loaded = true
	for name, duration := range disconnectedFor {
		r.accounts[name] = &accountEntry{Account: Account{Declaration: &linkv1.Account{Name: name},
			LastSeen: now.Add(-duration)}}
	}
	return r
}

func expectExpired(t *testing.T, r *Registry, now time.Time, want ...string) {
	t.Helper()
	if diff := cmp.Diff(want, r.expiredAccounts(now)); diff != "" {
		t.Errorf("expired accounts (-want +got):\n%s", diff)
	}
}

func TestExpiredAccounts_PolicyOverridesRemoveAfter(t *testing.T) {
	now := time.Now()
	policies := map[string]Policy{
		"edge":        {RemoveAfter: new(time.Hour)},
		"permanent":   {RemoveAfter: new(time.Duration(0)), ReplaceAfter: time.Hour},
		"replaceable": {ReplaceAfter: 72 * time.Hour},
	}
	for global, want := range map[time.Duration][]string{0: {"edge"}, 24 * time.Hour: {"edge", "other"}} {
		opts := Options{DisconnectedRetention: global, PolicyFor: func(name string) Policy { return policies[name] }}
		r := newExpiryRegistry(now, opts, map[string]time.Duration{"served": 0, "edge": 2 * time.Hour,
			"other": 30 * time.Hour, "permanent": 40 * time.Hour, "replaceable": 50 * time.Hour})
		expectExpired(t, r, now, want...)
	}
}

func TestExpiredAccounts_KeepsFleetDuringOutage(t *testing.T) {
	now := time.Now()
	opts := Options{DisconnectedRetention: time.Hour}

	t.Run("no agent is connected", func(t *testing.T) {
		r := newExpiryRegistry(now, opts, map[string]time.Duration{"a": 30 * time.Hour, "b": 90 * time.Hour})
		expectExpired(t, r, now)
	})
	t.Run("the only account is no fleet", func(t *testing.T) {
		expectExpired(t, newExpiryRegistry(now, opts, map[string]time.Duration{"a": 30 * time.Hour}), now, "a")
	})
	t.Run("most agents disconnected together", func(t *testing.T) {
		fleet := map[string]time.Duration{"served": 0}
		for i := range 3 {
			fleet[fmt.Sprint("edge-", i)] = 30*time.Hour + time.Duration(i)*time.Minute
		}
		r := newExpiryRegistry(now, opts, fleet)
		expectExpired(t, r, now)

		// The first agent that returns does not expire the others.
		r.opts.Directory.(*fakeDirectory).remoteAccount = "edge-0"
		expectExpired(t, r, now.Add(time.Minute))
		expectExpired(t, r, now.Add(61*time.Minute), "edge-1", "edge-2")
	})
}

func TestExpiredAccounts_CountsFromRestore(t *testing.T) {
	now := time.Now()
	r := newExpiryRegistry(now, Options{DisconnectedRetention: 24 * time.Hour},
		map[string]time.Duration{"served": 0, "edge": 90 * time.Hour})
	r.restoredAt = now.Add(-2 * time.Hour)
	expectExpired(t, r, now)
	expectExpired(t, r, now.Add(23*time.Hour), "edge")
}
