package bridge

import (
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/core/cache/polls"
	"github.com/fairlead/fairlead/bridge/internal/core/plugin"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// newPollTracker creates the tracker of Clouddriver's polls. In SQL mode, it is not run and only exports zeros.
func (b *Bridge) newPollTracker() *polls.Tracker {
	return polls.NewTracker(polls.Options{
		ListAccounts: b.listPollableAccounts,
		QueryPeers:   b.peerClient.Polls,
		Metrics:      b.metricsRegistry,
		Log:          b.log,
	})
}

// pluginPolling returns the plugin endpoint's settings for polling mode, or nil in SQL mode.
func (b *Bridge) pluginPolling() *plugin.Polling {
	if !b.cfg.Cache.IsPolling() {
		return nil
	}
	return &plugin.Polling{SkipReason: b.pollSkipReason, Tracker: b.pollTracker}
}

// pollSkipReason returns why an account must not be polled now, or "".
func (b *Bridge) pollSkipReason(name string) string {
	if account, _ := b.accountRegistry.Get(name); !account.IsConnected() {
		return "no agent is connected"
	}
	return b.accountRegistry.PauseReason(name)
}

// listPollableAccounts returns the accounts that can be polled now, and whether each has kinds to poll.
func (b *Bridge) listPollableAccounts() map[string]bool {
	all, _ := b.accountRegistry.ListWithoutSessions()
	pollable := make(map[string]bool, len(all))
	for _, a := range all {
		if name := a.Declaration.GetName(); b.pollSkipReason(name) == "" {
			pollable[name] = allowsDefaultKind(a.Declaration)
		}
	}
	return pollable
}

// allowsDefaultKind reports whether an account allows a kind that Clouddriver polls by default. Clouddriver sends no
// list for an account that allows only other kinds, such as ConfigMaps.
func allowsDefaultKind(a *linkv1.Account) bool {
	return slices.ContainsFunc(cats.DefaultTypes(), func(t cats.Type) bool {
		isThisKind := func(kind string) bool { return t.Equal(cats.ParseType(kind)) }
		return (len(a.GetKinds()) == 0 || slices.ContainsFunc(a.GetKinds(), isThisKind)) &&
			!slices.ContainsFunc(a.GetOmitKinds(), isThisKind)
	})
}
