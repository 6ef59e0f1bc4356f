package core

import (
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/core/cache/polls"
	"github.com/fairlead/fairlead/bridge/internal/core/plugin"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// newPollTracker creates the tracker of Clouddriver's polls. In SQL mode, it is not run and only exports zeros.
func (c *Core) newPollTracker() *polls.Tracker {
	return polls.NewTracker(polls.Options{
		ListAccounts: c.listPollableAccounts,
		QueryPeers:   c.Peers.Polls,
		Metrics:      c.Metrics,
		Log:          c.Log,
	})
}

// pluginPolling returns the plugin endpoint's settings for polling mode, or nil in SQL mode.
func (c *Core) pluginPolling() *plugin.Polling {
	if !c.Config.Cache.IsPolling() {
		return nil
	}
	return &plugin.Polling{SkipReason: c.pollSkipReason, Tracker: c.Polls}
}

// pollSkipReason returns why an account must not be polled now, or "".
func (c *Core) pollSkipReason(name string) string {
	if account, _ := c.Registry.Get(name); !account.IsConnected() {
		return "no agent is connected"
	}
	return c.Registry.PauseReason(name)
}

// listPollableAccounts returns the accounts that can be polled now, and whether each has kinds to poll.
func (c *Core) listPollableAccounts() map[string]bool {
	all, _ := c.Registry.ListWithoutSessions()
	pollable := make(map[string]bool, len(all))
	for _, a := range all {
		if name := a.Declaration.GetName(); c.pollSkipReason(name) == "" {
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
