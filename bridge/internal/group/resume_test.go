package group

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/kubectl"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/internal/testing/invariant"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// expectWrites compares the writes of every member with one list.
func (w *fixture) expectWrites(t *testing.T, want ...string) {
	t.Helper()
	for name, c := range w.clusters {
		if !slices.Equal(c.writes, want) {
			t.Errorf("%s: got the writes %v, want %v", name, c.writes, want)
		}
	}
}

// forEachCrashPoint crashes a stage's bridge after its first call to a member or the database, then after its second
// call, and so on. resume runs after each crash.
func forEachCrashPoint(t *testing.T, prepare func(*fixture) *stage, resume func(*testing.T, *fixture, *stage)) {
	t.Helper()
	for point, crashed := 1, true; crashed && !t.Failed(); point++ {
		crashed = false
		runWithFixture(t, fmt.Sprint("after call ", point), func(t *testing.T, w *fixture) {
			s := prepare(w)
			b, ctx := w.newCrashableBridge(t)
			b.crashAfter = point
			_, _ = s.call(ctx, b.groups()) // The result of a crashed bridge is lost.
			if crashed = b.dead; crashed {
				resume(t, w, s)
			} else if point == 1 {
				t.Error("the bridge did not crash")
			}
		})
	}
}

func TestResume_RecreatesOnceAfterCrashAtAnyPoint(t *testing.T) {
	invariant.AtMostOnce(t)
	for _, restartAgents := range []bool{false, true} {
		t.Run(fmt.Sprint("agents restart=", restartAgents), func(t *testing.T) {
			forEachCrashPoint(t, func(w *fixture) *stage {
				w.specs[0].Waves = []groupspec.Wave{{Accounts: 1}}
				w.kubectl("*", applyCommand(workload("Job", "a", "1")))
				return newStage("RunJob", recreate("Job", "a", "2")...)
			}, func(t *testing.T, w *fixture, s *stage) {
				for _, c := range w.clusters {
					if restartAgents {
						c.restartAgent()
					}
				}
				w.mustRollOut(t, s)
				// Applying the same Job again does not run it again.
				repeatedApply := func(write string) bool { return restartAgents && write == "update job/n/a" }
				for _, c := range w.clusters {
					c.writes = slices.DeleteFunc(c.writes, repeatedApply)
				}
				w.expectWrites(t, "delete job/n/a", "create job/n/a")
				w.expect(t, "job/n/a", "2 2 2", imageField)
			})
		})
	}
}

func patchStage(w *fixture) *stage {
	w.kubectl("*", applyWeb("1"))
	return newStage("Patch", appendArg())
}

func TestResume_PatchesOnceAfterCrashAtAnyPoint(t *testing.T) {
	invariant.AtMostOnce(t)
	forEachCrashPoint(t, patchStage, func(t *testing.T, w *fixture, s *stage) {
		w.mustRollOut(t, s)
		w.expect(t, webKey, "[a x] [a x] [a x]", argsField)
	})
}

func TestResume_NeverPatchesTwiceWithoutLedger(t *testing.T) {
	invariant.AtMostOnce(t)
	forEachCrashPoint(t, patchStage, func(t *testing.T, w *fixture, s *stage) {
		for _, c := range w.clusters {
			c.restartAgent()
		}
		if problem := w.rollOut(t, s); problem == "" {
			w.expect(t, webKey, "[a x] [a x] [a x]", argsField)
		} else {
			expectText(t, problem, "outcome unknown")
		}
		for name, c := range w.clusters {
			if len(c.writes) > 1 {
				t.Errorf("%s was patched twice", name)
			}
		}
	})
}

func TestResume_FailsIfJournalLostRollout(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		s := patchStage(w)
		s.recorded = true
		expectText(t, w.rollOut(t, s), "not in the journal")
		w.expectWrites(t)
	})
}

func TestRollout_SurvivesFailureOfAnyQuery(t *testing.T) {
	invariant.AtMostOnce(t)
	for name, f := range map[string]fault{"rejected": rejectQuery, "ambiguous": ambiguousCommit} {
		for point, injected := 1, true; injected && !t.Failed(); point++ {
			injected = false
			runWithFixture(t, fmt.Sprint(name, " query ", point), func(t *testing.T, w *fixture) {
				s, queries := patchStage(w), 0
				w.fault = func(string) fault {
					if queries++; queries != point {
						return noFault
					}
					injected = true
					return f
				}
				problem := w.rollOut(t, s)
				if !s.recorded && strings.HasPrefix(problem, "the call failed") { // The plugin calls again.
					problem = w.rollOut(t, s)
				}
				expectText(t, problem, "")
				expectText(t, w.journal[s.id].State, "complete")
				w.expect(t, webKey, "[a x] [a x] [a x]", argsField)
			})
		}
	}
}

func TestRollout_StartsNoWaveDuringDatabaseOutage(t *testing.T) {
	for _, c := range []struct {
		outage       time.Duration
		want, images string
	}{{2 * time.Minute, "", "1 1 1"}, {time.Hour, "the database has been unavailable", "1 - -"}} {
		runWithFixture(t, c.outage.String(), func(t *testing.T, w *fixture) {
			w.setBehavior("shop-00", crashingImage)
			s := deployStage(applyWeb("1"))
			ended := w.start(t, s)
			w.failQueries(c.outage, rejectQuery)
			w.setBehavior("shop-00", "")
			time.Sleep(time.Minute)
			w.expect(t, webKey, "1 - -", imageField)
			expectText(t, s.log(), "waiting for the database")
			expectText(t, <-ended, c.want)
			w.expect(t, webKey, c.images, imageField)
		})
	}
}

func TestCommand_ChangesNothingWithoutJournal(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.failQueries(time.Hour, rejectQuery)
		_, problem := w.run(t, applyWeb("1").op(), true)
		expectText(t, problem, errDatabase.Error(), "nothing was changed")
		w.expectWrites(t)
	})
}

// Clouddriver ignores an ordinary failure of the delete before a recreate, and the apply then finds the finished Job.
func TestCommand_ReportsThatItDidNotStart(t *testing.T) {
	deleteJob := recreate("Job", "a", "1")[0]
	for name, c := range map[string]struct {
		command command
		prepare func(*fixture)
		killed  bool
	}{
		"agent is disconnected": {deleteJob, func(w *fixture) { w.setConnected("shop-02", false) }, true},
		"agent disconnects after the dry run": {deleteJob, func(w *fixture) {
			w.intercept = func(account string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
				if op.GetRehearsal() != nil {
					w.setConnected(account, false)
				}
				return nil, "", nil
			}
		}, true},
		"database is down":       {deleteJob, func(w *fixture) { w.failQueries(time.Hour, rejectQuery) }, true},
		"history is unavailable": {appendArg(), func(w *fixture) { w.failQueries(time.Hour, rejectQuery) }, true},
		"cluster rejects it":     {deleteJob, func(w *fixture) { w.rejectDryRuns("shop-02") }, false},
	} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.kubectl("*", applyCommand(workload("Job", "a", "1")))
			c.prepare(w)
			outcome, err := w.groups().Run(t.Context(), "shops", c.command.op(), call.Options{IsMutation: true},
				io.Discard)
			a := member.Result{Outcome: outcome, Err: err}
			if a.OK() || kubectl.IsRetryable(true, outcome, a.IsDisconnected()) != c.killed {
				t.Errorf("got %v, %v; want a failure with killed = %t", outcome, err, c.killed)
			}
			w.expectWrites(t)
		})
	}
}

func TestCommand_AppliesEachDocumentMemberByMember(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		documents := func(value, image string) *linkv1.Operation {
			return applyCommand("---\n" + configMap("a", value) + "\n---\n" + applyWeb(image).stdin).op()
		}
		output, problem := w.run(t, documents("1", "1"), true)
		objects, err := kube.DecodeManifests([]byte(output))
		must.NoError(t, err)
		if problem != "" || len(objects) != 2 || objects[1].Ref().Key() != webKey || len(w.desired) != 2 {
			t.Errorf("got %q and %s, want a list of both objects, and both in the desired state", problem, output)
		}
		_, problem = w.run(t, documents("2", crashingImage), true)
		expectText(t, problem, "stopped in wave 1")
		w.expect(t, "configmap/n/a", "2 1 1", dataField)
	})
}

// The agents of a sidecar need time to notice the loss of its node.
func TestResume_WaitsForAgentsAfterPodLossAtAnyPoint(t *testing.T) {
	forEachCrashPoint(t, func(w *fixture) *stage {
		w.specs[0].ReadinessTimeout = 5 * time.Minute
		return deployStage(applyWeb("1"))
	}, func(t *testing.T, w *fixture, s *stage) {
		for name := range w.clusters {
			w.setConnected(name, false)
			time.AfterFunc(2*time.Minute, func() { w.setConnected(name, true) })
		}
		g := w.groups()
		g.Supervisor.TaskLeases.OnAcquire()
		if result, err := s.call(t.Context(), g); result.GetError() != "" || err != nil {
			t.Errorf("got %q and %v", result.GetError(), err)
		}
		w.expectWrites(t, "create deployment/n/web")
	})
}

// checkpointedTasks is a fake store in which every task has a checkpoint.
type checkpointedTasks struct{ fakeTaskLeases }

func (checkpointedTasks) FindTaskLease(context.Context, string) ([]store.TaskLease, error) {
	return []store.TaskLease{{EncryptedCheckpoint: []byte("plans")}}, nil
}

func TestCleanup_WaitsForClouddriverIfTaskHasCheckpoint(t *testing.T) {
	runWithFixture(t, "no Clouddriver", func(t *testing.T, w *fixture) {
		w.specs[0].ReadinessTimeout = time.Minute
		w.specs[0].Waves = []groupspec.Wave{{Accounts: 1, Soak: time.Hour}}
		s := deployStage(applyWeb("1"))
		crash := w.startCrashable(t, s)
		time.Sleep(time.Minute)
		crash()
		g := w.groups()
		g.Supervisor.TaskLeases.Store = checkpointedTasks{}
		for _, want := range []string{"running", journal.StateInterrupted} {
			time.Sleep(20 * time.Minute)
			must.NoError(t, g.Supervisor.CleanUpJournal(t.Context()))
			if got := w.journal[s.id].State; got != want {
				t.Errorf("the rollout is %s, want %s", got, want)
			}
		}
	})
}

func TestAbort_DoesNotWaitForAgentOfUnchangedMember(t *testing.T) {
	runWithFixture(t, "after a pod loss", func(t *testing.T, w *fixture) {
		w.specs[0].ReadinessTimeout = time.Minute
		w.specs[0].Waves = []groupspec.Wave{{Accounts: 1, Soak: 10 * time.Second}}
		g, start := w.groups(), time.Now()
		g.Supervisor.TaskLeases.OnAcquire()
		time.AfterFunc(5*time.Second, func() { w.setConnected("shop-01", false) })
		time.AfterFunc(20*time.Second, func() {
			if _, err := g.Supervisor.Abort(t.Context(), w.specs[0].Name, "", ""); err != nil {
				t.Error(err)
			}
		})
		result, err := deployStage(applyWeb("1")).call(t.Context(), g)
		must.NoError(t, err)
		if !strings.Contains(result.GetError(), "aborted") || time.Since(start) > 25*time.Second {
			t.Errorf("after %s on the fake clock: %s", time.Since(start), result.GetError())
		}
	})
}
