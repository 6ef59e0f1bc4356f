package polls

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/internal/english"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// maxNamedAccounts limits the accounts that a problem names.
const maxNamedAccounts = 5

const (
	failedFix = "check the API server and the agent's log"
	deniedFix = "grant the agent the list permission, or add the kind to the account's omitKinds or the namespace to " +
		"its omitNamespaces"
	missingFix = "check that a Clouddriver with caching enabled is running the plugin, and search its log for the " +
		"account (see docs/runbooks/FairleadPollsFailing.md)"
)

// Problem describes accounts whose views are outdated or incomplete.
type Problem struct {
	Text, Fix string
	Code      reasoncode.Code
}

// String returns the text and the fix.
func (p Problem) String() string { return p.Text + "; " + p.Fix }

// affectedAccounts maps the accounts with one kind of problem to the reason, which may be empty.
type affectedAccounts map[string]string

// snapshot holds the accounts with problems on any bridge. No account is both failed and denied.
type snapshot struct {
	failed, denied, missing affectedAccounts
	unreachablePeers        []string
}

func (t *Tracker) snapshot() snapshot {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := snapshot{affectedAccounts{}, affectedAccounts{}, affectedAccounts{}, t.unreachablePeers}
	for account, lists := range t.results {
		if worst := lists.worst(); worst.outcome == Failed {
			s.failed[account] = worst.reason
		} else if worst.outcome == Denied {
			s.denied[account] = worst.reason
		}
	}
	for account, since := range t.waitingSince {
		if time.Since(since) > maxPollAge {
			s.missing[account] = ""
		}
	}
	return s
}

func (a affectedAccounts) count() string { return english.Pluralize(len(a), "account") }

// String names the first accounts, and quotes the first reason.
func (a affectedAccounts) String() string {
	names := slices.Sorted(maps.Keys(a))
	text := "account " + names[0]
	if len(names) > maxNamedAccounts {
		text = a.count() + ", including " + strings.Join(names[:maxNamedAccounts], ", ")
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
func (t *Tracker) Problems() []Problem { return t.ProblemsOf(func(string) bool { return true }) }

// ProblemsOf is like Problems, but considers only the accounts that includes accepts.
func (t *Tracker) ProblemsOf(includes func(account string) bool) (list []Problem) {
	s := t.snapshot()
	add := func(accounts affectedAccounts, code reasoncode.Code, text, fix string) {
		maps.DeleteFunc(accounts, func(name, _ string) bool { return !includes(name) })
		if len(accounts) > 0 {
			list = append(list, Problem{Text: text + " " + accounts.String(), Fix: fix, Code: code})
		}
	}
	add(s.failed, reasoncode.PollsFailed, "Spinnaker's views are outdated because polls fail for", failedFix)
	add(s.denied, reasoncode.PollsDenied, "Spinnaker's views are incomplete because polls are denied for", deniedFix)
	if len(s.unreachablePeers) > 0 {
		add(s.missing, reasoncode.PollsMissing,
			"Spinnaker's views may be outdated: this bridge cannot reach all other bridges, and in ten "+
				"minutes has seen no poll of",
			"check peers.address and the network path to "+strings.Join(s.unreachablePeers, ", "))
		return list
	}
	add(s.missing, reasoncode.PollsMissing,
		"Spinnaker's views are outdated because in ten minutes Clouddriver has not polled", missingFix)
	return list
}

// AccountProblem describes the worst problem with the polls of one account.
type AccountProblem struct {
	// Text is empty if the account has no problem.
	Text, Fix string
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
		return AccountProblem{"Spinnaker's views are outdated because polls fail: " + worst.reason, failedFix, true,
			reasoncode.PollsFailed}
	case isExpected && time.Since(since) > maxPollAge:
		return AccountProblem{"this bridge has seen no poll of the account in ten minutes", missingFix, true,
			reasoncode.PollsMissing}
	case worst.outcome == Denied:
		return AccountProblem{"Spinnaker's views are incomplete because polls are denied: " + worst.reason, deniedFix,
			false, reasoncode.PollsDenied}
	}
	return AccountProblem{}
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
	s := c.tracker.snapshot()
	for problem, count := range map[string]int{"failed": len(s.failed), "denied": len(s.denied),
		"missing": len(s.missing)} {
		out <- prometheus.MustNewConstMetric(c.desc, prometheus.GaugeValue, float64(count), problem)
	}
}
