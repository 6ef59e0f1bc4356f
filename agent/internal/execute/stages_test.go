package execute

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestDiagnose_CountsCausesFromTheStagesDeploy(t *testing.T) {
	t.Parallel()
	f, manifest := newDiagnoseFixture(t, startClusterWithControllers(t)), workloadManifest("Deployment", 1, "crash", "")
	f.create("default", manifest)
	f.await("default", "Deployment", 1)
	// Advance the API server's clock, so that the crash loop is a day old.
	f.intercept = func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
		response, err := next.RoundTrip(r)
		if err == nil {
			response.Header.Set("Date", time.Now().Add(24*time.Hour).UTC().Format(http.TimeFormat))
		}
		return response, err
	}
	run := func(execution string, op *linkv1.Operation) *linkv1.Outcome {
		op.Caller = &linkv1.Caller{Execution: execution}
		return f.Run(t.Context(), op, io.Discard)
	}
	readAge := func(execution string) time.Duration {
		op := get("Deployment", "web").op("default")
		op.GetGet().Diagnose = true
		outcome := run(execution, op)
		if len(outcome.GetCauses()) != 1 {
			t.Fatalf("got %v, want one cause", outcome)
		}
		return time.Duration(outcome.GetCauses()[0].GetAgeMs()) * time.Millisecond
	}

	start := time.Now()
	if age := readAge("run:stage:wait"); age > time.Since(start) {
		t.Errorf("the stage's first read got an age of %s", age)
	}
	if age := readAge(""); age < 23*time.Hour {
		t.Errorf("a read outside a pipeline got an age of %s", age)
	}
	// A restarted stage keeps its IDs.
	restart := time.Now()
	run("run:stage:deploy", create(`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"fix"}}`, "").op("default"))
	if age := readAge("run:stage:wait"); age > time.Since(restart) {
		t.Errorf("the restarted stage got an age of %s", age)
	}
}

func TestStageTracker_CountsFromTheLastChangeOrTheFirstRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var tracker stageTracker
		for i, step := range []struct {
			after     time.Duration
			execution string
			change    *linkv1.Operation
			want      time.Duration
		}{
			{0, "run:a:deploy", &linkv1.Operation{}, 0},
			{5 * time.Second, "run:a:wait", nil, 5 * time.Second},
			{0, "run:b:wait", nil, 0},
			{5 * time.Second, "run:b:wait", nil, 5 * time.Second},
			{0, "rerun:a:deploy", &linkv1.Operation{}, 0},
			{0, "run:a:wait", nil, 10 * time.Second},
			{stageTTL, "run:a:wait", nil, stageTTL + 10*time.Second},
			{0, "run:a:deploy", &linkv1.Operation{}, 0},
			{stageTTL + time.Second, "run:a:wait", nil, 0},
		} {
			time.Sleep(step.after)
			since := tracker.observe(&linkv1.Caller{Execution: step.execution}, step.change).waitingSince
			if got := time.Since(since); got != step.want {
				t.Errorf("step %d: %s has waited for %s, want %s", i, step.execution, got, step.want)
			}
		}
	})
}

func TestStageTracker_KeepsActiveStagesWhenFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var tracker stageTracker
		active, start := &linkv1.Caller{Execution: "run:active:wait"}, time.Now()
		for i := range maxTrackedStages + 10 {
			if since := tracker.observe(active, nil).waitingSince; !since.Equal(start) {
				t.Fatalf("the active stage was dropped after %d other stages", i)
			}
			time.Sleep(time.Millisecond)
			tracker.observe(&linkv1.Caller{Execution: fmt.Sprint("run:", i)}, &linkv1.Operation{})
		}
		if len(tracker.stages) != maxTrackedStages {
			t.Errorf("got %d stages, want %d", len(tracker.stages), maxTrackedStages)
		}
	})
}

func TestDiagnose_CountsTheProgressDeadlineFromTheStagesChange(t *testing.T) {
	t.Parallel()
	f := newDiagnoseFixture(t, startClusterWithControllers(t))
	f.create("default", strings.Replace(workloadManifest("Deployment", 1, "missing", ""),
		`"selector"`, `"progressDeadlineSeconds":1,"selector"`, 1))
	run := func(execution string, op *linkv1.Operation) *linkv1.Outcome {
		op.Caller = &linkv1.Caller{Execution: execution}
		return f.Run(t.Context(), op, io.Discard)
	}
	readCause := func(execution string) *linkv1.Cause {
		op := get("Deployment", "web").op("default")
		op.GetGet().Diagnose = true
		for _, cause := range run(execution, op).GetCauses() {
			if cause.GetType() == linkv1.Cause_TYPE_NO_PROGRESS {
				return cause
			}
		}
		return nil
	}
	// Counting the pod is the Deployment's last progress. If that comes after the deadline, the deadline starts again.
	must.Eventually(t, 30*time.Second, "the pod", func() bool {
		var deployment appsv1.Deployment
		must.NoError(t, json.Unmarshal([]byte(f.mustRun(get("Deployment", "web").op("default"))), &deployment))
		return deployment.Status.UpdatedReplicas == 1
	})
	must.Eventually(t, 30*time.Second, "the deadline", func() bool { return readCause("").GetAgeMs() == 1000 })

	if cause := readCause("run:find:read"); cause != nil {
		t.Errorf("a stage that has changed nothing got %v", cause)
	}

	start := time.Now()
	run("run:fix:deploy", create(`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"fix"}}`, "").op("default"))
	cause := readCause("run:fix:wait")
	if cause == nil || cause.GetAgeMs() > uint64(time.Since(start).Milliseconds()) {
		t.Errorf("got %v, want a cause that is no older than the change", cause)
	}
}

// Orca starts the next stage of an agent account within milliseconds, and a restart's timestamp has whole seconds.
func TestRestart_SucceedsRightAfterAnotherRestart(t *testing.T) {
	t.Parallel()
	f := newDiagnoseFixture(t, startClusterWithControllers(t))
	f.create("default", workloadManifest("Deployment", 1, "1", ""))
	for range 3 {
		outcome := f.Run(t.Context(), rolloutStep("restart", "deployment", "web").op("default"), io.Discard)
		if len(outcome.GetFailures()) > 0 {
			t.Fatal(outcome.GetFailures())
		}
	}

	var output bytes.Buffer
	f.Run(t.Context(), get("Deployment", "web").op("default"), &output)
	var deployment appsv1.Deployment
	must.NoError(t, json.Unmarshal(output.Bytes(), &deployment))
	if deployment.Generation != 4 {
		t.Errorf("got generation %d, want one for the creation and for each restart", deployment.Generation)
	}
}
