package monitoring_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	"github.com/fairlead/fairlead/testenv"
)

// waitTimeout is how long a fault may take to become visible on a busy machine.
const waitTimeout = 2 * time.Minute

// TestMonitoring_DetectsRealFaults injects each fault into an environment of real components, whose metrics are scraped
// and evaluated by Prometheus's engine.
func TestMonitoring_DetectsRealFaults(t *testing.T) {
	s := newFixture(t)
	bridge := target{"bridge", "bridge-0", s.Bridges[0].Metrics}
	p := newPrometheus(t, bridge, target{"agent", "agent-0", s.Agents[0].Metrics},
		target{"agent", "agent-1", s.Agents[1].Metrics})
	// Agents that Prometheus cannot reach are scraped through the bridge.
	forwarded := newPrometheus(t, bridge, target{"agents", "bridge-0", s.Bridges[0].Metrics + "/agents"})

	// Clouddriver can start before Orca. On the simulated clock, the wait for its next probe would be a long outage.
	_, err := scenario.AwaitFinding(must.Context(t, waitTimeout), s.Env, "groups-orca", "ok")
	must.NoError(t, err)
	s.awaitNoAlerts(newPrometheus(t, bridge))

	start := time.Now()
	s.generateLoad(p, forwarded)
	s.logTypicalValues(p, time.Since(start))
	expectPanelsHaveData(t, p, forwarded)
	if firing := p.firing(); len(firing) > 0 {
		problems, err := p.query("fairlead_bridge_problems")
		must.NoError(t, err)
		t.Errorf("alerts fire without a fault: %v; problems: %v", firing, problems)
	}
	s.expectLostRowRestored(p)
	var timings []alertTiming
	for _, f := range s.transientFaults() {
		timings = append(timings, s.expectAlert(p, f))
		s.awaitSideEffectsEnded(p, f)
	}
	s.awaitNoAlerts(p)
	s.checkAgentLogs()
	for _, f := range s.cumulativeFaults() {
		timings = append(timings, s.expectAlert(p, f))
		if f.alert == "FairleadAccountsWithoutAgent" {
			expectUnhealthyPanelsHaveData(t, p)
		}
	}
	for _, rule := range p.rules {
		if rule.Name() == pollsAlert {
			continue // This environment is in SQL mode. TestMonitoring_DetectsDeniedPolls produces the fault.
		}
		if !slices.ContainsFunc(timings, func(r alertTiming) bool { return r.alert == rule.Name() }) {
			t.Errorf("no fault was produced for %s", rule.Name())
		}
	}
}

// generateLoad repeatedly deploys through Clouddriver, changes the resources directly and deletes them, while all
// targets are scraped for 15 minutes of simulated time. The clock advances with each step, so that every interval has
// activity however busy the machine is.
func (s *fixture) generateLoad(scrapers ...*prometheus) {
	s.t.Helper()
	must.NoError(s.t, testenv.Wait(must.Context(s.t, waitTimeout), s.checkConnected))
	app := s.application("shortlived")
	for n := range 8 {
		ctx := must.Context(s.t, waitTimeout)
		for _, step := range []func() error{
			func() error { _, err := app.Deploy(ctx, app.Manifests(3, fmt.Sprint(n))...); return err },
			func() error { return app.ScaleDirectly(ctx, 4) },
			func() error { _, _, err := app.AwaitViews(ctx, scenario.Running(4)); return err },
			func() error { _, err := app.Delete(ctx); return err },
		} {
			must.NoError(s.t, step())
			for _, p := range scrapers {
				p.advance()
			}
		}
		_, _, err := app.AwaitViews(ctx, scenario.Deleted)
		must.NoError(s.t, err)
	}
}

// logTypicalValues logs the cost of one account's cache under load, for the "typical" column of
// docs/reference/metrics.md. It uses raw counters instead of rates, because the clock is simulated.
func (s *fixture) logTypicalValues(p *prometheus, took time.Duration) {
	for _, query := range []string{
		`sum(fairlead_bridge_cache_rows_skipped_total) / sum(fairlead_bridge_cache_rows_put_total)`,
		`sum(fairlead_bridge_cache_links_skipped_total) / sum(fairlead_bridge_cache_links_put_total)`,
		`sum(fairlead_agent_objects_unchanged_total) / sum(fairlead_agent_watch_events_total)`,
		fmt.Sprintf(`sum by (loop) (fairlead_bridge_loop_busy_seconds_total) / %f`, took.Seconds()),
		fmt.Sprintf(`max by (loop) (fairlead_agent_loop_busy_seconds_total) / %f`, took.Seconds()),
		`sum by (state) (fairlead_bridge_dynamic_accounts)`,
	} {
		result, err := p.query(query)
		must.NoError(s.t, err)
		for _, sample := range result {
			s.t.Logf("%s %s: %.4f", query, sample.Metric, sample.F)
		}
	}
}

// alertTiming records how long an alert took to become pending and then to fire.
type alertTiming struct {
	alert                     string
	pendingAfter, firingAfter time.Duration
}

// expectAlert injects a fault and waits until its alert fires. It fails the test if an unexpected alert also fires.
func (s *fixture) expectAlert(p *prometheus, f fault) alertTiming {
	t := s.t
	t.Helper()
	p.scrape()
	before := p.firing()
	if slices.Contains(before, f.alert) {
		t.Fatalf("%s fires before its fault: %s", f.alert, f.description)
	}
	ctx := must.Context(t, waitTimeout)
	start := time.Now()
	f.inject(ctx)
	if err := testenv.Wait(ctx, func(context.Context) error {
		p.scrape()
		if _, active := p.alerts[f.alert]; !active {
			return fmt.Errorf("alerts: %v", p.alerts)
		}
		return nil
	}); err != nil {
		t.Fatalf("%s, and %s does not show it: %v", f.description, f.alert, err)
	}
	r := alertTiming{alert: f.alert, pendingAfter: time.Since(start)}
	first := p.lastScrape
	for !p.alerts[f.alert] {
		if p.lastScrape.Sub(first) > 15*time.Minute {
			t.Fatalf("%s, and %s is pending for %s: %v", f.description, f.alert, p.lastScrape.Sub(first), p.alerts)
		}
		p.advance()
	}
	r.firingAfter = p.lastScrape.Sub(first)
	for _, other := range p.firing() {
		if other != f.alert && !slices.Contains(before, other) && !slices.Contains(f.otherAlerts, other) {
			t.Errorf("%s, and %s fires too", f.description, other)
		}
	}
	t.Logf("%s shows after %s and fires %s later: %s", f.alert, r.pendingAfter.Round(100*time.Millisecond),
		r.firingAfter.Round(time.Second), f.description)
	if f.repair != nil {
		f.repair(ctx)
	}
	return r
}

// awaitSideEffectsEnded waits for the other alerts of a fault that resolve only in real time, such as after a minute
// with a stable session. On the simulated clock, they would fire during the next fault.
func (s *fixture) awaitSideEffectsEnded(p *prometheus, f fault) {
	s.t.Helper()
	for _, alert := range []string{"FairleadAccountsUnwell", "FairleadProblem"} {
		if !slices.Contains(f.otherAlerts, alert) {
			continue
		}
		must.NoError(s.t, testenv.Wait(must.Context(s.t, waitTimeout), func(context.Context) error {
			p.scrape()
			if _, isActive := p.alerts[alert]; isActive {
				return fmt.Errorf("%s outlasts its fault: %s", alert, f.description)
			}
			return nil
		}))
	}
}

// awaitNoAlerts waits until the alerts of the repaired faults have resolved.
func (s *fixture) awaitNoAlerts(p *prometheus) {
	s.t.Helper()
	must.NoError(s.t, testenv.Wait(must.Context(s.t, waitTimeout), func(context.Context) error {
		p.advance()
		if len(p.alerts) > 0 {
			return fmt.Errorf("alerts: %v", p.alerts)
		}
		return nil
	}))
}
