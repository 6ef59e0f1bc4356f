package polls

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	peerv1 "github.com/fairlead/fairlead/proto/gen/fairlead/peer/v1"
)

// maxNamedAccounts limits the accounts that a problem names.
const maxNamedAccounts = 5

// Problem describes accounts whose views are outdated or incomplete.
type Problem struct{ Text, Fix string }

// Report returns this bridge's polls for the other bridges.
func (t *Tracker) Report() *peerv1.PollsResponse {
	t.mu.Lock()
	defer t.mu.Unlock()
	report := &peerv1.PollsResponse{SecondsSincePoll: make(map[string]uint32, len(t.polledAt)),
		Failures: t.localFailuresLocked()}
	for account, at := range t.polledAt {
		report.SecondsSincePoll[account] = uint32(time.Since(at).Seconds())
	}
	// A problem quotes only its first account. Omit most other reasons, so that a large outage fits in a message.
	count := map[bool]int{}
	for _, f := range report.GetFailures() {
		if count[f.GetDenied()]++; count[f.GetDenied()] > maxNamedAccounts {
			f.Reason = ""
		}
	}
	return report
}

// localFailuresLocked returns the worst failure of each account on this bridge, sorted by account.
func (t *Tracker) localFailuresLocked() (list []*peerv1.PollFailure) {
	for _, account := range slices.Sorted(maps.Keys(t.failures)) {
		if f, found := t.worstFailureLocked(account); found {
			list = append(list, &peerv1.PollFailure{Account: account, Denied: f.denied, Reason: f.reason})
		}
	}
	return list
}

// affectedAccounts maps the accounts with one kind of problem to the reason, which may be empty.
type affectedAccounts map[string]string

// classify returns the accounts with problems on any bridge. No account is both failed and denied.
func (t *Tracker) classify() (failed, denied, missing affectedAccounts) {
	t.mu.Lock()
	defer t.mu.Unlock()
	failed, denied, missing = affectedAccounts{}, affectedAccounts{}, affectedAccounts{}
	for _, f := range slices.Concat(t.localFailuresLocked(), t.peerFailures) {
		accounts := failed
		if f.GetDenied() {
			accounts = denied
		}
		accounts[f.GetAccount()] = cmp.Or(accounts[f.GetAccount()], f.GetReason())
	}
	for account := range failed {
		delete(denied, account)
	}
	for account, since := range t.waitingSince {
		if time.Since(since) > missingPollTimeout {
			missing[account] = ""
		}
	}
	return failed, denied, missing
}

// String names the first accounts, and quotes the first reason.
func (a affectedAccounts) String() string {
	names := slices.Sorted(maps.Keys(a))
	text := "account " + names[0]
	if len(names) > maxNamedAccounts {
		text = fmt.Sprintf("%d accounts, including %s", len(names), strings.Join(names[:maxNamedAccounts], ", "))
	} else if len(names) > 1 {
		text = "accounts " + strings.Join(names, ", ")
	}
	switch i := slices.IndexFunc(names, func(name string) bool { return a[name] != "" }); {
	case i < 0:
		return text
	case len(names) == 1:
		return text + ": " + a[names[i]]
	default:
		return fmt.Sprintf("%s (%s: %s)", text, names[i], a[names[i]])
	}
}

// Problems returns at most one problem each for the failed, denied and missing polls of all bridges.
func (t *Tracker) Problems() (list []Problem) {
	failed, denied, missing := t.classify()
	if len(failed) > 0 {
		list = append(list, Problem{"Spinnaker's views are outdated because polls fail for " + failed.String(),
			"check the API server and the agent's log"})
	}
	if len(denied) > 0 {
		list = append(list, Problem{"Spinnaker's views are incomplete because polls are denied for " + denied.String(),
			"grant the agent the list permission, or add the kind to the account's omitKinds or the namespace to its " +
				"omitNamespaces"})
	}
	if len(missing) > 0 {
		list = append(list, Problem{
			fmt.Sprintf("Spinnaker's views are outdated because Clouddriver has not polled %s for %.0f minutes", missing,
				missingPollTimeout.Minutes()),
			"check that a Clouddriver with caching enabled is running the plugin, and search its log for the account " +
				"(see docs/runbooks/FairleadPollsFailing.md)"})
	}
	return list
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
	failed, denied, missing := c.tracker.classify()
	for problem, count := range map[string]int{"failed": len(failed), "denied": len(denied), "missing": len(missing)} {
		out <- prometheus.MustNewConstMetric(c.desc, prometheus.GaugeValue, float64(count), problem)
	}
}
