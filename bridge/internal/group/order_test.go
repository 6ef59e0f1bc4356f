package group

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestRollout_NewerRolloutSupersedesOlder(t *testing.T) {
	for group, images := range map[string]string{"shops": "fixed fixed fixed", "overlapping": "1 fixed fixed"} {
		runWithFixture(t, group, func(t *testing.T, w *fixture) {
			w.specs = append(w.specs, groupspec.Spec{Name: "overlapping", Accounts: []string{"shop-01", "shop-02"}})
			w.kubectl("*", applyWeb("0"))
			w.setBehavior("shop-00", crashingImage)
			older, fix := w.start(t, deployStage(applyWeb("1"))), deployStage(applyWeb("fixed"))
			fix.group = group
			newer := w.start(t, fix)
			w.setBehavior("shop-00", "")
			expectText(t, <-older, "superseded by the newer rollout "+fix.id)
			expectText(t, <-newer, "")
			w.expect(t, webKey, images, imageField)
		})
	}
}

// The older rollout is slow in the dry run or in an apply, so the newer one arrives at each point of it.
func TestRollout_OlderRolloutNeverOverwritesNewer(t *testing.T) {
	for delay := 500 * time.Millisecond; delay < 16*time.Second; delay += 1500 * time.Millisecond {
		runWithFixture(t, delay.String(), func(t *testing.T, w *fixture) {
			old := applyWeb("old")
			w.intercept = func(_ string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
				if string(op.GetApply().GetManifests())+
					string(op.GetRehearsal().GetOperation().GetApply().GetManifests()) == old.stdin {
					time.Sleep(4 * time.Second)
				}
				return nil, "", nil
			}
			older := make(chan string)
			go func() { older <- w.rollOut(t, deployStage(old)) }()
			time.Sleep(delay)
			expectText(t, w.rollOut(t, deployStage(applyWeb("new"))), "")
			<-older
			w.addMember()
			w.sync(t)
			w.expect(t, webKey, "new new new new", imageField)
		})
	}
}

func TestRollout_SupersededWhileInterruptedDoesNotResume(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		op := applyConfigMapOp("a", "old")
		resume := w.crashDuring(t, op, "shop-01")
		w.mustRollOut(t, deployStage(applyCommand(configMap("a", "new"))))
		_, problem := w.resumeCommand(t, op, resume)
		expectText(t, problem, "superseded")
		w.expect(t, "configmap/n/a", "new new new", dataField)
	})
}

const sharedNamespace = `{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"new"}}`

func TestRollout_IdenticalManifestsDoNotConflict(t *testing.T) {
	inNew := applyCommand(strings.Replace(applyWeb("1").stdin, `"n"`, `"new"`, 1))
	for name, c := range map[string][2]command{
		"same Deployment":                    {applyWeb("1"), applyWeb("1")},
		"same Deployment in a new namespace": {inNew, inNew},
		"same namespace":                     {applyWeb("1"), applyCommand(workload("Deployment", "other", "1"))},
	} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.specs = append(w.specs, groupspec.Spec{Name: "last", Accounts: []string{"shop-02"}})
			w.setBehavior("shop-00", crashingImage)
			first := w.start(t, deployStage(applyCommand(sharedNamespace), c[0]))
			second := deployStage(applyCommand(sharedNamespace), c[1])
			second.group = "last"
			expectText(t, w.rollOut(t, second), "")
			w.setBehavior("shop-00", "")
			expectText(t, <-first, "")
		})
	}
}

func TestRollout_KeepsHotfixInMemberThatHasNotStarted(t *testing.T) {
	for name, c := range map[string]struct{ deployment, want string }{
		"alone":                                  {},
		"during a rollout of another Deployment": {"other", ""},
		"after superseding a rollout":            {"web", "superseded"},
	} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.kubectl("*", applyWeb("1"))
			w.setBehavior("shop-00", crashingImage)
			if c.deployment != "" {
				manifest := workload("Deployment", c.deployment, "3")
				other := w.start(t, deployStage(applyCommand(sharedNamespace), applyCommand(manifest)))
				defer func() { expectText(t, <-other, c.want) }()
			}
			ended := w.start(t, deployStage(applyCommand(sharedNamespace), applyWeb("2")))
			w.kubectl("shop-01", applyWeb("hotfix"))
			w.setBehavior("shop-00", "")
			expectText(t, <-ended, "shop-01: deployment web was changed after the rollout started")
			w.expect(t, webKey, "2 hotfix 1", imageField)
		})
	}
}

func TestRollout_StopsOnRequest(t *testing.T) {
	for want, stop := range map[string]func(*testing.T, *fixture){
		"the group is frozen":       func(_ *testing.T, w *fixture) { w.freeze("shops") },
		"account shop-02 is frozen": func(_ *testing.T, w *fixture) { w.freeze("shop-02") },
		"aborted by grace": func(t *testing.T, w *fixture) {
			for _, id := range []string{"unknown", ""} {
				result, err := w.groups().Supervisor.Abort(t.Context(), "shops", id, "grace")
				if err != nil || (len(result.IDs) == 1) != (id == "") {
					t.Errorf("abort %q: got %v, %v", id, result.IDs, err)
				}
			}
		},
	} {
		runWithFixture(t, want, func(t *testing.T, w *fixture) {
			w.setBehavior("shop-00", crashingImage)
			ended := w.start(t, deployStage(applyWeb("1")))
			stop(t, w)
			w.setBehavior("shop-00", "") // The canary becomes healthy before the next heartbeat.
			expectText(t, <-ended, want, "1 of 3 clusters changed")
			w.expect(t, webKey, "1 - -", imageField)
			list, err := w.groups().Statuses.Rollouts(t.Context(), "shops", "", 1)
			must.NoError(t, err)
			expectText(t, list[0].State+": "+list[0].Reason, "stopped: ", want)
		})
	}
}

func TestRollout_PausesWhileOrcaDoesNotPoll(t *testing.T) {
	for want, images := range map[string]string{"": "1 1 1", "Orca has not polled": "1 - -"} {
		runWithFixture(t, images, func(t *testing.T, w *fixture) {
			s := deployStage(applyWeb("1"))
			poll := func() { must.NoError(t, w.groups().MarkTasksPolled(t.Context(), []string{"task-" + s.id})) }
			poll()
			w.setBehavior("shop-00", crashingImage)
			ended := w.start(t, s)
			w.setBehavior("shop-00", "")
			time.Sleep(time.Minute)
			w.expect(t, webKey, "1 - -", imageField)
			expectText(t, s.log(), "paused")
			if want == "" {
				poll()
			}
			expectText(t, <-ended, want)
			w.expect(t, webKey, images, imageField)
		})
	}
}

func TestPreflight_RepeatsApplyOfObjectThatWasJustDeleted(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		var hasFailed atomic.Bool
		w.intercept = func(_ string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if op.GetRehearsal() == nil || hasFailed.Swap(true) {
				return nil, "", nil
			}
			return serverError("NotFound", `error when applying patch: {}: deployments.apps "web" not found`), "", nil
		}
		w.mustRollOut(t, deployStage(applyWeb("1")))
	})
}
