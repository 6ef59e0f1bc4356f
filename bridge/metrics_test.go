package bridge_test

import (
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus/testutil/promlint"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/metricspage"
)

// typicalValues are the metric values of a bridge with 500 mostly idle accounts.
var typicalValues = map[string]string{
	"fairlead_bridge_account_list_failures":                       "none",
	"fairlead_bridge_account_unwell_seconds":                      "none",
	"fairlead_bridge_accounts":                                    "500 connected",
	"fairlead_bridge_accounts_over_limit_total":                   "0",
	"fairlead_bridge_accounts_unwell":                             "0 to 5",
	"fairlead_bridge_agents_outdated":                             "0, except during agent upgrades",
	"fairlead_bridge_agents_refused_total":                        "constant",
	"fairlead_bridge_attaches_total":                              "continued: a few per minute",
	"fairlead_bridge_cache_audits_total":                          "one per account and hour",
	"fairlead_bridge_cache_deletes_total":                         "1 to 50 per second",
	"fairlead_bridge_cache_failed_total":                          "0",
	"fairlead_bridge_cache_fenced_total":                          "increases when accounts move",
	"fairlead_bridge_cache_links_put_total":                       "5 to 200 per second",
	"fairlead_bridge_cache_links_skipped_total":                   "0 per second, except after a restart or resync",
	"fairlead_bridge_cache_queue_blocked_seconds_total":           "constant",
	"fairlead_bridge_cache_queue_bytes":                           "below 1 MiB",
	"fairlead_bridge_cache_queue_changes":                         "0 to 500",
	"fairlead_bridge_cache_queue_oldest_seconds":                  "below 0.1",
	"fairlead_bridge_cache_queue_saturation_ratio":                "below 0.05",
	"fairlead_bridge_cache_queue_writes":                          "0 to 20",
	"fairlead_bridge_cache_rejected_total":                        "constant",
	"fairlead_bridge_cache_retries_total":                         "a few per hour",
	"fairlead_bridge_cache_rows_put_total":                        "5 to 200 per second",
	"fairlead_bridge_cache_rows_skipped_total":                    "0 per second, except after a restart or resync",
	"fairlead_bridge_cache_transaction_duration_seconds":          "median 5 ms",
	"fairlead_bridge_cache_transaction_writes":                    "1 to 4",
	"fairlead_bridge_cache_verified_total":                        "up to 1,000 per second",
	"fairlead_bridge_cache_workers":                               "4",
	"fairlead_bridge_cache_workers_busy":                          "0 to 1",
	"fairlead_bridge_certificate_expiry_timestamp_seconds":        "10 to 30 days ahead",
	"fairlead_bridge_comparisons_total":                           "agreed: tens per second; differed: 0",
	"fairlead_bridge_config_valid":                                "1",
	"fairlead_bridge_database_up":                                 "1",
	"fairlead_bridge_diffs_total":                                 "increases with each command",
	"fairlead_bridge_directory_errors_total":                      "constant",
	"fairlead_bridge_early_failures_total":                        "one per broken deploy",
	"fairlead_bridge_forwarded_agents":                            "one per session",
	"fairlead_bridge_forwarded_metrics_contested_total":           "0",
	"fairlead_bridge_forwarded_metrics_refused_total":             "0",
	"fairlead_bridge_group_changes_total":                         "complete; partial and stopped: 0",
	"fairlead_bridge_group_members_behind":                        "0",
	"fairlead_bridge_group_operations_waiting":                    "0, except while many rollouts run",
	"fairlead_bridge_group_previous_state_failures_total":         "0",
	"fairlead_bridge_group_rollbacks_incomplete":                  "0",
	"fairlead_bridge_group_rollbacks_total":                       "incomplete: 0",
	"fairlead_bridge_group_soak_failures_total":                   "0",
	"fairlead_bridge_groups_braked":                               "0",
	"fairlead_bridge_history_dropped_total":                       "0",
	"fairlead_bridge_history_waiting":                             "0 to 10",
	"fairlead_bridge_holds_open":                                  "0 to 4",
	"fairlead_bridge_holds_total":                                 "mostly stable and expired; rejected: 0",
	"fairlead_bridge_info":                                        "1",
	"fairlead_bridge_loop_busy_seconds_total":                     "below 0.2 per second",
	"fairlead_bridge_operation_duration_seconds":                  "get 20 to 50 ms, apply 50 to 200 ms",
	"fairlead_bridge_operation_hop_seconds":                       "wait and way: a few ms; agent: the rest",
	"fairlead_bridge_operations_ended_total":                      "succeeded: 1 to 10 per second; absent, unknown, result_lost, not_started: 0",
	"fairlead_bridge_operations_overloaded_total":                 "0",
	"fairlead_bridge_operations_open":                             "0 to 20",
	"fairlead_bridge_operations_total":                            "1 to 10 per second",
	"fairlead_bridge_operations_unserved_accounts":                "0",
	"fairlead_bridge_plugin_calling":                              "1",
	"fairlead_bridge_poll_problem_accounts":                       "0",
	"fairlead_bridge_polls_total":                                 "no increase of `failed`",
	"fairlead_bridge_plugin_refused_total":                        "0",
	"fairlead_bridge_plugin_certificate_expiry_timestamp_seconds": "up to a year ahead",
	"fairlead_bridge_problems":                                    "none",
	"fairlead_bridge_ready":                                       "1",
	"fairlead_bridge_sessions_limit":                              "about 4,200 with a memory limit of 640 MiB",
	"fairlead_bridge_relayed_streams":                             "0; behind a layer 7 load balancer, up to 2 per agent",
	"fairlead_bridge_session_age_seconds":                         "30 minutes",
	"fairlead_bridge_dynamic_accounts":                            "active; failed and orphaned: 0",
	"fairlead_bridge_scan_failed":                                 "0",
	"fairlead_bridge_scan_refused_accounts":                       "0",
	"fairlead_bridge_sessions":                                    "100 to 500",
	"fairlead_bridge_sessions_ended_total":                        "drained: a few per minute; others: 0",
	"fairlead_bridge_sessions_opened_total":                       "a few per minute",
}

func TestMetrics_AreDocumentedAndPassLint(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	b := bridgetest.Run(t, bridgetest.NewConfig(t, d.DSN))
	b.WaitForReady()
	agent := b.ConnectAgent(bridgetest.NewHello("agent-1", "prod", "ill"))
	agent.WaitForFrame("the attach of prod", func(f *linkv1.SessionDown) bool {
		return f.GetAttached().GetAccount() == "prod"
	})
	agent.Send(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Facts{Facts: &linkv1.Facts{Account: "ill",
		Problem: "no route", ListFailures: []*linkv1.ListFailure{{Reason: "no route"}}}}})
	agent.Send(&linkv1.SessionUp{
		Frame: &linkv1.SessionUp_Metrics{
			Metrics: &linkv1.Metrics{
				Text: []byte("# HELP fairlead_agent_connected Help.\n# TYPE fairlead_agent_connected gauge\nfairlead_agent_connected 1\n")}}})
	url := "http://" + b.Config.Metrics.Address + "/metrics"
	b.WaitFor("the unhealthy account is exported", func() bool {
		_, text := b.Get(url)
		return strings.Contains(text, `fairlead_bridge_account_unwell_seconds{account="ill",why="problem"}`) &&
			strings.Contains(text, `fairlead_bridge_account_list_failures{account="ill"} 1`) &&
			strings.Contains(text, "\nfairlead_bridge_forwarded_agents 1\n")
	})
	for _, loop := range []string{"session_reader", "session_writer", "session_actor", "directory"} {
		if _, text := b.Get(url); !regexp.MustCompile(`fairlead_bridge_loop_busy_seconds_total\{loop="` + loop +
			`"\} [0-9.e-]*[1-9]`).MatchString(text) {
			t.Errorf("%s reports no busy time", loop)
		}
	}
	for _, series := range []string{`dynamic_accounts{state="failed"} 0`, `scan_failed{source="stored"} 0`,
		`scan_refused_accounts{source="configured"} 0`} {
		if _, text := b.Get(url); !strings.Contains(text, "\nfairlead_bridge_"+series+"\n") {
			t.Errorf("there is no %s", series)
		}
	}
	if _, text := b.Get(url + "/agents"); !strings.Contains(text, `fairlead_agent_connected{agent="agent-1"} 1`) {
		t.Errorf("the agent's metrics are not shown:\n%s", text)
	}
	code, text := b.Get(url)
	if code != http.StatusOK {
		t.Fatal(code, text)
	}
	problems, err := promlint.New(strings.NewReader(text)).Lint()
	if err != nil || len(problems) > 0 {
		t.Error(problems, err)
	}
	parser := expfmt.NewTextParser(model.LegacyValidation)
	families, err := parser.TextToMetricFamilies(strings.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	var list []*dto.MetricFamily
	for _, f := range families {
		list = append(list, f)
	}
	metricspage.Check(t, "../docs/reference/metrics.md", "bridge", list, typicalValues)
}
