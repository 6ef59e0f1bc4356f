package monitoring_test

import (
	"context"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/promql/promqltest"
	"github.com/prometheus/prometheus/rules"
)

const ruleFile = "../../operator/monitoring/rules.yml"

// ruleScenario holds the series that Prometheus scrapes once a minute, in a healthy state and during a fault. In the
// notation of Prometheus's tests, "0x30" is 31 zeros and "0+3x30" rises by three each minute.
type ruleScenario struct{ healthy, fault string }

func scenarios() map[string]ruleScenario {
	return map[string]ruleScenario{
		"FairleadBridgeDatabaseDown": {`fairlead_bridge_database_up{instance="b"} 1x30`,
			`fairlead_bridge_database_up{instance="b"} 0x30`},
		"FairleadBridgeNotReady": {`fairlead_bridge_ready{instance="b"} 1x30`,
			`fairlead_bridge_ready{instance="b"} 0x30`},
		"FairleadNoBridge": {`fairlead_bridge_info{instance="b"} 1x30`,
			`fairlead_bridge_info{instance="b"} 1x3`},
		"FairleadPluginNotCalling": {
			"fairlead_bridge_plugin_calling{instance=\"b\",from=\"network\"} 1x30\nfairlead_bridge_plugin_calling{instance=\"c\",from=\"network\"} 0x30",
			"fairlead_bridge_ready{instance=\"b\"} 1x30\nfairlead_bridge_plugin_calling{instance=\"b\",from=\"pod\"} 0x30"},
		"FairleadProblem": {`fairlead_bridge_problems{instance="b",check="plugin-loaded",reason="Disconnected"} 1x30`,
			`fairlead_bridge_problems{instance="b",check="plugin-loaded",reason="Unauthorized"} 1x30`},
		"FairleadAccountsWithoutAgent": {`fairlead_bridge_accounts_unwell{instance="b",why="agent_away"} 0x30`,
			`fairlead_bridge_accounts_unwell{instance="b",why="agent_away"} 2x30`},
		"FairleadAccountsUnwell": {`fairlead_bridge_accounts_unwell{instance="b",why="problem"} 0x30`,
			`fairlead_bridge_accounts_unwell{instance="b",why="problem"} 2x30`},
		"FairleadAccountsRefused": {`fairlead_bridge_accounts_unwell{instance="b",why="refused"} 0x30`,
			`fairlead_bridge_accounts_unwell{instance="b",why="refused"} 1x10 0 1x20`},
		"FairleadAgentsRefused": {`fairlead_bridge_agents_refused_total{instance="b",what="item"} 0+3x30`,
			`fairlead_bridge_agents_refused_total{instance="b",what="session"} 0+3x30`},
		"FairleadAgentsTooOld": {`fairlead_bridge_agents_outdated{instance="b",served="yes"} 3x30`,
			`fairlead_bridge_agents_outdated{instance="b",served="no"} 1x30`},
		"FairleadAgentsFlapping": {`fairlead_bridge_sessions_ended_total{instance="b",code="drained"} 0+20x30`,
			`fairlead_bridge_sessions_ended_total{instance="b",code="lost"} 0+2x30`},
		// A failure that no poll repeats is counted for ten minutes.
		"FairleadPollsFailing": {`fairlead_bridge_poll_problem_accounts{instance="b",problem="failed"} 0x5 1x10 0x15`,
			`fairlead_bridge_poll_problem_accounts{instance="b",problem="missing"} 2x30`},
		"FairleadCacheBehind": {`fairlead_bridge_cache_queue_oldest_seconds{instance="b"} 1x30`,
			`fairlead_bridge_cache_queue_oldest_seconds{instance="b"} 31+60x30`},
		"FairleadCacheDiffers": {`fairlead_agent_kinds_differing{instance="b",agent="a"} 0x30`,
			`fairlead_agent_kinds_differing{instance="b",agent="a"} 0x10 1x20`},
		"FairleadItemsRejected": {`fairlead_agent_rows_missing{instance="b",agent="a"} 0x30`,
			`fairlead_agent_rows_missing{instance="b",agent="a"} 0x20 8x10`},
		"FairleadOperationsFailing": {
			"fairlead_bridge_operations_ended_total{instance=\"b\",outcome=\"succeeded\"} 0+90x30\nfairlead_bridge_operations_ended_total{instance=\"b\",outcome=\"failed\"} 0+30x30\nfairlead_bridge_operations_ended_total{instance=\"b\",outcome=\"absent\"} 0+1x30",
			"fairlead_bridge_operations_ended_total{instance=\"b\",outcome=\"succeeded\"} 0+90x30\nfairlead_bridge_operations_ended_total{instance=\"b\",outcome=\"absent\"} 0+10x30"},
		"FairleadGroupIncomplete": {`fairlead_bridge_group_changes_total{instance="b",outcome="complete"} 0+1x30`,
			`fairlead_bridge_group_changes_total{instance="b",outcome="partial"} 0x10 1x20`},
		"FairleadClustersBehind": {
			`fairlead_bridge_group_members_behind{instance="b",state="behind"} 0x10 1x10 0x9`,
			`fairlead_bridge_group_members_behind{instance="b",state="behind"} 0x10 1x20`},
		"FairleadRollbackIncomplete": {
			`fairlead_bridge_group_rollbacks_incomplete{instance="b",state="waiting"} 0x10 1x2 0x17`,
			`fairlead_bridge_group_rollbacks_incomplete{instance="b",state="waiting"} 0x10 1x20`},
		"FairleadGroupsBraked": {`fairlead_bridge_groups_braked{instance="b"} 0x30`,
			`fairlead_bridge_groups_braked{instance="b"} 0x10 1x20`},
		"FairleadHistoryDropped": {`fairlead_bridge_history_dropped_total{instance="b"} 0x30`,
			`fairlead_bridge_history_dropped_total{instance="b"} 0x20 5x10`},
		"FairleadCertificateExpires": {`fairlead_bridge_certificate_expiry_timestamp_seconds{instance="b"} 2592000x30`,
			`fairlead_bridge_certificate_expiry_timestamp_seconds{instance="b"} 86400x30`},
		"FairleadAgentDisconnected": {`fairlead_agent_connected{instance="a"} 1x30`,
			`fairlead_agent_connected{instance="a"} 0x30`},
		"FairleadAgentCredentials": {`fairlead_agent_credentials_reads_total{instance="a",result="unchanged"} 0+2x30`,
			`fairlead_agent_credentials_reads_total{instance="a",result="failed"} 0+2x30`},
		"FairleadAgentWatchesDown": {`fairlead_agent_watches{instance="a",state="live"} 10x30`,
			`fairlead_agent_watches{instance="a",state="forbidden"} 1x30`},
		"FairleadAgentConfigRefused": {`fairlead_agent_config_valid{instance="a"} 1x30`,
			`fairlead_agent_config_valid{instance="a"} 0x30`},
	}
}

// loadRules loads the rules as Prometheus does.
func loadRules(t *testing.T) []*rules.AlertingRule {
	t.Helper()
	manager := rules.NewManager(&rules.ManagerOptions{Context: t.Context(), Logger: slog.New(slog.DiscardHandler),
		NameValidationScheme: model.LegacyValidation, Parser: parser.NewParser(parser.Options{})})
	groups, errs := manager.LoadGroups(time.Minute, labels.EmptyLabels(), "", nil, false, ruleFile)
	if len(errs) > 0 {
		t.Fatal(errs)
	}
	var all []*rules.AlertingRule
	for _, g := range groups {
		for _, r := range g.Rules() {
			alert, ok := r.(*rules.AlertingRule)
			if !ok {
				t.Fatalf("%s is no alert", r.Name())
			}
			all = append(all, alert)
		}
	}
	return all
}

// minutesUntilFiring evaluates a rule once a minute for half an hour. It returns the minute at which the rule fires, or
// -1 if it never does.
func minutesUntilFiring(t *testing.T, rule *rules.AlertingRule, series string) int {
	t.Helper()
	storage := promqltest.LoadedStorage(t, "load 1m\n  "+strings.ReplaceAll(series, "\n", "\n  "))
	defer func() { _ = storage.Close() }()
	query := rules.EngineQueryFunc(promqltest.NewTestEngine(t, false, 5*time.Minute, 1_000_000), storage)
	for minute := range 31 {
		if _, err := rule.Eval(context.Background(), 0, time.Unix(0, 0).Add(time.Duration(minute)*time.Minute), query,
			&url.URL{}, 0); err != nil {
			t.Fatal(err)
		}
		for _, a := range rule.ActiveAlerts() {
			if a.State == rules.StateFiring {
				for _, text := range []string{"summary", "description"} {
					if annotation := a.Annotations.Get(text); annotation == "" ||
						strings.Contains(annotation, "<error") || strings.Contains(annotation, "<no value>") {
						t.Errorf("%s: %q", text, annotation)
					}
				}
				return minute
			}
		}
	}
	return -1
}

func TestAlerts_FireOnlyForTheirFault(t *testing.T) {
	cases := scenarios()
	for _, rule := range loadRules(t) {
		c, ok := cases[rule.Name()]
		if !ok {
			t.Errorf("%s has no scenario", rule.Name())
			continue
		}
		delete(cases, rule.Name())
		t.Run(rule.Name(), func(t *testing.T) {
			if minute := minutesUntilFiring(t, rule, c.healthy); minute >= 0 {
				t.Errorf("the alert fires after %d minutes without a fault", minute)
			}
		})
	}
	// Rules keep state, so load them again for the faults.
	for _, rule := range loadRules(t) {
		minute := minutesUntilFiring(t, rule, scenarios()[rule.Name()].fault)
		if minute < 0 {
			t.Errorf("%s does not fire", rule.Name())
		}
		t.Logf("%s fires %d minutes after the first scrape of its series", rule.Name(), minute)
	}
	for name := range cases {
		t.Errorf("scenario %s has no rule", name)
	}
}

var metricName = regexp.MustCompile(`\b(fairlead_[a-z_]+)\b`)

// undocumentedMetrics returns the metrics of an expression that docs/reference/metrics.md does not list.
func undocumentedMetrics(t *testing.T, expression string) (list []string) {
	t.Helper()
	page, err := os.ReadFile("../../docs/reference/metrics.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range metricName.FindAllString(expression, -1) {
		base := name
		for _, suffix := range []string{"_bucket", "_count", "_sum"} {
			if short, cut := strings.CutSuffix(name, suffix); cut &&
				strings.Contains(string(page), "| `"+short+"` | histogram |") {
				base = short
			}
		}
		if !strings.Contains(string(page), "| `"+base+"` |") {
			list = append(list, name)
		}
	}
	return list
}

func TestAlerts_UseDocumentedMetrics(t *testing.T) {
	for _, rule := range loadRules(t) {
		if missing := undocumentedMetrics(t, rule.Query().String()); len(missing) > 0 {
			t.Errorf("%s uses undocumented metrics %v", rule.Name(), missing)
		}
	}
}

// Up to 0.6.0, each alert linked to a page of its own. The test that generates the table of problems checks the links
// of the current rules.
func TestAlerts_ReleasedLinksLeadToTheirRows(t *testing.T) {
	table, err := os.ReadFile("../../docs/reference/problems.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, alert := range strings.Fields(`
		FairleadAccountsRefused FairleadAccountsUnwell FairleadAccountsWithoutAgent FairleadAgentConfigRefused
		FairleadAgentCredentials FairleadAgentDisconnected FairleadAgentWatchesDown FairleadAgentsFlapping
		FairleadAgentsRefused FairleadAgentsTooOld FairleadBridgeDatabaseDown FairleadBridgeNotReady
		FairleadCacheBehind FairleadCacheDiffers FairleadCertificateExpires FairleadClustersBehind
		FairleadGroupIncomplete FairleadGroupsBraked FairleadHistoryDropped FairleadItemsRejected FairleadNoBridge
		FairleadOperationsFailing FairleadPluginNotCalling FairleadPollsFailing FairleadProblem
		FairleadRollbackIncomplete`) {
		anchor := strings.ToLower(alert)
		if !strings.Contains(string(table), `<a id="`+anchor+`">`) {
			t.Errorf("the table of problems has no row for %s", alert)
		}

		stub, err := os.ReadFile(filepath.Join("../../docs/runbooks", alert+".md"))
		if err != nil {
			t.Error(err)
			continue
		}
		if !strings.Contains(string(stub), "](../reference/problems.md#"+anchor+")") {
			t.Errorf("the runbook of %s does not link to its row", alert)
		}
	}
}
