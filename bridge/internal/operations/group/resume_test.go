package group

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/operations/group/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/operations/group/plan"
	"github.com/fairlead/fairlead/bridge/internal/operations/kubectl"
	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/testing/invariant"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// expectWrites compares the writes of every member with one list.
func (w *world) expectWrites(t *testing.T, want ...string) {
	t.Helper()
	for name, c := range w.clusters {
		if !slices.Equal(c.writes, want) {
			t.Errorf("%s: got the writes %v, want %v", name, c.writes, want)
		}
	}
}

// crashEverywhere crashes a stage's bridge after its first call to a member or the database, then after its second
// call, and so on. resume runs after each crash.
func crashEverywhere(t *testing.T, prepare func(*world) *stage, resume func(*testing.T, *world, *stage)) {
	t.Helper()
	for point, crashed := 1, true; crashed && !t.Failed(); point++ {
		crashed = false
		runInWorld(t, fmt.Sprint("after call ", point), func(t *testing.T, w *world) {
			s := prepare(w)
			b, ctx := w.crashable(t)
			b.crashAfter = point
			_, _ = s.call(ctx, b.groups()) // The result of a crashed bridge reaches nobody.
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
			crashEverywhere(t, func(w *world) *stage {
				w.rules[0].Waves = []groupspec.Wave{{Accounts: 1}}
				w.kubectl("*", applyOf(workload("Job", "a", "1")))
				return newStage("RunJob", recreate("Job", "a", "2")...)
			}, func(t *testing.T, w *world, s *stage) {
				for _, c := range w.clusters {
					if restartAgents {
						c.restartAgent()
					}
				}
				w.succeed(t, s)
				// Applying the same Job again does not run it again.
				repeatedApply := func(write string) bool { return restartAgents && write == "update job/n/a" }
				for _, c := range w.clusters {
					c.writes = slices.DeleteFunc(c.writes, repeatedApply)
				}
				w.expectWrites(t, "delete job/n/a", "create job/n/a")
				w.expect(t, "job/n/a", "2 2 2", image)
			})
		})
	}
}

func patchStage(w *world) *stage {
	w.kubectl("*", web("1"))
	return newStage("Patch", appendArg())
}

func TestResume_PatchesOnceAfterCrashAtAnyPoint(t *testing.T) {
	invariant.AtMostOnce(t)
	crashEverywhere(t, patchStage, func(t *testing.T, w *world, s *stage) {
		w.succeed(t, s)
		w.expect(t, webKey, "[a x] [a x] [a x]", args)
	})
}

func TestResume_NeverPatchesTwiceWithoutLedger(t *testing.T) {
	invariant.AtMostOnce(t)
	crashEverywhere(t, patchStage, func(t *testing.T, w *world, s *stage) {
		for _, c := range w.clusters {
			c.restartAgent()
		}
		if problem := w.rollOut(t, s); problem == "" {
			w.expect(t, webKey, "[a x] [a x] [a x]", args)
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
	inWorld(t, func(t *testing.T, w *world) {
		s := patchStage(w)
		s.recorded = true
		expectText(t, w.rollOut(t, s), "not in the journal")
		w.expectWrites(t)
	})
}

func TestResume_ContinuesRowOfOlderRelease(t *testing.T) {
	for image, want := range map[string]string{"1": "", crashing: "shop-01: not healthy"} {
		runInWorld(t, image, func(t *testing.T, w *world) {
			op := web(image).op()
			w.kubectl("shop-00", web(image))
			w.journal["old"] = &journalRow{seen: time.Now(), Rollout: store.Rollout{
				ID: "old", Group: "shops", Verb: "apply", Owner: "gone", State: "running", Waves: 2,
				StartedAt: time.Now().UnixMilli(), Command: commandHash(op),
				Plan: `{"waves":[["shop-00"],["shop-01"],["shop-02"]],"processes":{"shop-00":["1"],"shop-01":["1"]}}`,
			}}
			w.parts["old"] = []store.LegacyMemberResult{{Account: "shop-00"}}
			_, problem := w.again(t, op, "old")
			expectText(t, problem, want)
			changed := map[string]string{"1": "shop-01 shop-02", crashing: "shop-01"}[image]
			if got := strings.Join(w.changed, " "); got != changed {
				t.Errorf("changed %s, want %s", got, changed)
			}
		})
	}
}

func TestRollout_SurvivesFailureOfAnyQuery(t *testing.T) {
	invariant.AtMostOnce(t)
	for name, f := range map[string]fault{"rejected": rejected, "ambiguous": ambiguous} {
		for point, injected := 1, true; injected && !t.Failed(); point++ {
			injected = false
			runInWorld(t, fmt.Sprint(name, " query ", point), func(t *testing.T, w *world) {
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
				w.expect(t, webKey, "[a x] [a x] [a x]", args)
			})
		}
	}
}

func TestRollout_StartsNoWaveDuringDatabaseOutage(t *testing.T) {
	for _, c := range []struct {
		outage       time.Duration
		want, images string
	}{{2 * time.Minute, "", "1 1 1"}, {time.Hour, "the database has been unavailable", "1 - -"}} {
		runInWorld(t, c.outage.String(), func(t *testing.T, w *world) {
			w.setBehavior("shop-00", crashing)
			s := deploy(web("1"))
			ended := w.start(t, s)
			w.failQueries(c.outage, rejected)
			w.setBehavior("shop-00", "")
			time.Sleep(time.Minute)
			w.expect(t, webKey, "1 - -", image)
			expectText(t, s.log(), "waiting for the database")
			expectText(t, <-ended, c.want)
			w.expect(t, webKey, c.images, image)
		})
	}
}

func TestCommand_ChangesNothingWithoutJournal(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.failQueries(time.Hour, rejected)
		_, problem := w.run(t, web("1").op(), true)
		expectText(t, problem, errDatabase.Error(), "nothing was changed")
		w.expectWrites(t)
	})
}

// Clouddriver ignores an ordinary failure of the delete before a recreate, and the apply then finds the finished Job.
func TestCommand_ReportsThatItDidNotStart(t *testing.T) {
	deleteJob := recreate("Job", "a", "1")[0]
	for name, c := range map[string]struct {
		command command
		prepare func(*world)
		killed  bool
	}{
		"agent is disconnected": {deleteJob, func(w *world) { w.setConnected("shop-02", false) }, true},
		"agent disconnects after the dry run": {deleteJob, func(w *world) {
			w.answers = func(member string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
				if op.GetRehearsal() != nil {
					w.setConnected(member, false)
				}
				return nil, "", nil
			}
		}, true},
		"database is down":       {deleteJob, func(w *world) { w.failQueries(time.Hour, rejected) }, true},
		"history is unavailable": {appendArg(), func(w *world) { w.failQueries(time.Hour, rejected) }, true},
		"cluster rejects it":     {deleteJob, func(w *world) { w.rejectDryRuns("shop-02") }, false},
	} {
		runInWorld(t, name, func(t *testing.T, w *world) {
			w.kubectl("*", applyOf(workload("Job", "a", "1")))
			c.prepare(w)
			outcome, err := w.groups().Run(t.Context(), "shops", c.command.op(), true, io.Discard)
			a := answer{outcome: outcome, err: err}
			if a.ok() || kubectl.IsRetryable(true, outcome, a.disconnected()) != c.killed {
				t.Errorf("got %v, %v; want a failure with killed = %t", outcome, err, c.killed)
			}
			w.expectWrites(t)
		})
	}
}

func TestCommand_AppliesEachDocumentMemberByMember(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		documents := func(value, image string) *linkv1.Operation {
			return applyOf("---\n" + configMap("a", value) + "\n---\n" + web(image).stdin).op()
		}
		output, problem := w.run(t, documents("1", "1"), true)
		objects, err := plan.Documents([]byte(output))
		must.NoError(t, err)
		if problem != "" || len(objects) != 2 || objects[1].Ref().Key() != webKey || len(w.desired) != 2 {
			t.Errorf("got %q and %s, want a list of both objects, and both in the desired state", problem, output)
		}
		_, problem = w.run(t, documents("2", crashing), true)
		expectText(t, problem, "stopped in wave 1")
		w.expect(t, "configmap/n/a", "2 1 1", data)
	})
}
