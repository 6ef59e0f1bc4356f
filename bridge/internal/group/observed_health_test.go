package group

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// deleteJobsImmediately deletes each Job before its apply returns. The agent finds its result for the given time.
func (w *fixture) deleteJobsImmediately(history time.Duration) {
	results, until := map[string]string{}, time.Now().Add(history)
	w.intercept = func(member string, op *linkv1.Operation) (outcome *linkv1.Outcome, output string, _ error) {
		w.withLock(func() {
			switch get := op.GetGet(); {
			case strings.Contains(string(op.GetApply().GetManifests()), `"Job"`):
				outcome, results[member] = w.clusters[member].run(op)
				created := fromJSON(results[member])
				delete(created, "status")
				delete(w.clusters[member].objects, created.Ref().Key())
				output = toJSON(created)
			case get.GetName() == "hook" && get.GetWaitAfterVersion() != "" && time.Now().Before(until):
				outcome, output = doneOutcome(), results[member]
			}
		})
		return outcome, output, nil
	}
}

func TestHealth_DeletedJobKeepsItsResult(t *testing.T) {
	const unknown = "job hook was deleted before its result was known"
	for name, c := range map[string]struct {
		manifest, want string
		history        time.Duration
	}{
		"succeeded": {workload("Job", "hook", "1"), "", time.Minute},
		"failed":    {workload("Job", "hook", failingImage), "job hook: Job failed", time.Minute},
		"unknown":   {workload("Job", "hook", "1"), unknown, 0},
		"result of an earlier run": {strings.Replace(workload("Job", "hook", "1"), `"name"`,
			`"deletionTimestamp":"2000-01-01T00:00:00Z","name"`, 1), unknown, time.Minute},
	} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.specs[0].AutoRollback = true
			w.deleteJobsImmediately(c.history)
			s := deployStage(applyCommand(c.manifest), applyWeb("1")).inPipeline("pipeline:stage:3")
			expectText(t, w.rollOut(t, s), c.want)
			time.Sleep(2 * time.Minute)
			for _, execution := range []string{waitTask, "other:stage:10"} {
				var output strings.Builder
				ctx := call.WithCaller(t.Context(), call.Caller{Execution: execution})
				outcome, health, err := w.groups().Reader.CheckHealth(ctx, "shops",
					inNamespace("-o json get job hook").op(), 0, &output)
				must.NoError(t, err)
				isStable := len(outcome.GetFailures()) == 0 && health == nil && output.Len() > 0
				if isStable != (c.want == "" && execution == waitTask) {
					t.Errorf("%s got %v, %v and %q", execution, outcome, health, output.String())
				}
			}
		})
	}
}

func TestHealth_DefaultTimeoutCountsTimeWithoutProgress(t *testing.T) {
	const stalled = "not healthy after 3m0s without progress (readinessTimeout)"
	for name, c := range map[string]struct {
		// steps has the updated and the available pods of four, for 70 seconds each. Then all pods are healthy.
		steps, want string
		isExplicit  bool
	}{
		"rolling update":   {"13 23 33 43", "", false},
		"first deploy":     {"40 41 42 43", "", false},
		"stalled":          {"13 23 23 23", stalled, false},
		"flapping":         {"43 42 43 42 43", stalled, false},
		"new pods crash":   {"13 22 31 40", stalled, false},
		"explicit timeout": {"13 23 33 43", "not healthy after 3m0s (readinessTimeout)", true},
	} {
		runWithDefaults(t, name, func(t *testing.T, w *fixture) {
			w.specs[0].ReadinessTimeout, w.specs[0].LastWaveReadinessTimeout = 3*time.Minute, 30*time.Minute
			if c.isExplicit {
				w.specs[0].MarkSet("settle")
			}
			start, steps := time.Now(), strings.Fields(c.steps)
			w.intercept = func(member string, op *linkv1.Operation) (outcome *linkv1.Outcome, output string, _ error) {
				i := int(time.Since(start) / (70 * time.Second))
				if !op.GetGet().GetDiagnose() || i >= len(steps) {
					return nil, "", nil
				}
				w.withLock(func() { outcome, output = w.clusters[member].run(op) })
				live := fromJSON(output)
				live["status"] = fromJSON(fmt.Sprintf(
					`{"observedGeneration":%d,"replicas":4,"updatedReplicas":%c,"availableReplicas":%c}`,
					live.Generation(), steps[i][0], steps[i][1]))
				return outcome, toJSON(live), nil
			}
			manifest := fromJSON(workload("Deployment", "web", "1")).WithReplicas(4)
			expectText(t, w.rollOut(t, deployStage(applyCommand(toJSON(manifest)))), c.want)
		})
	}
}

func TestHealth_UsesTimeoutOfStage(t *testing.T) {
	for name, c := range map[string]struct {
		minutes, want string
		healthyAfter  time.Duration
		isJob         bool
	}{
		"longer than the group's":  {minutes: "45", healthyAfter: 40 * time.Minute},
		"shorter than the group's": {minutes: "2", healthyAfter: 150 * time.Second, want: "not healthy after 2m0s"},
		"a Job": {
			minutes: "2", healthyAfter: 150 * time.Second, isJob: true, want: "2m0s (stableManifestTimeoutMinutes)",
		},
		"zero":       {minutes: "0", want: `stableManifestTimeoutMinutes: "0" is invalid`},
		"a duration": {minutes: "5m", want: `stableManifestTimeoutMinutes: "5m" is invalid`},
	} {
		runWithDefaults(t, name, func(t *testing.T, w *fixture) {
			w.specs[0].ReadinessTimeout = 3 * time.Minute
			w.specs[0].LastWaveReadinessTimeout = 30 * time.Minute
			start := time.Now()
			w.intercept = func(member string, op *linkv1.Operation) (outcome *linkv1.Outcome, output string, _ error) {
				if !op.GetGet().GetDiagnose() || time.Since(start) >= c.healthyAfter {
					return nil, "", nil
				}
				w.withLock(func() { outcome, output = w.clusters[member].run(op) })
				live := fromJSON(output)
				live["status"] = fromJSON(fmt.Sprintf(`{"observedGeneration":%d}`, live.Generation()))
				return outcome, toJSON(live), nil
			}

			s := deployStage(applyWeb("1"))
			if c.isJob {
				s = deployStage(applyCommand(workload("Job", "web", "1")))
			}
			s.stableTimeoutMinutes = c.minutes
			expectText(t, w.rollOut(t, s), c.want)
		})
	}
}

func TestTimeout_IsHonoredDuringDatabaseOutage(t *testing.T) {
	for name, f := range map[string]fault{"full": rejectQuery, "hanging": hangQuery} {
		runWithDefaults(t, name, func(t *testing.T, w *fixture) {
			w.specs[0].AutoRollback = true
			time.AfterFunc(3*time.Second, func() { w.failQueries(time.Hour, f) })
			start := time.Now()
			ctx, cancel := context.WithTimeout(t.Context(), 100*time.Second)
			defer cancel()
			_, problem := runOn(ctx, w.groups(), applyWeb("1").op(), true)
			cause := map[fault]string{rejectQuery: errDatabase.Error(), hangQuery: "no response"}[f]
			expectText(t, problem, "timed out while the database was unavailable", cause, "a bridge will resume it")
			if elapsed := time.Since(start); elapsed > 101*time.Second {
				t.Errorf("the command ended after %s of fake time", elapsed)
			}
		})
	}
}
