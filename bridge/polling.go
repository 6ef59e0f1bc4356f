package bridge

import (
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/plugin"
	"github.com/fairlead/fairlead/bridge/internal/polls"
	"github.com/fairlead/fairlead/proto/cats"
)

// newPollTracker creates the tracker of Clouddriver's polls. In SQL mode, it is not run and only exports zeros.
func (b *Bridge) newPollTracker() *polls.Tracker {
	return polls.NewTracker(polls.Options{
		ExpectedAccounts: b.listPolledAccounts,
		QueryPeers:       b.peerClient.Polls,
		Metrics:          b.metricsRegistry,
		Log:              b.log,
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

// listPolledAccounts returns the accounts that Clouddriver should be polling now.
func (b *Bridge) listPolledAccounts() (names []string) {
	all, _, _ := b.accountRegistry.List()
	for _, a := range all {
		name, kinds := a.Declaration.GetName(), a.Declaration.GetKinds()
		if b.pollSkipReason(name) == "" && (len(kinds) == 0 || slices.ContainsFunc(kinds, isCommonlyPolled)) {
			names = append(names, name)
		}
	}
	return names
}

// isCommonlyPolled reports whether Clouddriver polls a kind by default. It sends no list for an account that allows
// only other kinds, such as ConfigMaps.
func isCommonlyPolled(kind string) bool {
	return slices.ContainsFunc([]cats.Type{"daemonSet", "deployment", "ingress", "pod", "replicaSet", "service",
		"statefulSet"}, cats.ParseType(kind).Equal)
}
