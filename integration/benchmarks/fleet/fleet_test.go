package fleet

import (
	"errors"
	"net/http"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestRequest_RejectsIncompleteResponses(t *testing.T) {
	c := &clusters{sizes: map[string]applicationSize{tiny: {workloads: 1, pods: 2}}}
	groups, valid := c.view(tiny, "serverGroups"), []byte(`[{"instances":[{},{}]}]`)
	must.NoError(t, groups.validate(http.StatusOK, valid))
	if groups.validate(http.StatusForbidden, valid) == nil {
		t.Error("status 403 is valid")
	}
	for _, r := range append(c.allViews(tiny), search(tiny, "securityGroups", 1)) {
		for _, body := range []string{``, `null`, `[]`, `{}`, `[{}]`, `{"clusters":{}}`, `[{"results":[]}]`} {
			if r.validate(http.StatusOK, []byte(body)) == nil {
				t.Errorf("%s accepts %q", r.path, body)
			}
		}
	}
}

func TestCheckObjectives_FailsUnlessMeasuredAndMet(t *testing.T) {
	for name, change := range map[string]func(*results){
		"slow tiny":    func(r *results) { r.full.tiny = 14 },
		"small gain":   func(r *results) { r.baseline.platform = 2000 },
		"slow refresh": func(r *results) { r.refresh = 1100 },
		"superlinear":  func(r *results) { r.previousPerAccount = 0.4 },
		"large heap":   func(r *results) { r.heap = 1025 },
		"high lag":     func(r *results) { r.lag = 1.1 },
		"slow stage":   func(r *results) { r.loadedStage = 1.6 },
		"failed stage": func(r *results) { r.killStages.errs = []error{errors.New("failed")} },
		"no reads":     func(r *results) { r.full = readTimes{} },
		"no lag":       func(r *results) { r.lag = 0 },
		"no kill":      func(r *results) { r.killStages = stageResults{} },
	} {
		b := &bench{options: options{accounts: 2000}, results: results{
			reference: readTimes{10, 10}, full: readTimes{12, 900}, baseline: readTimes{20, 3000},
			refresh: 950, previousPerAccount: 0.5,
			heap: 500, lag: 0.5, emptyStage: 1, loadedStage: 1.4, killStages: stageResults{seconds: []float64{1}},
		}}
		must.NoError(t, b.checkObjectives(t.Context()))
		if change(&b.results); b.checkObjectives(t.Context()) == nil {
			t.Errorf("%s: the objectives are met", name)
		}
	}
}

func TestFindMaxRate_NeverOverstates(t *testing.T) {
	for _, limit := range []float64{0, 300, 1000, 5300} {
		got, err := findMaxRate(func(rate float64) (bool, error) { return rate <= limit, nil })
		if err != nil || got > limit || got*rateResolution < limit {
			t.Errorf("got %g for the limit %g (error: %v)", got, limit, err)
		}
	}
}

func TestParseOptions_SpreadsAccountsOverAgents(t *testing.T) {
	o, err := parseOptions([]string{"-agents", "200", "-accounts", "500"})
	must.NoError(t, err)
	if got := o.accountsPerAgent(); got != 3 {
		t.Errorf("got %d accounts for each agent, want 3", got)
	}
	if _, err := parseOptions([]string{"-agents", "501", "-accounts", "500"}); err == nil {
		t.Error("an agent without an account is accepted")
	}
}
