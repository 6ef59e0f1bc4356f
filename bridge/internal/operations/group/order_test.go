package group

import (
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/operations/group/groupspec"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestRollout_NewerRolloutSupersedesOlder(t *testing.T) {
	for group, images := range map[string]string{"shops": "fixed fixed fixed", "overlapping": "1 fixed fixed"} {
		runInWorld(t, group, func(t *testing.T, w *world) {
			w.rules = append(w.rules, groupspec.Spec{Name: "overlapping", Accounts: []string{"shop-01", "shop-02"}})
			w.kubectl("*", web("0"))
			w.setBehavior("shop-00", crashing)
			older, fix := w.start(t, deploy(web("1"))), deploy(web("fixed"))
			fix.group = group
			newer := w.start(t, fix)
			w.setBehavior("shop-00", "")
			expectText(t, <-older, "superseded by the newer rollout "+fix.id)
			expectText(t, <-newer, "")
			w.expect(t, webKey, images, image)
		})
	}
}

// The older rollout is slow in the dry run or in an apply, so the newer one arrives at each point of it.
func TestRollout_OlderRolloutNeverOverwritesNewer(t *testing.T) {
	for delay := 500 * time.Millisecond; delay < 16*time.Second; delay += 1500 * time.Millisecond {
		runInWorld(t, delay.String(), func(t *testing.T, w *world) {
			old := web("old")
			w.answers = func(_ string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
				if string(op.GetApply().GetManifests())+
					string(op.GetRehearsal().GetOperation().GetApply().GetManifests()) == old.stdin {
					time.Sleep(4 * time.Second)
				}
				return nil, "", nil
			}
			older := make(chan string)
			go func() { older <- w.rollOut(t, deploy(old)) }()
			time.Sleep(delay)
			expectText(t, w.rollOut(t, deploy(web("new"))), "")
			<-older
			w.addMember()
			w.sync(t)
			w.expect(t, webKey, "new new new new", image)
		})
	}
}

func TestRollout_SupersededWhileInterruptedDoesNotResume(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		op := applied("a", "old")
		resume := w.dies(t, op, "shop-01")
		w.succeed(t, deploy(applyOf(configMap("a", "new"))))
		_, problem := w.again(t, op, resume)
		expectText(t, problem, "superseded")
		w.expect(t, "configmap/n/a", "new new new", data)
	})
}

const sharedNamespace = `{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"new"}}`

func TestRollout_IdenticalManifestsDoNotConflict(t *testing.T) {
	inNew := applyOf(strings.Replace(web("1").stdin, `"n"`, `"new"`, 1))
	for name, c := range map[string][2]command{
		"same Deployment":                    {web("1"), web("1")},
		"same Deployment in a new namespace": {inNew, inNew},
		"same namespace":                     {web("1"), applyOf(workload("Deployment", "other", "1"))},
	} {
		runInWorld(t, name, func(t *testing.T, w *world) {
			w.rules = append(w.rules, groupspec.Spec{Name: "last", Accounts: []string{"shop-02"}})
			w.setBehavior("shop-00", crashing)
			first := w.start(t, deploy(applyOf(sharedNamespace), c[0]))
			second := deploy(applyOf(sharedNamespace), c[1])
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
		runInWorld(t, name, func(t *testing.T, w *world) {
			w.kubectl("*", web("1"))
			w.setBehavior("shop-00", crashing)
			if c.deployment != "" {
				manifest := workload("Deployment", c.deployment, "3")
				other := w.start(t, deploy(applyOf(sharedNamespace), applyOf(manifest)))
				defer func() { expectText(t, <-other, c.want) }()
			}
			ended := w.start(t, deploy(applyOf(sharedNamespace), web("2")))
			w.kubectl("shop-01", web("hotfix"))
			w.setBehavior("shop-00", "")
			expectText(t, <-ended, "shop-01: deployment web was changed after the rollout started")
			w.expect(t, webKey, "2 hotfix 1", image)
		})
	}
}

func TestRollout_StopsOnRequest(t *testing.T) {
	for want, stop := range map[string]func(*testing.T, *world){
		"the group is frozen":       func(_ *testing.T, w *world) { w.freeze("shops") },
		"account shop-02 is frozen": func(_ *testing.T, w *world) { w.freeze("shop-02") },
		"aborted by grace": func(t *testing.T, w *world) {
			for _, id := range []string{"unknown", ""} {
				ids, err := w.groups().Abort(t.Context(), "shops", id, "grace")
				if err != nil || (len(ids) == 1) != (id == "") {
					t.Errorf("abort %q: got %v, %v", id, ids, err)
				}
			}
		},
	} {
		runInWorld(t, want, func(t *testing.T, w *world) {
			w.setBehavior("shop-00", crashing)
			ended := w.start(t, deploy(web("1")))
			stop(t, w)
			w.setBehavior("shop-00", "") // The canary becomes healthy before the next heartbeat.
			expectText(t, <-ended, want, "1 of 3 clusters changed")
			w.expect(t, webKey, "1 - -", image)
			list, err := w.groups().Rollouts(t.Context(), "shops", "", 1)
			must.NoError(t, err)
			expectText(t, list[0].State+": "+list[0].Reason, "stopped: ", want)
		})
	}
}

func TestRollout_PausesWhileOrcaDoesNotPoll(t *testing.T) {
	for want, images := range map[string]string{"": "1 1 1", "Orca has not polled": "1 - -"} {
		runInWorld(t, images, func(t *testing.T, w *world) {
			s := deploy(web("1"))
			poll := func() { must.NoError(t, w.groups().ReportTaskPolls(t.Context(), []string{"task-" + s.id})) }
			poll()
			w.setBehavior("shop-00", crashing)
			ended := w.start(t, s)
			w.setBehavior("shop-00", "")
			time.Sleep(time.Minute)
			w.expect(t, webKey, "1 - -", image)
			expectText(t, s.log(), "paused")
			if want == "" {
				poll()
			}
			expectText(t, <-ended, want)
			w.expect(t, webKey, images, image)
		})
	}
}
