package operate_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/integration/scenario"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// patience is how long a fault may take to show, on a busy machine.
const patience = 2 * time.Minute

// TestAlertsAndDashboardsOnRealParts produces each fault in an environment of real parts, whose metrics are scraped by
// Prometheus' engine.
func TestAlertsAndDashboardsOnRealParts(t *testing.T) {
	s := newSite(t)
	bridge := target{"bridge", "bridge-0", s.Bridges[0].Metrics}
	p := newPrometheus(t, bridge, target{"agent", "agent-0", s.Agents[0].Metrics},
		target{"agent", "agent-1", s.Agents[1].Metrics})
	// The other way to scrape agents, for those that cannot be reached.
	forwarded := newPrometheus(t, bridge, target{"agents", "bridge-0", s.Bridges[0].Metrics + "/agents"})

	began := time.Now()
	s.load(p, forwarded)
	s.typical(p, time.Since(began))
	panels(t, p, forwarded)
	if firing := p.firing(); len(firing) > 0 {
		t.Errorf("alerts fire without a fault: %v", firing)
	}
	s.lostRow(p)
	var rows []row
	for _, f := range s.healed() {
		rows = append(rows, s.fires(p, f))
	}
	s.quiet(p)
	s.logs()
	for _, f := range s.lasting() {
		rows = append(rows, s.fires(p, f))
		if f.alert == "FairleadAccountsWithoutAgent" {
			unwellPanels(t, p)
		}
	}
	for _, rule := range p.rules {
		if !slices.ContainsFunc(rows, func(r row) bool { return r.alert == rule.Name() }) {
			t.Errorf("no fault was produced for %s", rule.Name())
		}
	}
}

// load deploys through Clouddriver, changes things behind its back and deletes them, again and again, while everything
// is scraped for a quarter of an hour of the engine's clock. That leaps with each step, so that something has happened
// in each interval however busy the machine is.
func (s *site) load(all ...*prometheus) {
	s.t.Helper()
	must.NoError(s.t, testenv.Wait(must.Context(s.t, patience), s.served))
	st := s.story("shortlived")
	for n := range 8 {
		ctx := must.Context(s.t, patience)
		for _, step := range []func() error{
			func() error { _, err := st.Deploy(ctx, st.Manifests(3, fmt.Sprint(n))...); return err },
			func() error { return st.ScaleDirectly(ctx, 4) },
			func() error { _, _, err := st.AwaitViews(ctx, scenario.Running(4)); return err },
			func() error { _, err := st.Delete(ctx); return err },
		} {
			must.NoError(s.t, step())
			for _, p := range all {
				p.leap()
			}
		}
		_, _, err := st.AwaitViews(ctx, scenario.Deleted)
		must.NoError(s.t, err)
	}
}

// typical prints what one account's cache cost while it was deployed to, for the column "typical" of docs/metrics.md.
// The counters are taken as they are: the engine's clock has leapt.
func (s *site) typical(p *prometheus, took time.Duration) {
	for _, query := range []string{
		`sum(fairlead_bridge_cache_rows_skipped_total) / sum(fairlead_bridge_cache_rows_put_total)`,
		`sum(fairlead_bridge_cache_links_skipped_total) / sum(fairlead_bridge_cache_links_put_total)`,
		`sum(fairlead_agent_objects_unchanged_total) / sum(fairlead_agent_watch_events_total)`,
		fmt.Sprintf(`sum by (loop) (fairlead_bridge_loop_busy_seconds_total) / %f`, took.Seconds()),
		fmt.Sprintf(`max by (loop) (fairlead_agent_loop_busy_seconds_total) / %f`, took.Seconds()),
		`sum by (state) (fairlead_bridge_dynamic_accounts)`,
	} {
		result, err := p.ask(query)
		must.NoError(s.t, err)
		for _, sample := range result {
			s.t.Logf("%s %s: %.4f", query, sample.Metric, sample.F)
		}
	}
}

// row records how long an alert took to become pending and then to fire.
type row struct {
	alert       string
	shown, held time.Duration
}

// fires produces a fault and waits until its alert fires, and no other that it did not announce.
func (s *site) fires(p *prometheus, f fault) row {
	t := s.t
	t.Helper()
	p.scrape()
	before := p.firing()
	if slices.Contains(before, f.alert) {
		t.Fatalf("%s fires before its fault: %s", f.alert, f.what)
	}
	ctx := must.Context(t, patience)
	began := time.Now()
	f.produce(ctx)
	if err := testenv.Wait(ctx, func(context.Context) error {
		p.scrape()
		if _, shows := p.alerts[f.alert]; !shows {
			return fmt.Errorf("alerts: %v", p.alerts)
		}
		return nil
	}); err != nil {
		t.Fatalf("%s, and %s does not show it: %v", f.what, f.alert, err)
	}
	r := row{alert: f.alert, shown: time.Since(began)}
	first := p.last
	for !p.alerts[f.alert] {
		if p.last.Sub(first) > 15*time.Minute {
			t.Fatalf("%s, and %s is pending for %s: %v", f.what, f.alert, p.last.Sub(first), p.alerts)
		}
		p.leap()
	}
	r.held = p.last.Sub(first)
	for _, other := range p.firing() {
		if other != f.alert && !slices.Contains(before, other) && !slices.Contains(f.also, other) {
			t.Errorf("%s, and %s fires too", f.what, other)
		}
	}
	t.Logf("%s shows after %s and fires %s later: %s", f.alert, r.shown.Round(100*time.Millisecond),
		r.held.Round(time.Second), f.what)
	if f.heal != nil {
		f.heal(ctx)
	}
	return r
}

// quiet waits until the alerts of faults that are over have ended.
func (s *site) quiet(p *prometheus) {
	s.t.Helper()
	must.NoError(s.t, testenv.Wait(must.Context(s.t, patience), func(context.Context) error {
		p.leap()
		if len(p.alerts) > 0 {
			return fmt.Errorf("alerts: %v", p.alerts)
		}
		return nil
	}))
}
