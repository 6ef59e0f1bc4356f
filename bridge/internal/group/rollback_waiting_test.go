package group

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/revert"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file tests rollbacks that wait for a member, and members that stop responding.

// outage is a temporary reason why a member cannot be changed.
type outage string

const (
	noOutage          outage = ""
	agentDisconnected outage = "disconnected agent"
	agentJustKilled   outage = "killed agent"
	agentHung         outage = "hung agent"
	serverUnreachable outage = "unreachable API server"
	accountFrozen     outage = "freeze"
)

var outages = []outage{agentDisconnected, agentHung, serverUnreachable, accountFrozen}

func (w *fixture) setOutage(name string, o outage) {
	w.edit(name, func(c *fakeCluster) {
		c.outage, c.disconnected = o, o == agentDisconnected
		if delete(w.frozen, name); o == accountFrozen {
			w.frozen[name] = "frozen"
		}
	})
}

// outageOutcome returns the outcome of an operation that does not reach the member's API server, or nil.
func (w *fixture) outageOutcome(ctx context.Context, name string) *linkv1.Outcome {
	var o outage
	w.withLock(func() { o = w.clusters[name].outage })
	switch o {
	case agentJustKilled: // The router waits for the agent, and reports a canceled operation as not started.
		if <-ctx.Done(); errors.Is(ctx.Err(), context.Canceled) {
			return &linkv1.Outcome{State: linkv1.Outcome_STATE_NOT_STARTED}
		}
		fallthrough
	case agentHung:
		<-ctx.Done()
		return &linkv1.Outcome{State: linkv1.Outcome_STATE_UNKNOWN, Reason: "the agent did not respond in time"}
	case serverUnreachable:
		return &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE,
			Failures: []*linkv1.Failure{{Cause: linkv1.Failure_CAUSE_UNREACHABLE, Message: "connection refused"}}}
	default:
		return nil
	}
}

func (w *fixture) storedRollback(id string) (report *rollback.Report) {
	w.withLock(func() { report = journal.DecodeRollback(w.journal[journal.RollbackID(id)].Rollout) })
	return report
}

// expectIncomplete runs a new bridge for a minute, and then checks its gauge of incomplete rollbacks.
func (w *fixture) expectIncomplete(t *testing.T, waiting, failed int) {
	t.Helper()
	metrics := prometheus.NewRegistry()
	must.NoError(t, (&fakeBridge{fixture: w}).groupsWithMetrics(metrics).Reverter.Run(must.Context(t, time.Minute)))
	families, err := metrics.Gather()
	must.NoError(t, err)
	got := map[string]float64{}
	for _, family := range families {
		for _, m := range family.GetMetric() {
			if family.GetName() == "fairlead_bridge_group_rollbacks_incomplete" {
				got[m.GetLabel()[0].GetValue()] = m.GetGauge().GetValue()
			}
		}
	}
	expectText(t, fmt.Sprint(got), fmt.Sprintf("map[failed:%d waiting:%d]", failed, waiting))
}

// runWithWaitingRollback runs a subtest after the rollback of version 2 has met an outage of shop-00.
func runWithWaitingRollback(t *testing.T, name string, o outage, test func(t *testing.T, w *fixture, id string)) {
	t.Helper()
	runWithAutoRollback(t, name, func(t *testing.T, w *fixture) {
		s := deployStage(applyWeb("2"))
		w.mustRollOut(t, s)
		w.setOutage("shop-00", o)
		expectText(t, w.rollBack(t, revert.RollbackOptions{}), "2 of 3 changed clusters restored, 1 waiting")
		test(t, w, s.id)
	})
}

func TestWaitingRollback_ResumesAfterOutage(t *testing.T) {
	for _, o := range outages {
		runWithWaitingRollback(t, string(o), o, func(t *testing.T, w *fixture, id string) {
			row := toJSON(w.journal[journal.RollbackID(id)])
			w.expectIncomplete(t, 1, 0)
			expectText(t, toJSON(w.journal[journal.RollbackID(id)]), row)
			w.kubectl("shop-01", applyWeb("2"))
			w.intercept = func(name string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
				expectText(t, name+" as "+op.GetCaller().GetUser(), "shop-00 as bob")
				return nil, "", nil
			}
			w.setOutage("shop-00", noOutage)
			w.expectIncomplete(t, 0, 0)
			w.expect(t, webKey, "1 2 1", imageField)
			expectText(t, w.storedRollback(id).Summary(), "rolled back 3 of 3")
			if n := w.desired[[2]string{"shops", webKey}].UntrackedChangeCount; n != 0 {
				t.Errorf("the desired state has %d untracked changes", n)
			}
		})
	}
}

func TestWaitingRollback_Ends(t *testing.T) {
	run := func(name, images string, failed int, event func(t *testing.T, w *fixture, id string)) {
		runWithWaitingRollback(t, name, agentDisconnected, func(t *testing.T, w *fixture, id string) {
			w.setOutage("shop-00", noOutage)
			event(t, w, id)
			w.expectIncomplete(t, 0, failed)
			w.expect(t, webKey, images, imageField)
		})
	}
	run("abort", "2 1 1", 0, func(t *testing.T, w *fixture, id string) {
		result, err := w.groups().Supervisor.Abort(t.Context(), "shops", "", "ada")
		must.NoError(t, err)
		expectText(t, fmt.Sprint(result.IDs)+w.storedRollback(id).Message(), id, "aborted by ada")
	})
	run("abort of a newer rollout", "1 1 1", 0, func(t *testing.T, w *fixture, _ string) {
		ended := w.start(t, deployStage(applyWeb(crashingImage)))
		w.expectChangedNothing(t, 20*time.Second)
		_, err := w.groups().Supervisor.Abort(t.Context(), "shops", "", "ada")
		must.NoError(t, err)
		expectText(t, <-ended, "aborted by ada")
	})
	run("rollout of the same version", "2 2 2", 0, func(t *testing.T, w *fixture, _ string) {
		w.mustRollOut(t, deployStage(applyWeb("2")))
	})
	run("sync", "3 3 3", 0, func(t *testing.T, w *fixture, _ string) {
		w.specs[0].Accounts = []string{"shop-01", "shop-02"}
		w.mustRollOut(t, deployStage(applyWeb("3")))
		w.specs[0].Accounts = []string{"shop-*"}
		w.sync(t)
	})
	run("direct deploy", "hotfix 1 1", 0, func(_ *testing.T, w *fixture, _ string) {
		w.kubectl("shop-00", applyWeb("hotfix"))
	})
	run("direct deploy of the same version", "2 1 1", 0, func(_ *testing.T, w *fixture, _ string) {
		w.operations = []store.Operation{{ID: "a", Account: "shop-00", Verb: "apply", ObjectKeys: webKey + "\n",
			Outcome: "succeeded", Started: time.Now().UnixMilli()}}
	})
	run("time limit", "2 1 1", 1, func(*testing.T, *fixture, string) { time.Sleep(24 * time.Hour) })
	run("row of an older release", "2 1 1", 0, func(_ *testing.T, w *fixture, id string) {
		row := w.journal[journal.RollbackID(id)]
		row.Plan = regexp.MustCompile(`,"(unresolved|waiting|waitLimit)":\w+`).ReplaceAllString(row.Plan, "")
	})
}

// expectChangedNothing runs a bridge for a time, during which no member may receive a change.
func (w *fixture) expectChangedNothing(t *testing.T, d time.Duration) {
	t.Helper()
	before := w.dump()
	w.runRollbacks(t, d)
	w.expectDump(t, before)
}

func TestWaitingRollback_HandlesFailedWrites(t *testing.T) {
	failWrites := func(w *fixture, reason string) *atomic.Int32 {
		var writes atomic.Int32
		w.setOutage("shop-00", noOutage)
		w.intercept = func(_ string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if op.GetPatch() == nil {
				return nil, "", nil
			}
			writes.Add(1)
			return serverError(reason, "no"), "", nil
		}
		return &writes
	}
	runWithWaitingRollback(t, "temporary", accountFrozen, func(t *testing.T, w *fixture, _ string) {
		writes := failWrites(w, "ServiceUnavailable")
		w.runRollbacks(t, time.Hour)
		if n := writes.Load(); n < 2 || n > 10 {
			t.Errorf("got %d attempts in an hour, want 2 to 10", n)
		}
	})
	runWithWaitingRollback(t, "permanent", accountFrozen, func(t *testing.T, w *fixture, _ string) {
		writes := failWrites(w, "Forbidden")
		w.expectIncomplete(t, 0, 1)
		if n := writes.Load(); n != 1 {
			t.Errorf("got %d attempts, want 1", n)
		}
		w.mustRollOut(t, deployStage(applyWeb("3")))
		w.expectIncomplete(t, 0, 0)
	})
}

func TestRollBack_IsNotDelayedByDeadAgent(t *testing.T) {
	for _, o := range []outage{agentDisconnected, agentJustKilled, agentHung} {
		runWithAutoRollback(t, string(o), func(t *testing.T, w *fixture) {
			s := deployVersion("2")
			w.mustRollOut(t, s)
			w.setOutage("shop-00", o)
			var running sync.WaitGroup
			defer running.Wait()
			running.Go(func() { w.rollBack(t, revert.RollbackOptions{}) })
			time.Sleep(3 * time.Second)
			expectText(t, w.storedRollback(s.id).Summary(), "rolling back: 2 of 3")
			time.Sleep(27 * time.Second)
			expectText(t, w.storedRollback(s.id).Summary(), "1 waiting")
		})
	}
}

func TestAutoRollback_UndoesLateChange(t *testing.T) {
	for name, isLate := range map[string]bool{"arrives": true, "never arrives": false} {
		runWithAutoRollback(t, name, func(t *testing.T, w *fixture) {
			w.specs[0].Waves = []groupspec.Wave{{Share: 1}}
			w.intercept = func(name string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
				if name == "shop-00" && op.GetApply() != nil {
					w.setOutage(name, agentHung)
				}
				return nil, "", nil
			}
			s := deployStage(applyWeb(crashingImage))
			ended := w.start(t, s)
			time.Sleep(w.specs[0].ReadinessTimeout + 10*time.Second)
			w.expect(t, webKey, "1 1 1", imageField)
			expectText(t, <-ended, "shop-00 will be restored automatically")
			w.setOutage("shop-00", noOutage)
			w.expectIncomplete(t, 1, 0)
			if isLate {
				w.kubectl("shop-00", applyWeb(crashingImage))
			} else {
				time.Sleep(member.StepTimeout)
			}
			w.expectIncomplete(t, 0, 0)
			w.expect(t, webKey, "1 1 1", imageField)
			expectText(t, w.storedRollback(s.id).Summary(), "rolled back 3 of 3")
		})
	}
}

func TestWaitingRollback_SurvivesCrashAtEveryCall(t *testing.T) {
	for calls, hasCrashed := 1, true; hasCrashed; calls++ {
		hasCrashed = false
		runWithWaitingRollback(t, fmt.Sprint(calls), accountFrozen, func(t *testing.T, w *fixture, id string) {
			w.setOutage("shop-00", noOutage)
			bridge, ctx := w.newCrashableBridge(t)
			bridge.crashAfter = calls
			defer time.AfterFunc(8*time.Second, bridge.cancel).Stop()
			must.NoError(t, bridge.groups().Reverter.Run(ctx))
			hasCrashed = bridge.dead
			w.runRollbacks(t, 20*time.Second)
			w.expect(t, webKey, "1 1 1", imageField)
			expectText(t, w.storedRollback(id).Summary()+" by "+w.storedRollback(id).User, "rolled back 3", "by bob")
		})
	}
}
