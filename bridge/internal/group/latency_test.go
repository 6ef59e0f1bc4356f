package group

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// The tests in this file count waits on the fake clock.

// releaseStage returns a stage with a versioned ConfigMap, an unversioned one and a Deployment for each application.
func releaseStage(applications int, version string) *stage {
	var configuration, workloads []command
	for i := range applications {
		name := fmt.Sprint("app-", i)
		configuration = append(configuration, applyCommand(versioned(configMap(name, version), "v00"+version)))
		workloads = append(workloads, applyCommand(configMap(name, version)),
			applyCommand(workload("Deployment", name, version)))
	}
	return deployStage(append(configuration, workloads...)...)
}

func TestRollout_RoundTripsOfReadsDoNotGrowWithObjects(t *testing.T) {
	const roundTrip = 80 * time.Millisecond
	var roundTrips []int
	for _, applications := range []int{1, 5} {
		runWithAutoRollback(t, fmt.Sprint(applications), func(t *testing.T, w *fixture) {
			for name, c := range w.clusters {
				c.process = name // Each member has its own agent.
			}
			w.intercept = func(_ string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
				if op.GetApply() == nil {
					time.Sleep(roundTrip)
				}
				return nil, "", nil
			}
			start := time.Now()
			w.mustRollOut(t, releaseStage(applications, "1"))
			w.mustRollOut(t, releaseStage(applications, "2"))
			roundTrips = append(roundTrips, int(time.Since(start)/roundTrip))
		})
	}
	if roundTrips[0] != roundTrips[1] {
		t.Errorf("got %v round trips for one and five applications, want the same number", roundTrips)
	}
}

func TestRollout_QueriesStageInsteadOfWaitingForPoll(t *testing.T) {
	const applyTime = 4 * time.Second // A slow wave needs proof that the stage is still running.
	for name, test := range map[string]struct {
		canceledAtQuery int
		images, reason  string
	}{
		"running":                   {0, "2 2 2", "complete"},
		"canceled in the canary":    {1, "1 1 1", "stopped PipelineCanceled"},
		"canceled in the last wave": {3, "1 1 1", "stopped PipelineCanceled"},
	} {
		runWithAutoRollback(t, name, func(t *testing.T, w *fixture) {
			w.intercept = func(_ string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
				if op.GetApply() != nil {
					time.Sleep(applyTime)
				}
				return nil, "", nil
			}
			s, queries, otherBridge := deployStage(applyWeb("2")).inPipeline("e:stage:3"), 0, w.groups()
			s.onFrame = func(frame *clouddriverv1.RolloutResponse) {
				if query := frame.GetStageQuery(); query != nil {
					queries++
					expectText(t, query.GetStageId()+" "+query.GetSubmitTaskId(), "stage 3")
					report := &stageReport{RolloutId: query.GetRolloutId(), ExecutionStatus: "RUNNING",
						StageStatus: "RUNNING", SubmitTaskStatus: "SUCCEEDED",
						Canceled: queries == test.canceledAtQuery}
					time.AfterFunc(20*time.Millisecond, func() { _ = otherBridge.ReportStage(t.Context(), report) })
				}
			}
			w.pollTask(t, s, time.Second)
			start := time.Now()
			w.rollOut(t, s)
			if idle := time.Since(start) - 3*applyTime; test.canceledAtQuery == 0 && idle > 100*time.Millisecond {
				t.Errorf("the rollout was idle for %s after %d queries", idle, queries)
			}
			w.expect(t, webKey, test.images, imageField)
			w.expectReason(t, test.reason)
		})
	}
}

func TestRollout_IsFinishingOnlyNearEndOfSoak(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.specs[0].Waves = []groupspec.Wave{{Accounts: 1, Soak: time.Minute}}
		s, start := deployStage(applyWeb("2")).inPipeline("e:stage:3"), time.Now()
		var times []time.Duration
		s.onFrame = func(frame *clouddriverv1.RolloutResponse) {
			if frame.GetFinishing() {
				times = append(times, time.Since(start))
			}
		}
		w.mustRollOut(t, s)
		if len(times) != 1 || times[0] < 50*time.Second || times[0] > time.Minute {
			t.Errorf("got the frame after %v, want it once in the last ten seconds of the soak", times)
		}
	})
}

func TestRollout_RollsBackVersionsThatWereSentWithFailedOne(t *testing.T) {
	runWithAutoRollback(t, "the first version fails last", func(t *testing.T, w *fixture) {
		w.intercept = func(_ string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if !strings.Contains(string(op.GetApply().GetManifests()), "app-0-v001") {
				return nil, "", nil
			}
			time.Sleep(time.Second)
			w.expect(t, "configmap/n/app-2-v001", "1 - -", dataField)
			return serverError("Forbidden", "exceeded quota"), "", nil
		}
		expectText(t, w.rollOut(t, releaseStage(3, "1")), "app-0-v001", "exceeded quota")
		w.expect(t, "configmap/n/app-2-v001", "- - -", dataField)
		if writes := strings.Join(w.clusters["shop-00"].writes, "\n"); strings.Contains(writes, "deployment/n/app") {
			t.Errorf("a later step ran after the failure:\n%s", writes)
		}
	})
}
