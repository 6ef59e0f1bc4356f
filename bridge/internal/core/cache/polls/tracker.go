// Package polls tracks Clouddriver's polls in polling mode, and reports the accounts whose views are outdated.
//
// Any Clouddriver replica can poll an account, through any bridge. Each bridge therefore records its own polls and
// periodically merges the reports of the other bridges. For each list, the latest result on any bridge counts. Nothing
// is stored, so a bridge that has just started waits for maxPollAge before it reports an account as not polled.
//
// The bridge never writes Redis, which has no transaction for a fence and no index for digests, and whose relationships
// are whole lists that accounts share. Polling mode works as follows instead:
//   - Accounts have cacheThreads: 1. Clouddriver fills its own cache, and its lists reach the agents as operations.
//     Agents get a cache policy without kinds, so they need no mode of their own.
//   - Sessions attach as usual, and cache.Discard replaces the writer. The fence records the mode, so that the first
//     attach in SQL mode compares the whole cache and removes what the polls left.
//   - Polls cannot crowd out deploys. They have their own limits (plugin/poll.go), and fail immediately without an
//     agent.
//   - The mode is a setting, so that it is known before Clouddriver starts. The plugin reports its cache, and the
//     bridge reports a mismatch.
package polls

import (
	"context"
	"hash/fnv"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/internal/truncate"
	"github.com/fairlead/fairlead/internal/wake"
	peerv1 "github.com/fairlead/fairlead/proto/gen/fairlead/peer/v1"
)

const (
	// maxPollAge is how long an account can go without a poll. It is twice Clouddriver's default timeout for a caching
	// agent, after which another replica takes over. A failure that no poll repeats, for example because its namespace
	// was deleted, expires after the same time. An account is therefore never between the two problems.
	maxPollAge = 10 * time.Minute
	// refreshInterval is how often the reports of the other bridges are fetched.
	refreshInterval = 15 * time.Second
	maxReasonRunes  = 300
)

// Outcome is how a list ended. The values are labels of the metric polls_total.
type Outcome string

// The outcomes of a list.
const (
	Succeeded Outcome = "succeeded"
	// Denied means that the API server denied access. Clouddriver removes the denied resources from its cache.
	Denied Outcome = "denied"
	// Failed means any other failure. Clouddriver keeps its cache.
	Failed Outcome = "failed"
	// Skipped means that the account is disconnected or paused, which its own state shows.
	Skipped Outcome = "skipped"
)

// Result is the result of one list by a caching agent.
type Result struct {
	Account string
	// List identifies the namespace and the kinds. Only a later result for the same list clears a failure.
	List string
	// IsCRDList is set for the list of CRDs, which Clouddriver requests for every account, but does not cache.
	IsCRDList bool
	Outcome   Outcome
	Reason    string
}

// Options configures a Tracker.
type Options struct {
	// ListAccounts returns the accounts that can be polled now. The value is true if the account has kinds to poll.
	ListAccounts func() map[string]bool
	// QueryPeers returns the reports of the other bridges, and the names of the bridges that did not respond.
	QueryPeers func(context.Context) (reports []*peerv1.PollsResponse, unreachable []string)
	// Metrics may be nil.
	Metrics prometheus.Registerer
	Log     *slog.Logger
}

// Tracker records the results of polls. It is safe for concurrent use.
type Tracker struct {
	opts  Options
	total *prometheus.CounterVec

	mu sync.Mutex
	// polledAt holds each account's last poll through this bridge.
	polledAt map[string]time.Time
	// results holds, by account, the lists that have failed on any bridge.
	results map[string]listResults
	// waitingSince has an entry for each account with kinds to poll: its last poll through any bridge, or when it
	// became ready to be polled.
	waitingSince map[string]time.Time
	// unreachablePeers names the bridges that did not respond to the last query.
	unreachablePeers []string
}

// NewTracker returns a Tracker that knows only this bridge's polls until Run is called.
func NewTracker(opts Options) *Tracker {
	t := &Tracker{opts: opts, polledAt: map[string]time.Time{}, results: map[string]listResults{}}
	t.registerMetrics()
	return t
}

// Record stores the result of a list.
func (t *Tracker) Record(r Result) {
	t.total.WithLabelValues(string(r.Outcome)).Inc()
	t.mu.Lock()
	defer t.mu.Unlock()
	if r.Outcome == Skipped {
		delete(t.results, r.Account)
		return
	}
	added := listResult{outcome: r.Outcome, at: time.Now(), isLocal: true}
	if !r.IsCRDList {
		t.polledAt[r.Account] = added.at
		t.notePollLocked(r.Account, added.at)
	} else if r.Outcome == Denied {
		added.outcome = Succeeded // An account that is limited to namespaces cannot list CRDs, and does not need to.
	}
	if added.outcome != Succeeded {
		added.reason = truncate.Message(r.Reason, maxReasonRunes)
		if added.severity() > t.results[r.Account].worst().severity() {
			t.opts.Log.Warn("a poll of an account did not succeed", "account", r.Account, "outcome", r.Outcome,
				"reason", added.reason)
		}
	}
	hash := fnv.New64a()
	_, _ = hash.Write([]byte(r.List)) // A hash never fails.
	t.putLocked(r.Account, hash.Sum64(), added)
}

func (t *Tracker) putLocked(account string, list uint64, r listResult) {
	if t.results[account] == nil && r.outcome != Succeeded {
		t.results[account] = listResults{}
	}
	t.results[account].put(list, r)
}

func (t *Tracker) notePollLocked(account string, at time.Time) {
	if since, expected := t.waitingSince[account]; expected && at.After(since) {
		t.waitingSince[account] = at
	}
}

// IsFailing reports whether an account has a list that failed for a reason other than a denial.
func (t *Tracker) IsFailing(account string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.results[account].worst().outcome == Failed
}

// Run merges the reports of the other bridges and expires old results until ctx is done.
func (t *Tracker) Run(ctx context.Context) error {
	for range wake.NowAndEvery(ctx, refreshInterval) {
		reports, unreachable := t.opts.QueryPeers(ctx)
		t.refresh(t.opts.ListAccounts(), reports, unreachable)
	}
	return nil
}

func (t *Tracker) refresh(accounts map[string]bool, reports []*peerv1.PollsResponse, unreachable []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now, previous := time.Now(), t.waitingSince
	t.waitingSince, t.unreachablePeers = make(map[string]time.Time, len(accounts)), unreachable
	for account, hasKinds := range accounts {
		if since, found := previous[account]; hasKinds && found {
			t.waitingSince[account] = since
		} else if hasKinds {
			t.waitingSince[account] = now
		}
	}
	for _, report := range reports {
		t.mergeLocked(report, now)
	}
	maps.DeleteFunc(t.polledAt, func(_ string, at time.Time) bool { return now.Sub(at) > maxPollAge })
	maps.DeleteFunc(t.results, func(account string, lists listResults) bool {
		maps.DeleteFunc(lists, func(_ uint64, r listResult) bool { return now.Sub(r.at) > maxPollAge })
		_, canBePolled := accounts[account]
		return len(lists) == 0 || !canBePolled
	})
}
