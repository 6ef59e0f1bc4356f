package group

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// delayLastWave keeps shop-02 unhealthy for 30 seconds.
func (w *fixture) delayLastWave() {
	w.setBehavior("shop-02", crashingImage)
	time.AfterFunc(30*time.Second, func() { w.setBehavior("shop-02", "") })
}

// editCanaryReads modifies each workload that is read from shop-00. edit gets the time since this call.
func (w *fixture) editCanaryReads(edit func(o kube.Object, elapsed time.Duration)) {
	w.servePods()
	start, listPods := time.Now(), w.intercept
	w.intercept = func(member string, op *linkv1.Operation) (outcome *linkv1.Outcome, output string, err error) {
		if member != "shop-00" || op.GetGet() == nil {
			return listPods(member, op)
		}
		w.withLock(func() { outcome, output = w.clusters[member].run(op) })
		if output == "" {
			return outcome, "", nil
		}
		o := fromJSON(output)
		edit(o, time.Since(start))
		return outcome, toJSON(o), nil
	}
}

// setCanaryPods replaces the pods of shop-00 with ready pods.
func (w *fixture) setCanaryPods(names ...string) {
	w.withLock(func() {
		c := w.clusters["shop-00"]
		for _, key := range c.selectKeys("pod", "n", "app=web") {
			delete(c.objects, key)
		}
		for _, name := range names {
			c.objects["pod/n/"+name] = fromJSON(fmt.Sprintf(`{"kind":"Pod","metadata":{"name":%[1]q,"uid":%[1]q,
				"labels":{"app":"web"},"ownerReferences":[{"name":"web"}]},
				"status":{"conditions":[{"type":"Ready","status":"True"}]}}`, name))
		}
	})
}

func TestRollout_ChecksAllMembersLast(t *testing.T) {
	runWithFixture(t, "canary crashes during the last wave", func(t *testing.T, w *fixture) {
		w.specs[0].AutoRollback = true
		w.kubectl("*", applyWeb("0"))
		w.delayLastWave()
		w.crashAfter(20*time.Second, "shop-00")
		expectText(t, w.rollOut(t, deployStage(applyWeb("1"))), "shop-00: not healthy after 1m0s")
		w.expect(t, webKey, "0 0 0", imageField)
	})
	runWithFixture(t, "canary is being scaled up", func(t *testing.T, w *fixture) {
		w.delayLastWave()
		w.editCanaryReads(func(o kube.Object, elapsed time.Duration) {
			if elapsed > 20*time.Second {
				o.NestedObject("spec")["replicas"] = 5
			}
		})
		w.mustRollOut(t, deployStage(applyWeb("1")))
	})
}

func TestRollout_CountsRestartsWithoutSoak(t *testing.T) {
	for name, c := range map[string]struct {
		isDeployed    bool
		before, after int
		want          string
	}{
		"new revision": {after: 1,
			want: `shop-00: deployment web: pod "web-abc-x", container "app" restarted, last exit code 137`},
		"restart before the workload was healthy": {before: 1, after: 1},
		"unchanged revision":                      {isDeployed: true, after: 1},
	} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			if c.isDeployed {
				w.kubectl("*", deployWebWithSelector().commands...)
			}
			w.servePods()
			w.putPod("web-abc", c.before)
			w.delayLastWave()
			time.AfterFunc(20*time.Second, func() { w.putPod("web-abc", c.after) })
			expectText(t, w.rollOut(t, deployWebWithSelector()), c.want)
		})
	}
}

func TestSoak_DistinguishesDrainFromFailure(t *testing.T) {
	for name, c := range map[string]struct {
		podsAfterDrain []string
		ready          int
		minDuration    time.Duration
		want           string
	}{
		"one pod is evicted":             {[]string{"a", "c"}, 1, 50 * time.Second, ""},
		"all pods are evicted":           {[]string{"c", "d"}, 0, 72 * time.Second, ""},
		"no pod is evicted":              {[]string{"a", "b"}, 1, 0, "failed during the soak"},
		"another pod also loses traffic": {[]string{"a", "c"}, 0, 0, "failed during the soak"},
	} {
		runWithSoak(t, name, func(t *testing.T, w *fixture) {
			w.setCanaryPods("a", "b")
			time.AfterFunc(22*time.Second, func() { w.setCanaryPods(c.podsAfterDrain...) })
			w.editCanaryReads(func(o kube.Object, elapsed time.Duration) {
				if status := o.NestedObject("status"); elapsed > 22*time.Second && elapsed < 32*time.Second {
					status["readyReplicas"], status["availableReplicas"] = c.ready, c.ready
				}
			})
			start := time.Now()
			expectText(t, w.rollOut(t, deployWebWithSelector()), c.want)
			if got := time.Since(start); got < c.minDuration {
				t.Errorf("took %s, want at least %s", got, c.minDuration)
			}
		})
	}
	runWithSoak(t, "no pod lasts", func(t *testing.T, w *fixture) {
		w.editCanaryReads(func(_ kube.Object, elapsed time.Duration) {
			w.setCanaryPods(fmt.Sprint("a", int(elapsed.Seconds())/20))
		})
		expectText(t, w.rollOut(t, deployWebWithSelector()), "all pods were replaced")
	})
}

func TestSoak_FollowsPodsOfCustomResource(t *testing.T) {
	const manifest = `{"apiVersion":"argoproj.io/v1alpha1","kind":"Rollout","metadata":{"name":"web","namespace":"n",
		"annotations":{"fairlead.io/wait":"true"}},"spec":{"replicas":2,"selector":{"matchLabels":{"app":"web"}},
		"template":{"spec":{"containers":[{"name":"app"}]}}}}`
	for name, want := range map[string]string{"scale up": "", "restart": `container "app" restarted`} {
		runWithDefaults(t, name, func(t *testing.T, w *fixture) {
			w.specs[0].Accounts = []string{"shop-00"}
			w.editCanaryReads(func(o kube.Object, elapsed time.Duration) {
				status := `{"observedGeneration":"1","phase":"Healthy","readyReplicas":2}`
				switch {
				case elapsed < 20*time.Second || elapsed > 30*time.Second:
				case name == "restart":
					w.putPod("web-abc", 1)
				default:
					o.NestedObject("spec")["replicas"], status = 5, strings.Replace(status, "Healthy", "Progressing", 1)
				}
				o["status"] = fromJSON(status)
			})
			s := deployStage(applyCommand(manifest))
			expectText(t, w.rollOut(t, s), want)
			expectText(t, s.log(), "soaking")
		})
	}
}

// The agent counts restarts only in the current ReplicaSet, but the evicted pods of older ones can remain for days.
func TestSoak_IgnoresRestartsOfTerminatedPods(t *testing.T) {
	runWithDefaults(t, "evicted pod", func(t *testing.T, w *fixture) {
		w.putPod("web-abc", 1)
		w.clusters["shop-00"].objects["pod/n/web-abc-x"].NestedObject("status")["phase"] = "Failed"
		w.editCanaryReads(func(kube.Object, time.Duration) {})
		read := w.intercept
		w.intercept = func(member string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			outcome, output, err := read(member, op)
			if outcome != nil {
				outcome.RestartCount = new(uint64(0))
			}
			return outcome, output, err
		}
		w.mustRollOut(t, deployWebWithSelector())
	})
}
