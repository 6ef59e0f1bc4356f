package group

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func autoscaler(labels string, minReplicas int) command {
	return applyCommand(fmt.Sprintf(`{"apiVersion":"autoscaling/v2","kind":"HorizontalPodAutoscaler",`+
		`"metadata":{"name":"web","namespace":"n","labels":{%s}},`+
		`"spec":{"minReplicas":%d,"scaleTargetRef":{"kind":"Deployment","name":"web"}}}`, labels, minReplicas))
}

// fakeKEDA returns the objects of a KEDA that scales the Deployment "web".
func fakeKEDA(spec, active string) []command {
	return []command{autoscaler(`"scaledobject.keda.sh/name":"queue"`, 1),
		applyCommand(fmt.Sprintf(`{"apiVersion":"keda.sh/v1alpha1","kind":"ScaledObject",`+
			`"metadata":{"name":"queue","namespace":"n"},"spec":{%s},`+
			`"status":{"conditions":[{"type":"Active","status":%q}]}}`, spec, active))}
}

// scaleToZero leaves zero replicas without a field manager, so it stands for any writer.
func scaleToZero() command { return inNamespace("scale deployment/web --replicas=0") }

func (w *fixture) kubectlAfter(delay time.Duration, member string, c command) {
	time.AfterFunc(delay, func() { w.kubectl(member, c) })
}

func TestScaleToZero_HasSameOwnerInRolloutsAndDriftChecks(t *testing.T) {
	editToZero := inNamespace(`patch deployment web --type merge --patch {"spec":{"replicas":0},"metadata":` +
		`{"managedFields":[{"manager":"kubectl-edit","fieldsV1":{"f:spec":{"f:replicas":{}}}}]}}`)
	migration := strings.NewReplacer(`"name":"web"`, `"name":"web","scaleDown":"onsuccess"`, `"true"`, `"false"`)
	for name, c := range map[string]struct {
		objects   []command
		scale     command
		isPersons bool
	}{
		"idle KEDA":              {fakeKEDA("", "False"), scaleToZero(), false},
		"KEDA idles at zero":     {fakeKEDA(`"minReplicaCount":2,"idleReplicaCount":0`, "False"), scaleToZero(), false},
		"only KEDA's autoscaler": {fakeKEDA("", "")[:1], scaleToZero(), false},
		"autoscaler from zero":   {[]command{autoscaler("", 0)}, scaleToZero(), false},
		"migration to a Rollout": {[]command{applyCommand(migration.Replace(argoRollout))}, scaleToZero(), false},
		"no autoscaler":          {nil, scaleToZero(), true},
		"ordinary autoscaler":    {[]command{autoscaler("", 1)}, scaleToZero(), true},
		"active KEDA":            {fakeKEDA("", "True"), scaleToZero(), true},
		"KEDA with a minimum":    {fakeKEDA(`"minReplicaCount":1`, "False"), scaleToZero(), true},
		"edit despite KEDA":      {fakeKEDA("", "False"), editToZero, true},
	} {
		runWithDefaults(t, name+"/rollout", func(t *testing.T, w *fixture) {
			w.kubectl("*", c.objects...)
			w.kubectlAfter(20*time.Second, "shop-00", c.scale)
			want := ""
			if c.isPersons {
				want = "deployment web was scaled down to 0 replicas"
			}
			expectText(t, w.rollOut(t, deployStage(applyWeb("1"))), want)
		})
		runWithDefaults(t, name+"/drift", func(t *testing.T, w *fixture) {
			w.mustRollOut(t, deployStage(applyWeb("1")))
			w.kubectl("shop-00", append(c.objects, c.scale)...)
			report, err := w.groups().Comparer.Drift(t.Context(), allVisible, "shops", nil)
			must.NoError(t, err)
			if report.HasChanges != c.isPersons || report.Incomplete {
				t.Errorf("got %q, want drift: %t", report.Summary(), c.isPersons)
			}
		})
	}
}

func TestRollout_PassesCanaryOnFromEmptiedMember(t *testing.T) {
	threeWaves := func(w *fixture) {
		w.specs[0].Waves = []groupspec.Wave{{Accounts: 1}, {Accounts: 2}}
		w.specs[0].MaxFailures = 1
		w.kubectl("*", fakeKEDA("", "False")...)
		w.kubectlAfter(20*time.Second, "shop-00", scaleToZero())
	}
	runWithDefaults(t, "during the soak", func(t *testing.T, w *fixture) {
		threeWaves(w)
		w.crashAfter(90*time.Second, "shop-01")
		expectText(t, w.rollOut(t, deployStage(applyWeb("1"))), "the canary failed", "shop-01: failed during the soak")
		w.expect(t, webKey, "1 1 -", imageField)
	})
	runWithDefaults(t, "only for a part of the soak", func(t *testing.T, w *fixture) {
		threeWaves(w)
		w.kubectlAfter(55*time.Second, "shop-00", inNamespace("scale deployment/web --replicas=2"))
		w.crashAfter(90*time.Second, "shop-01")
		expectText(t, w.rollOut(t, deployStage(applyWeb("1"))), "shop-01: failed during the soak")
	})
	runWithDefaults(t, "before it is healthy", func(t *testing.T, w *fixture) {
		threeWaves(w)
		expectText(t, w.rollOut(t, deployStage(applyWeb(crashingImage))), "the canary failed", "shop-01: not healthy")
		w.expect(t, webKey, "crash crash -", imageField)
	})
	runWithDefaults(t, "to an unchecked last wave", func(t *testing.T, w *fixture) {
		w.specs[0].LastWaveReadinessTimeout = 0
		w.kubectl("*", fakeKEDA("", "False")...)
		w.kubectlAfter(20*time.Second, "shop-00", scaleToZero())
		w.crashAfter(90*time.Second, "shop-02")
		expectText(t, w.rollOut(t, deployStage(applyWeb("1"))), "shop-02: failed during the soak")
	})
	runWithDefaults(t, "not if another member has proven the release", func(t *testing.T, w *fixture) {
		threeWaves(w)
		w.specs[0].Waves = w.specs[0].Waves[1:]
		start := time.Now()
		w.mustRollOut(t, deployStage(applyWeb("1")))
		if got := time.Since(start).Truncate(10 * time.Second); got != time.Minute {
			t.Errorf("took %s, want one soak", got)
		}
	})
}

func TestRollout_ChecksWhoScalesArgoRolloutToZero(t *testing.T) {
	release := func(t *testing.T, w *fixture) string {
		w.kubectlAfter(20*time.Second, "shop-00", inNamespace("scale Rollout.argoproj.io/app --replicas=0"))
		return w.rollOut(t, deployStage(applyTemplate("2"), applyCommand(argoRollout)))
	}
	runWithFakeArgo(t, "person", func(t *testing.T, w *fixture) {
		expectText(t, release(t, w), "changed by someone else", "app was scaled down to 0 replicas")
	})
	runWithFakeArgo(t, "autoscaler", func(t *testing.T, w *fixture) {
		w.kubectl("*", applyCommand(strings.Replace(autoscaler("", 0).stdin, `"Deployment","name":"web"`,
			`"Rollout","name":"app"`, 1)))
		start := time.Now()
		expectText(t, release(t, w), "")
		if elapsed := time.Since(start); elapsed < 2*(fakeArgoAnalysis+time.Minute) {
			t.Errorf("took %s, want a soak in both waves", elapsed)
		}
	})
}
