package metrics

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/bridge/internal/admin/accounthealth"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/dynamic"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

// accountCollector exports the number of accounts in each state, and a series for each unhealthy account.
type accountCollector struct{ Sources }

// maxUnhealthySeries limits how many unhealthy accounts get their own series.
const maxUnhealthySeries = 100

var (
	accountsDesc = prometheus.NewDesc("fairlead_bridge_accounts",
		"Accounts by state: connected, stale (disconnected), paused (caching is paused), waiting (for a handover), "+
			"returning or released (to the built-in Kubernetes provider).", []string{"state"}, nil)
	unhealthyDurationDesc = prometheus.NewDesc("fairlead_bridge_account_unwell_seconds",
		"How long an account has been unhealthy, by reason: agent_away (disconnected), problem (cluster or credentials error) or refused (rejected by the bridge). Limited to the 100 longest durations.", []string{"account", "why"}, nil)
	unhealthyCountDesc = prometheus.NewDesc("fairlead_bridge_accounts_unwell", "Unhealthy accounts, by reason.",
		[]string{"why"}, nil)
	listFailuresDesc = prometheus.NewDesc("fairlead_bridge_account_list_failures",
		"Kinds and namespaces that an account's agent cannot list or watch. Limited to 100 accounts, degraded accounts first.",
		[]string{"account"}, nil)
	dynamicDesc = prometheus.NewDesc("fairlead_bridge_dynamic_accounts",
		"Dynamic accounts by state. Every bridge reports all dynamic accounts.", []string{"state"}, nil)
	scanFailedDesc = prometheus.NewDesc("fairlead_bridge_scan_failed",
		"Whether the scan of Clouddriver's accounts is failing (1) or not (0), by source. Reported by the bridge that runs the scan.",
		[]string{"source"}, nil)
	scanRejectedDesc = prometheus.NewDesc("fairlead_bridge_scan_refused_accounts",
		"Clouddriver accounts that match the scan patterns but cannot be imported, by source. Reported by the bridge that runs the scan.",
		[]string{"source"}, nil)
)

// Describe implements prometheus.Collector.
func (*accountCollector) Describe(out chan<- *prometheus.Desc) {
	out <- accountsDesc
	out <- unhealthyDurationDesc
	out <- unhealthyCountDesc
	out <- listFailuresDesc
	out <- dynamicDesc
	out <- scanFailedDesc
	out <- scanRejectedDesc
}

// unhealthyAccount is an account that is disconnected, rejected or has a problem.
type unhealthyAccount struct {
	account, reason string
	since           time.Time
}

// Collect implements prometheus.Collector.
func (m *accountCollector) Collect(out chan<- prometheus.Metric) {
	snapshot := m.Accounts.Snapshot()
	m.collectDynamicAccounts(out, snapshot.Dynamic)
	collectListFailures(out, snapshot.Registered)

	states := map[accounthealth.State]int{accounthealth.StateConnected: 0, accounthealth.StateStale: 0,
		accounthealth.StatePaused: 0, accounthealth.StateReturned: 0, accounthealth.StateWaiting: 0,
		accounthealth.StateReturning: 0}
	counts := map[string]int{accounthealth.AlertAgentAway: 0, accounthealth.AlertProblem: 0,
		accounthealth.AlertRejected: 0}
	var list []unhealthyAccount
	now := time.Now()
	for o := range snapshot.Observations(now) {
		result := accounthealth.Evaluate(o)
		if _, isExported := states[result.State]; isExported {
			states[result.State]++
		}
		for _, alert := range result.Alerts() {
			counts[alert.Reason]++
			list = append(list, unhealthyAccount{result.Name, alert.Reason, alert.Since})
		}
	}

	for state, n := range states {
		out <- prometheus.MustNewConstMetric(accountsDesc, prometheus.GaugeValue, float64(n), string(state))
	}
	for reason, n := range counts {
		out <- prometheus.MustNewConstMetric(unhealthyCountDesc, prometheus.GaugeValue, float64(n), reason)
	}
	for _, u := range longestUnhealthy(list) {
		since := 0.0
		if !u.since.IsZero() {
			since = max(now.Sub(u.since), 0).Seconds()
		}
		out <- prometheus.MustNewConstMetric(unhealthyDurationDesc, prometheus.GaugeValue, since, u.account, u.reason)
	}
}

// collectListFailures exports a series for up to maxUnhealthySeries connected accounts that have list failures.
func collectListFailures(out chan<- prometheus.Metric, all []accounts.Account) {
	var degraded, others []accounts.Account
	for _, a := range all {
		switch {
		case a.IsDisconnected() || len(a.Facts.GetListFailures()) == 0:
		case a.Facts.GetProblem() != "":
			degraded = append(degraded, a)
		default:
			others = append(others, a)
		}
	}
	failing := slices.Concat(degraded, others)
	for _, a := range failing[:min(len(failing), maxUnhealthySeries)] {
		out <- prometheus.MustNewConstMetric(listFailuresDesc, prometheus.GaugeValue,
			float64(len(a.Facts.GetListFailures())), a.Declaration.GetName())
	}
}

// longestUnhealthy returns up to maxUnhealthySeries accounts that have been unhealthy for the longest time. Rejected
// accounts are limited to half of the series when other accounts need the rest. Otherwise an agent could displace all
// other accounts by declaring arbitrary names.
func longestUnhealthy(list []unhealthyAccount) []unhealthyAccount {
	slices.SortFunc(list, func(a, b unhealthyAccount) int {
		return cmp.Or(a.since.Compare(b.since), cmp.Compare(a.account, b.account))
	})
	var rejected, others []unhealthyAccount
	for _, u := range list {
		if u.reason == accounthealth.AlertRejected {
			rejected = append(rejected, u)
		} else {
			others = append(others, u)
		}
	}
	rejected = rejected[:min(len(rejected), max(maxUnhealthySeries/2, maxUnhealthySeries-len(others)))]
	return append(rejected, others[:min(len(others), maxUnhealthySeries-len(rejected))]...)
}

// collectDynamicAccounts exports the states of dynamic accounts and of the account scan. A failed dynamic account
// appears in no other metric, because no agent declares it.
func (m *accountCollector) collectDynamicAccounts(out chan<- prometheus.Metric, rows []store.DynamicAccount) {
	states := map[string]int{}
	for _, state := range dynamic.States() {
		states[string(state)] = 0
	}
	for _, row := range rows {
		states[row.State]++
	}
	for state, n := range states {
		out <- prometheus.MustNewConstMetric(dynamicDesc, prometheus.GaugeValue, float64(n), strings.ToLower(state))
	}
	for source, health := range m.Scanner.Health() {
		out <- prometheus.MustNewConstMetric(scanFailedDesc, prometheus.GaugeValue, boolToFloat(health.Failed),
			string(source))
		out <- prometheus.MustNewConstMetric(scanRejectedDesc, prometheus.GaugeValue, float64(health.RejectedCount),
			string(source))
	}
}
