package healthcheck

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const testHoldTimeout = 5 * time.Second

func counterValue(t *testing.T, counter prometheus.Counter) float64 {
	t.Helper()
	var metric dto.Metric
	if err := counter.Write(&metric); err != nil {
		t.Fatal(err)
	}
	return metric.GetCounter().GetValue()
}

func expectHolds(t *testing.T, a *fakeAgent, result string, want int) {
	t.Helper()
	if got := counterValue(t, a.checker.metrics.heldReadsByResult.WithLabelValues(result)); got != float64(want) {
		t.Errorf("%v holds have the result %s, want %d", got, result, want)
	}
}

func TestCheck_ReturnsWhenStateChanges(t *testing.T) {
	for result, c := range map[string]struct{ before, after, reason string }{
		resultStable:  {unreadyReplicaSet, readyReplicaSet, ""},
		resultFailed:  {runningJob, failedJob, "Job failed"},
		resultDeleted: {unreadyReplicaSet, deleted, ""},
	} {
		withAgent(t, result, c.before, func(t *testing.T, a *fakeAgent) {
			a.updateAfter(100*time.Millisecond, func() {})
			a.updateAfter(300*time.Millisecond, func() { a.object = c.after })
			r := a.check(t.Context(), testHoldTimeout)
			if r.err != nil || r.elapsed != 300*time.Millisecond || r.health.GetReason() != c.reason ||
				r.health.GetState() != clouddriverv1.Health_STATE_UNSPECIFIED {
				t.Errorf("got %+v", r)
			}
			if c.after == deleted && (r.output != "" || len(r.outcome.GetFailures()) != 1) ||
				c.after != deleted && (!json.Valid([]byte(r.output)) || !strings.Contains(r.output, c.after)) {
				t.Errorf("want only the last response, got %+v", r)
			}
			if a.reads != 3 || a.recordedReads != 1 {
				t.Errorf("got %d reads, and %d in the history; want 3 and 1", a.reads, a.recordedReads)
			}
			expectHolds(t, a, result, 1)
		})
	}
}

const readyWithoutProbe = readyReplicaSet + `,"spec":{"template":{"spec":{"containers":[{"name":"app"}]}}}`

func TestCheck_WaitsUntilContainersHaveStayedUp(t *testing.T) {
	withAgent(t, "within the hold", readyWithoutProbe, func(t *testing.T, a *fakeAgent) {
		a.stableAt = time.Now().Add(3 * time.Second)
		if r := a.check(t.Context(), testHoldTimeout); r.health != nil || r.elapsed != 3*time.Second || a.reads != 2 {
			t.Errorf("got %d reads and %+v", a.reads, r)
		}
	})
	withAgent(t, "after the hold", readyWithoutProbe, func(t *testing.T, a *fakeAgent) {
		a.stableAt = time.Now().Add(7 * time.Second)
		r := a.check(t.Context(), testHoldTimeout)
		if r.health.GetState() != clouddriverv1.Health_STATE_PROGRESSING || r.elapsed != 0 {
			t.Errorf("got %+v", r)
		}
	})
}

func TestCheck_DoesNotEndEarlyForUnconfirmedReadiness(t *testing.T) {
	readyWithProbe := strings.Replace(readyWithoutProbe, `"name":"app"`, `"readinessProbe":{}`, 1)
	for name, c := range map[string]struct {
		first, second string
		isHealthy     bool
		elapsed       time.Duration
	}{
		"crashes":     {readyWithoutProbe, unreadyReplicaSet, false, testHoldTimeout},
		"stays up":    {readyWithoutProbe, readyWithoutProbe, true, testHoldTimeout},
		"has a probe": {readyWithProbe, readyWithProbe, true, time.Second},
	} {
		withAgent(t, name, unreadyReplicaSet, func(t *testing.T, a *fakeAgent) {
			a.updateAfter(time.Second, func() { a.object = c.first })
			a.updateAfter(2*time.Second, func() { a.object = c.second })
			if r := a.check(t.Context(), testHoldTimeout); (r.health == nil) != c.isHealthy || r.elapsed != c.elapsed {
				t.Errorf("got %+v", r)
			}
		})
	}
}

func TestCheck_DropsUnconfirmedReadinessAfterError(t *testing.T) {
	withAgent(t, "ReplicaSet", unreadyReplicaSet, func(t *testing.T, a *fakeAgent) {
		a.updateAfter(time.Second, func() { a.object = readyWithoutProbe })
		a.updateAfter(2*time.Second, func() { a.err = errors.New("the agent is not connected") })
		r := a.check(t.Context(), testHoldTimeout)
		if r.health == nil || !strings.Contains(r.output, unreadyReplicaSet) {
			t.Errorf("want the first reading, got %+v", r)
		}
	})
}

func TestHoldRead_ReturnsIfAnyAccountHasFailed(t *testing.T) {
	withAgent(t, "Job", runningJob, func(t *testing.T, a *fakeAgent) {
		a.checker.HoldRead(t.Context(), getOp(), testHoldTimeout, []Reading{a.assess(runningJob), a.assess(failedJob)})
		if a.reads > 0 {
			t.Errorf("got %d reads, want none", a.reads)
		}
	})
}

func TestCheck_ReportsCauseThatAppearsWithoutNewVersion(t *testing.T) {
	for lines, want := range map[uint32][]string{0: nil, 3: {"panic: no database"}} {
		withAgent(t, fmt.Sprint(lines, " log lines"), unreadyReplicaSet, func(t *testing.T, a *fakeAgent) {
			a.policy.MaxLogLines, a.crashingSince = lines, time.Now().Add(4*time.Second)
			r := a.check(t.Context(), testHoldTimeout)
			if r.elapsed != testHoldTimeout || r.health.GetState() != clouddriverv1.Health_STATE_UNSPECIFIED ||
				r.health.GetReason() != `pod "web-1", container "app": crash loop` ||
				!slices.Equal(r.health.GetLogLines(), want) {
				t.Errorf("got %+v", r)
			}
			expectHolds(t, a, resultExpired, 1)
		})
	}
}

func TestCheck_FailsWhenFailAfterExpires(t *testing.T) {
	withAgent(t, "ReplicaSet", unreadyReplicaSet, func(t *testing.T, a *fakeAgent) {
		a.policy.FailAfter, a.crashingSince = 30*time.Second, time.Now().Add(-28*time.Second)
		r := a.check(call.WithCaller(t.Context(), call.Caller{Execution: "e:s:t"}), testHoldTimeout)
		if r.elapsed != 2*time.Second || r.health.GetState() != clouddriverv1.Health_STATE_FAILED {
			t.Errorf("got %+v", r)
		}
		a.check(t.Context(), 0) // A read by Deck is not counted.
		if got := counterValue(t, a.checker.metrics.earlyFailures.WithLabelValues(sourceStage)); got != 1 {
			t.Errorf("got %v early failures, want 1", got)
		}
	})
}

func TestCheck_ReportsTimeUntilFailure(t *testing.T) {
	for failAfter, want := range map[time.Duration]uint64{0: 0, 30 * time.Second: 20001} {
		withAgent(t, failAfter.String(), unreadyReplicaSet, func(t *testing.T, a *fakeAgent) {
			a.policy.FailAfter, a.crashingSince = failAfter, time.Now().Add(-10*time.Second)
			if r := a.check(t.Context(), 0); r.health.GetFailsInMs() != want {
				t.Errorf("got %v, want a failure in %d ms", r.health, want)
			}
		})
	}
}

func TestMillisUntilFailure_ReturnsEarliestLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		now := time.Now()
		readings := []Reading{{}, {failsAt: now.Add(time.Minute)}, {failsAt: now.Add(time.Second)}}
		if got := MillisUntilFailure(readings...); got != 1001 {
			t.Errorf("got %d ms, want 1001", got)
		}
		if got := MillisUntilFailure(Reading{failsAt: now.Add(-time.Second)}); got != 1 {
			t.Errorf("got %d ms for an expired limit, want 1", got)
		}
	})
}

func TestCheck_HoldsOnlyIfOrcaWouldPollAgain(t *testing.T) {
	const (
		deleting   = `"deletionTimestamp":"2026-01-01T00:00:00Z",`
		runningPod = `"apiVersion":"v1","kind":"Pod","status":{"phase":"Running"}`
		widget     = `"apiVersion":"example.com/v1","kind":"Widget"`
	)
	for name, c := range map[string]struct {
		object, metadata string
		held             bool
	}{
		"healthy":              {object: readyReplicaSet},
		"failed":               {object: failedJob},
		"not found":            {object: deleted},
		"not JSON":             {object: "?"},
		"ready and deleting":   {object: readyReplicaSet, metadata: deleting},
		"unready and deleting": {object: unreadyReplicaSet, metadata: deleting, held: true},
		"OnDelete": {object: `"apiVersion":"apps/v1","kind":"StatefulSet",` +
			`"spec":{"updateStrategy":{"type":"OnDelete"}}`},
		"Job with enough successes": {object: `"apiVersion":"batch/v1","kind":"Job","status":{"succeeded":1}`},
		"Job with too few successes": {held: true,
			object: `"apiVersion":"batch/v1","kind":"Job","spec":{"completions":2},"status":{"succeeded":1}`},
		"unready Pod":             {object: runningPod, held: true},
		"custom resource":         {object: widget},
		"awaited custom resource": {object: widget, metadata: `"annotations":{"fairlead.io/wait":"true"},`, held: true},
	} {
		withAgent(t, name, c.object, func(t *testing.T, a *fakeAgent) {
			a.metadata = c.metadata
			if r := a.check(t.Context(), testHoldTimeout); (r.elapsed > 0) != c.held || (a.reads > 1) != c.held {
				t.Errorf("got %d reads and %+v", a.reads, r)
			}
		})
	}
}

func TestCheck_EndsOnError(t *testing.T) {
	disconnected := errors.New("the agent is not connected")
	withAgent(t, "first read", unreadyReplicaSet, func(t *testing.T, a *fakeAgent) {
		a.err = disconnected
		if r := a.check(t.Context(), testHoldTimeout); !errors.Is(r.err, disconnected) || r.elapsed != 0 {
			t.Errorf("got %+v", r)
		}
	})
	for name, fail := range map[string]func(*fakeAgent){
		"later disconnect":   func(a *fakeAgent) { a.err = disconnected },
		"later server error": func(a *fakeAgent) { a.failure = &linkv1.Failure{Reason: "InternalError"} },
	} {
		withAgent(t, name, unreadyReplicaSet, func(t *testing.T, a *fakeAgent) {
			a.updateAfter(time.Second, func() { fail(a) })
			r := a.check(t.Context(), testHoldTimeout)
			if r.err != nil || len(r.outcome.GetFailures()) > 0 || r.elapsed != time.Second ||
				!strings.Contains(r.output, unreadyReplicaSet) || r.health.GetReason() != "0 of 1 pods are ready" {
				t.Errorf("want the previous reading, got %+v", r)
			}
			expectHolds(t, a, resultError, 1)
		})
	}
}

func TestCheck_LimitsReads(t *testing.T) {
	withAgent(t, "old agent", unreadyReplicaSet, func(t *testing.T, a *fakeAgent) {
		a.isOld = true
		a.updateAfter(2200*time.Millisecond, func() { a.object = readyReplicaSet })
		if r := a.check(t.Context(), testHoldTimeout); r.health != nil || r.elapsed != 2500*time.Millisecond ||
			a.reads != 7 {
			t.Errorf("got %d reads and %+v", a.reads, r)
		}
	})
	withAgent(t, "constant changes", unreadyReplicaSet, func(t *testing.T, a *fakeAgent) {
		for delay := time.Duration(0); delay < testHoldTimeout; delay += 10 * time.Millisecond {
			a.updateAfter(delay, func() {})
		}
		if r := a.check(t.Context(), testHoldTimeout); r.elapsed != testHoldTimeout || a.reads > 20 {
			t.Errorf("got %d reads and %+v", a.reads, r)
		}
	})
}

func TestCheck_LimitsHoldTime(t *testing.T) {
	withAgent(t, "ReplicaSet", unreadyReplicaSet, func(t *testing.T, a *fakeAgent) {
		if r := a.check(t.Context(), time.Hour); r.elapsed != maxHoldTimeout {
			t.Errorf("got %+v", r)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		if r := a.check(ctx, time.Hour); r.elapsed != time.Second || r.health == nil {
			t.Errorf("with a deadline, got %+v", r)
		}
		ctx, disconnect := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, disconnect)
		if r := a.check(ctx, time.Hour); r.elapsed != time.Second {
			t.Errorf("after a cancellation, got %+v", r)
		}
	})
}

func TestCheck_LimitsHoldsAndWatches(t *testing.T) {
	for maxOperations, wantWatches := range map[uint32]int{0: 8, 8: 1, 1: 0, 10_000: maxWatches} {
		withAgent(t, fmt.Sprint(maxOperations, " operations"), unreadyReplicaSet, func(t *testing.T, a *fakeAgent) {
			a.maxOperations = maxOperations
			var callers sync.WaitGroup
			for range maxHeldReads {
				callers.Go(func() { a.check(t.Context(), testHoldTimeout) })
			}
			synctest.Wait()
			if r := a.check(t.Context(), testHoldTimeout); r.elapsed != 0 || r.health == nil {
				t.Errorf("above the limit, got %+v", r)
			}
			a.update(func() { a.object = readyReplicaSet })
			callers.Wait()
			if a.maxWatches != wantWatches || len(a.checker.watchLimiter.byAccount) > 0 {
				t.Errorf("got %d watches, want %d; unreleased: %v", a.maxWatches, wantWatches,
					a.checker.watchLimiter.byAccount)
			}
			expectHolds(t, a, resultStable, maxHeldReads)
			expectHolds(t, a, resultRejected, 1)
		})
	}
}

func TestCheck_IgnoresAFailureFromBeforeTheChange(t *testing.T) {
	const (
		deployment = `"apiVersion":"apps/v1","kind":"Deployment","spec":{"progressDeadlineSeconds":8},` +
			`"status":{"observedGeneration":1,`
		exceeded = deployment + `"conditions":[{"type":"Progressing","reason":"ProgressDeadlineExceeded"}]}`
		complete = deployment + `"replicas":1,"updatedReplicas":1,"readyReplicas":1,"availableReplicas":1}`
	)
	withAgent(t, "the change succeeds", exceeded, func(t *testing.T, a *fakeAgent) {
		a.changedAt = time.Now()
		a.updateAfter(2*time.Second, func() { a.object = complete })
		if r := a.check(t.Context(), testHoldTimeout); r.health != nil || r.elapsed != 2*time.Second {
			t.Errorf("got %+v, want a healthy Deployment after 2s", r)
		}
	})
	withAgent(t, "the change makes no progress", exceeded, func(t *testing.T, a *fakeAgent) {
		a.changedAt = time.Now()
		// Clouddriver fails a Deployment that has the condition, regardless of the health result.
		r := a.check(t.Context(), testHoldTimeout)
		if r.health.GetState() != clouddriverv1.Health_STATE_PROGRESSING || strings.Contains(r.output, "Exceeded") {
			t.Errorf("before the deadline, got %+v", r)
		}
		r = a.check(t.Context(), testHoldTimeout)
		if r.elapsed != 3*time.Second || !strings.Contains(r.output, "ProgressDeadlineExceeded") {
			t.Errorf("at the deadline, got %+v", r)
		}
	})
}
