package fleet

import (
	"errors"
	"net/http"
	"slices"
	"testing"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/population"
	"github.com/fairlead/fairlead/integration/internal/measurement"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestRequest_RejectsIncompleteResponses(t *testing.T) {
	c := &clusters{population.New(nil, "", 1)}
	c.Sizes[tiny] = population.ApplicationSize{Workloads: 1, Pods: 2}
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

func TestCheckObjectives_ReportsEveryMissAndFailsForRequirements(t *testing.T) {
	goals := []string{"slow tiny", "small gain", "slow refresh", "superlinear", "high lag", "slow stage", "slow batch"}
	for name, change := range map[string]func(*results){
		"slow tiny":    func(r *results) { r.full.tiny = 14 },
		"small gain":   func(r *results) { r.baseline.platform = 2000 },
		"slow refresh": func(r *results) { r.refresh = 1100 },
		"superlinear":  func(r *results) { r.previousPerAccount = 0.4 },
		"large heap":   func(r *results) { r.heap = 1025 },
		"high lag":     func(r *results) { r.lag = 1.1 },
		"slow stage":   func(r *results) { r.loadedStage = 1.6 },
		"failed stage": func(r *results) { r.killStages.errs = []error{errors.New("failed")} },
		"slow batch":   func(r *results) { r.batchRefresh = 1400 },
		"large bridge": func(r *results) { r.bridgeMemory = 641 },
		"failed page":  func(r *results) { r.failedPages = 1 },
		"no pages":     func(r *results) { r.hasPages = false },
		"no stages":    func(r *results) { r.loadStages = stageResults{} },
		"no batch":     func(r *results) { r.batchRefresh = 0 },
		"no reads":     func(r *results) { r.full = readTimes{} },
		"no lag":       func(r *results) { r.lag = 0 },
		"no kill":      func(r *results) { r.killStages = stageResults{} },
	} {
		b := &bench{options: options{accounts: 2000}, results: results{
			reference: readTimes{10, 10}, full: readTimes{12, 900}, baseline: readTimes{20, 3000},
			refresh: 950, previousPerAccount: 0.5, batchRefresh: 1000, batchBaseline: 4000,
			bridgeMemory: 500, hasPages: true, loadStages: stageResults{seconds: []float64{1}},
			heap: 500, lag: 0.5, emptyStage: 1, loadedStage: 1.4, killStages: stageResults{seconds: []float64{1}},
		}}
		must.NoError(t, b.checkObjectives(t.Context()))
		change(&b.results)
		err := b.checkObjectives(t.Context())
		if !slices.Contains(goals, name) {
			if err == nil {
				t.Errorf("%s: the run passes", name)
			}
			continue
		}
		isMissed := func(m measurement.Measurement) bool { return !*m.Met }
		if err != nil || !slices.ContainsFunc(b.Lines, isMissed) {
			t.Errorf("%s: got the error %v, want only the report of a missed goal", name, err)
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

func TestParseSteps_IncludesReferenceAndFullFleet(t *testing.T) {
	for list, want := range map[string][]int{
		"":             {20, 2000},
		"20,2000":      {20, 2000},
		"500,100,3000": {20, 100, 500, 2000},
	} {
		got, err := parseSteps(list, 2000)
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("%q: got %v, want %v (error: %v)", list, got, want, err)
		}
	}
	for _, list := range []string{"19", "many"} {
		if _, err := parseSteps(list, 2000); err == nil {
			t.Errorf("%q is accepted", list)
		}
	}
}
