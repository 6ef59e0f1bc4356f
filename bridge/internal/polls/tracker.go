// Package polls tracks Clouddriver's polls in polling mode, and reports the accounts whose views are outdated.
//
// Any Clouddriver replica can poll an account, through any bridge. Each bridge therefore records its own polls and
// periodically fetches the reports of the other bridges. Nothing is stored, so a bridge that has just started waits for
// missingPollTimeout before it reports an account as not polled.
package polls

import (
	"context"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/internal/truncate"
	peerv1 "github.com/fairlead/fairlead/proto/gen/fairlead/peer/v1"
)

const (
	// failureTTL ends the report of a failure that no poll repeats, for example because its namespace was deleted, or
	// because the account is now polled through another bridge.
	failureTTL = 5 * time.Minute
	// missingPollTimeout is how long an account can go without a poll. It is twice Clouddriver's default timeout for a
	// caching agent, after which another replica takes over.
	missingPollTimeout = 10 * time.Minute
	// refreshInterval is how often the reports of the other bridges are fetched.
	refreshInterval = 15 * time.Second
	// maxReasonRunes and maxFailuresPerAccount limit what is kept for each account.
	maxReasonRunes        = 300
	maxFailuresPerAccount = 4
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
	// ExpectedAccounts returns the accounts that Clouddriver should be polling now.
	ExpectedAccounts func() []string
	// QueryPeers returns the reports of the other bridges that respond.
	QueryPeers func(context.Context) []*peerv1.PollsResponse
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
	// failures holds the failures on this bridge by account and list.
	failures map[string]map[string]failure
	// peerFailures holds the failures in the last reports of the other bridges.
	peerFailures []*peerv1.PollFailure
	// waitingSince has an entry for each expected account: its last poll through any bridge, or when it became expected.
	waitingSince map[string]time.Time
}

type failure struct {
	reason string
	denied bool
	at     time.Time
}

func (f failure) isExpired() bool { return time.Since(f.at) > failureTTL }

// NewTracker returns a Tracker that knows only this bridge's polls until Run is called.
func NewTracker(opts Options) *Tracker {
	t := &Tracker{opts: opts, polledAt: map[string]time.Time{}, failures: map[string]map[string]failure{},
		waitingSince: map[string]time.Time{}}
	t.registerMetrics()
	return t
}

// Record stores the result of a list.
func (t *Tracker) Record(r Result) {
	t.total.WithLabelValues(string(r.Outcome)).Inc()
	t.mu.Lock()
	defer t.mu.Unlock()
	if !r.IsCRDList && r.Outcome != Skipped {
		t.polledAt[r.Account] = time.Now()
		t.notePollLocked(r.Account, time.Now())
	}
	switch {
	case r.Outcome == Skipped:
		delete(t.failures, r.Account)
	// An account that is limited to namespaces cannot list CRDs, and does not need to.
	case r.Outcome == Succeeded, r.Outcome == Denied && r.IsCRDList:
		delete(t.failures[r.Account], r.List)
	default:
		t.addFailureLocked(r)
	}
}

func (t *Tracker) addFailureLocked(r Result) {
	added := failure{reason: truncate.Text(r.Reason, maxReasonRunes), denied: r.Outcome == Denied, at: time.Now()}
	if worst, found := t.worstFailureLocked(r.Account); !found || worst.denied && !added.denied {
		t.opts.Log.Warn("a poll of an account did not succeed", "account", r.Account, "outcome", r.Outcome,
			"reason", added.reason)
	}
	lists := t.failures[r.Account]
	if lists == nil {
		lists = map[string]failure{}
		t.failures[r.Account] = lists
	}
	if _, found := lists[r.List]; !found && len(lists) >= maxFailuresPerAccount {
		// Replace the oldest entry, but never a failure with a denial.
		oldest := ""
		for list, f := range lists {
			if (f.denied || !added.denied || f.isExpired()) && (oldest == "" || f.at.Before(lists[oldest].at)) {
				oldest = list
			}
		}
		if oldest == "" {
			return
		}
		delete(lists, oldest)
	}
	lists[r.List] = added
}

// worstFailureLocked returns an account's latest failure on this bridge, or else its latest denial.
func (t *Tracker) worstFailureLocked(account string) (worst failure, found bool) {
	for _, f := range t.failures[account] {
		if !f.isExpired() && (!found || worst.denied && !f.denied || worst.denied == f.denied && f.at.After(worst.at)) {
			worst, found = f, true
		}
	}
	return worst, found
}

// IsFailing reports whether an account has a list on this bridge that failed for a reason other than a denial.
func (t *Tracker) IsFailing(account string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	worst, found := t.worstFailureLocked(account)
	return found && !worst.denied
}

func (t *Tracker) notePollLocked(account string, at time.Time) {
	if since, expected := t.waitingSince[account]; expected && at.After(since) {
		t.waitingSince[account] = at
	}
}

// Run fetches the reports of the other bridges and expires old results until ctx is done.
func (t *Tracker) Run(ctx context.Context) error {
	ticker := time.NewTicker(refreshInterval)
	defer ticker.Stop()
	for {
		t.refresh(t.opts.ExpectedAccounts(), t.opts.QueryPeers(ctx))
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
	}
}

func (t *Tracker) refresh(expected []string, reports []*peerv1.PollsResponse) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now, previous := time.Now(), t.waitingSince
	t.waitingSince = make(map[string]time.Time, len(expected))
	for _, account := range expected {
		since, found := previous[account]
		if !found {
			since = now
		}
		t.waitingSince[account] = since
	}
	t.peerFailures = nil
	for _, report := range reports {
		for account, seconds := range report.GetSecondsSincePoll() {
			t.notePollLocked(account, now.Add(-time.Duration(seconds)*time.Second))
		}
		for _, f := range report.GetFailures() {
			// A bridge that no longer polls a disconnected or paused account still has its last failure.
			if _, found := t.waitingSince[f.GetAccount()]; found {
				t.peerFailures = append(t.peerFailures, f)
			}
		}
	}
	maps.DeleteFunc(t.polledAt, func(_ string, at time.Time) bool { return now.Sub(at) > missingPollTimeout })
	maps.DeleteFunc(t.failures, func(_ string, lists map[string]failure) bool {
		maps.DeleteFunc(lists, func(_ string, f failure) bool { return f.isExpired() })
		return len(lists) == 0
	})
}
