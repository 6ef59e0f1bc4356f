package monitoring_test

import (
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/prometheus/prometheus/promql/parser"
)

type dashboard struct {
	Title, UID string
	Panels     []struct {
		Title   string
		Targets []struct{ Expr string }
	}
}

func TestDashboards_UseDocumentedMetrics(t *testing.T) {
	for _, name := range []string{"fleet", "account", "operations", "bridge", "agent"} {
		content, err := os.ReadFile(filepath.Join("../../operator/monitoring/dashboards", name+".json"))
		if err != nil {
			t.Fatal(err)
		}
		var d dashboard
		if err := json.Unmarshal(content, &d); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if d.UID != "fairlead-"+name || len(d.Panels) < 4 {
			t.Errorf("%s: uid %q, %d panels", name, d.UID, len(d.Panels))
		}
		for _, p := range d.Panels {
			if len(p.Targets) == 0 || p.Title == "" {
				t.Errorf("%s: a panel without title or query", name)
			}
			for _, target := range p.Targets {
				// Grafana replaces its variables before Prometheus sees the query.
				query := strings.NewReplacer("$__rate_interval", "5m", "$instance", ".*", "$agent", ".*", "$account",
					".*").Replace(target.Expr)
				if _, err := parser.NewParser(parser.Options{}).ParseExpr(query); err != nil {
					t.Errorf("%s, %s: %v", name, p.Title, err)
				}
				if missing := undocumentedMetrics(t, query); len(missing) > 0 {
					t.Errorf("%s, %s uses undocumented metrics %v", name, p.Title, missing)
				}
			}
		}
	}
}

// panel is one query of a dashboard.
type panel struct{ name, query string }

// allPanels returns the queries of all dashboards, with Grafana's variables set to match everything.
func allPanels(t *testing.T) (list []panel) {
	t.Helper()
	files, err := filepath.Glob("../../operator/monitoring/dashboards/*.json")
	if err != nil || len(files) != 5 {
		t.Fatal(files, err)
	}
	for _, file := range files {
		content, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		var d dashboard
		if err := json.Unmarshal(content, &d); err != nil {
			t.Fatalf("%s: %v", file, err)
		}
		for _, p := range d.Panels {
			for n, target := range p.Targets {
				list = append(list, panel{fmt.Sprintf("%s, %s, query %d", d.UID, p.Title, n+1),
					strings.NewReplacer("$__rate_interval", "5m", "$instance", ".*", "$agent", ".*", "$account",
						".*").Replace(target.Expr)})
			}
		}
	}
	return list
}

// unhealthyAccountMetric has one series for each unhealthy account, so it is empty while all accounts are healthy.
const unhealthyAccountMetric = "fairlead_bridge_account_unwell_seconds"

// expectPanelsHaveData checks that every panel's queries return values, with each way of scraping agents.
func expectPanelsHaveData(t *testing.T, scrapers ...*prometheus) {
	queries := 0
	for _, p := range allPanels(t) {
		if strings.Contains(p.query, unhealthyAccountMetric) {
			continue
		}
		for i, prometheus := range scrapers {
			if reason := prometheus.noDataReason(p.query); reason != "" {
				t.Errorf("%s (%d) %s: %s", p.name, i, reason, p.query)
			}
			queries++
		}
	}
	t.Logf("%d queries asked", queries)
}

func expectUnhealthyPanelsHaveData(t *testing.T, prometheus *prometheus) {
	queries := 0
	for _, p := range allPanels(t) {
		if strings.Contains(p.query, unhealthyAccountMetric) {
			if reason := prometheus.noDataReason(p.query); reason != "" {
				t.Errorf("%s %s: %s", p.name, reason, p.query)
			}
			queries++
		}
	}
	if queries == 0 {
		t.Error("no panel shows accounts that are unwell")
	}
}

// noDataReason returns why a query has no data, or "" if it has data.
func (p *prometheus) noDataReason(query string) string {
	result, err := p.query(query)
	switch {
	case err != nil:
		return err.Error()
	case len(result) == 0:
		return "is empty"
	}
	for _, sample := range result {
		if !math.IsNaN(sample.F) && !math.IsInf(sample.F, 0) {
			return ""
		}
	}
	return "has no number"
}
