package healthcheck

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/health"
	"github.com/fairlead/fairlead/internal/limits"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func objectJSON(object string) []byte { return []byte(`{` + object + `,"metadata":{"generation":1}}`) }

// assess returns the reading for a successful response.
func (a *fakeAgent) assess(object string, causes ...*linkv1.Cause) Reading {
	outcome := &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE, Causes: causes}
	return a.checker.Assess("prod", outcome, objectJSON(object))
}

func TestAssess_IgnoresOutputOfUnsuccessfulRead(t *testing.T) {
	for name, outcome := range map[string]*linkv1.Outcome{
		"unknown": {State: linkv1.Outcome_STATE_UNKNOWN},
		"failed":  {State: linkv1.Outcome_STATE_DONE, Failures: []*linkv1.Failure{{Reason: "InternalError"}}},
	} {
		withAgent(t, name, readyReplicaSet, func(t *testing.T, a *fakeAgent) {
			if r := a.checker.Assess("prod", outcome, objectJSON(readyReplicaSet)); r.IsAssessed() {
				t.Errorf("got %+v", r)
			}
		})
	}
}

func TestSeverity_RanksByEffectOnStage(t *testing.T) {
	const jobWithEnoughSuccesses = `"apiVersion":"batch/v1","kind":"Job","status":{"succeeded":1}`
	withAgent(t, "ascending", readyReplicaSet, func(t *testing.T, a *fakeAgent) {
		a.policy.FailAfter = time.Second
		crashLoop := &linkv1.Cause{Pod: "web-1", Container: "app", Message: "crash loop", AgeMs: 2000}
		for want, r := range []Reading{a.assess(readyReplicaSet), a.assess(jobWithEnoughSuccesses),
			a.assess(runningJob), a.assess(failedJob), a.assess(unreadyReplicaSet, crashLoop)} {
			if got := r.Severity(); got != want {
				t.Errorf("%s: got %d, want %d", r.Output, got, want)
			}
		}
	})
}

func TestComplete_DoesNotAssumeHealthOfUnreadObjects(t *testing.T) {
	const templateSource = `"apiVersion":"apps/v1","kind":"Deployment","spec":{"replicas":0},` +
		`"status":{"observedGeneration":1}`
	for name, err := range map[string]error{"connected": nil, "disconnected": errors.New("no agent")} {
		withAgent(t, name, templateSource, func(t *testing.T, a *fakeAgent) {
			a.err = err
			readings := []Reading{a.assess(templateSource), a.assess(readyReplicaSet)}
			a.checker.Complete(t.Context(), readings)
			if isHealthy := readings[0].State == health.Healthy; isHealthy != (err == nil) {
				t.Errorf("got %+v", readings[0].Assessment)
			}
			if a.reads != 1 || a.recordedReads != 0 {
				t.Errorf("got %d reads, and %d in the history; want 1 and 0", a.reads, a.recordedReads)
			}
		})
	}
}

func TestCheck_OmitsManagedFields(t *testing.T) {
	withAgent(t, "ReplicaSet", readyReplicaSet, func(t *testing.T, a *fakeAgent) {
		a.metadata = `"managedFields":[{"manager":"kubectl"}],`
		if r := a.check(t.Context(), 0); r.output == "" || strings.Contains(r.output, "managedFields") {
			t.Errorf("got %+v", r)
		}
	})
}

func TestCheck_RejectsOversizedObject(t *testing.T) {
	withAgent(t, "ReplicaSet", readyReplicaSet, func(t *testing.T, a *fakeAgent) {
		a.metadata = strings.Repeat(" ", limits.ObjectBytes)
		if r := a.check(t.Context(), 0); !errors.Is(r.err, errObjectTooLarge) {
			t.Errorf("got %v, want %v", r.err, errObjectTooLarge)
		}
	})
}
