package polls

import (
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/internal/reasoncode"
)

const (
	failedFix = "check the API server and the agent's log"
	deniedFix = "grant the agent the list permission, or add the kind to the account's omitKinds or the namespace to " +
		"its omitNamespaces"
	missingFix = "check that a Clouddriver with caching enabled is running the plugin, and search its log for the " +
		"account (see docs/reference/problems.md#fairleadpollsfailing)"
)

// AccountProblem describes the worst problem with the polls of one account.
type AccountProblem struct {
	// Text is empty if the account has no problem.
	Text, Fix string
	// Summary is the start of a sentence that ends with account names. Reason is the error of a poll, if any.
	Summary, Reason string
	// IsOutdated is false for a denial, which leaves the other views current.
	IsOutdated bool
	Code       reasoncode.Code
}

// AccountProblem returns the worst problem with an account's polls through any bridge.
func (t *Tracker) AccountProblem(account string) AccountProblem {
	t.mu.Lock()
	defer t.mu.Unlock()
	since, isExpected := t.waitingSince[account]
	switch worst := t.results[account].worst(); {
	case worst.outcome == Failed:
		const text = "Spinnaker's views are outdated because polls fail"
		return AccountProblem{Code: reasoncode.PollsFailed, IsOutdated: true, Fix: failedFix,
			Text: text + ": " + worst.reason, Summary: text + " for", Reason: worst.reason}
	case isExpected && time.Since(since) > maxPollAge:
		return missingPollProblem(t.unreachablePeers)
	case worst.outcome == Denied:
		const text = "Spinnaker's views are incomplete because polls are denied"
		return AccountProblem{Code: reasoncode.PollsDenied, Fix: deniedFix,
			Text: text + ": " + worst.reason, Summary: text + " for", Reason: worst.reason}
	}
	return AccountProblem{}
}

func missingPollProblem(unreachablePeers []string) AccountProblem {
	p := AccountProblem{Code: reasoncode.PollsMissing, IsOutdated: true, Fix: missingFix,
		Text:    "this bridge has seen no poll of the account in ten minutes",
		Summary: "Spinnaker's views are outdated because in ten minutes Clouddriver has not polled"}
	if len(unreachablePeers) > 0 {
		p.Summary = "Spinnaker's views may be outdated: this bridge cannot reach all other bridges, and in ten " +
			"minutes has seen no poll of"
		p.Fix = "check peers.address and the network path to " + strings.Join(unreachablePeers, ", ")
	}
	return p
}

// countProblems returns the number of accounts with each problem on any bridge. No account is both failed and denied.
func (t *Tracker) countProblems() map[string]int {
	t.mu.Lock()
	defer t.mu.Unlock()
	counts := map[string]int{"failed": 0, "denied": 0, "missing": 0}
	for _, lists := range t.results {
		switch lists.worst().outcome {
		case Failed:
			counts["failed"]++
		case Denied:
			counts["denied"]++
		}
	}
	for _, since := range t.waitingSince {
		if time.Since(since) > maxPollAge {
			counts["missing"]++
		}
	}
	return counts
}

func (t *Tracker) registerMetrics() {
	t.total = prometheus.NewCounterVec(prometheus.CounterOpts{Name: "fairlead_bridge_polls_total",
		Help: "Lists by Clouddriver's caching agents in polling mode, by outcome: succeeded, denied, failed or skipped.",
	}, []string{"outcome"})
	for _, outcome := range []Outcome{Succeeded, Denied, Failed, Skipped} {
		t.total.WithLabelValues(string(outcome))
	}
	if t.opts.Metrics != nil {
		t.opts.Metrics.MustRegister(t.total, problemCollector{t, prometheus.NewDesc(
			"fairlead_bridge_poll_problem_accounts",
			"Accounts whose polls through any bridge have a problem: failed, denied, or missing for ten minutes.",
			[]string{"problem"}, nil)})
	}
}

// problemCollector counts the accounts with each problem at the time of a scrape.
type problemCollector struct {
	tracker *Tracker
	desc    *prometheus.Desc
}

func (c problemCollector) Describe(out chan<- *prometheus.Desc) { out <- c.desc }

func (c problemCollector) Collect(out chan<- prometheus.Metric) {
	for problem, count := range c.tracker.countProblems() {
		out <- prometheus.MustNewConstMetric(c.desc, prometheus.GaugeValue, float64(count), problem)
	}
}
