package group

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// storedDiff returns the diff of a stage's rollout, as the admin API gets it.
func (w *fixture) storedDiff(t *testing.T, s *stage) *diff.Report {
	t.Helper()
	list, err := w.groups().Statuses.Rollouts(t.Context(), "shops", s.id, 1)
	must.NoError(t, err)
	if len(list) != 1 || list[0].Diff == nil {
		t.Fatalf("the rollout has no diff: %+v", list)
	}
	return list[0].Diff
}

func expectSummary(t *testing.T, r *diff.Report, want ...string) {
	t.Helper()
	if got := strings.Join(r.Summary(), "\n"); got != strings.Join(want, "\n") {
		t.Errorf("got the diff:\n%s\nwant:\n%s", got, strings.Join(want, "\n"))
	}
}

func TestPreflightDiff_IsStoredBeforeFirstWaveAndNotLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFixture(20)
		w.kubectl("*", applyWeb("web:2.4.0"), applyCommand(configMap("same", "1")))
		w.kubectl("shop-07", inNamespace("scale deployment/web --replicas=6"))
		w.kubectl("shop-09", inNamespace("scale deployment/web --replicas=6"))
		s := deployStage(applyCommand(configMap("same", "1")), applyCommand(configMap("new", "1")),
			applyWeb("web:2.4.1"))
		w.intercept = func(_ string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if op.GetApply() != nil && !strings.Contains(w.storedSummary(s), "2.4.0") {
				t.Error("a member was changed before the diff was stored")
			}
			return nil, "", nil
		}
		w.mustRollOut(t, s)
		want := []string{
			"deployment/n/web: 18 clusters: template.image 2.4.0 → 2.4.1; 2 clusters: also replicas 6 → 2 (shop-07, shop-09)",
			"configmap/n/new: 20 clusters: created",
			"unchanged: configmap/n/same",
		}
		expectSummary(t, w.storedDiff(t, s), want...)
		if strings.Contains(s.log(), "2.4.0") {
			t.Errorf("the task log has a live value:\n%s", s.log())
		}
	})
}

func TestPreflightDiff_CoversEachOperation(t *testing.T) {
	for name, c := range map[string]struct {
		commands []command
		want     string
	}{
		"scale":          {[]command{inNamespace("scale deployment/web --replicas=5")}, "3 clusters: replicas 2 → 5"},
		"scale to same":  {[]command{inNamespace("scale deployment/web --replicas=2")}, "unchanged: deployment/n/web"},
		"restart":        {[]command{inNamespace("rollout restart deployment/web")}, "3 clusters: restarted"},
		"pause":          {[]command{inNamespace("rollout pause deployment/web")}, "paused (none) → true"},
		"undo":           {[]command{undoWeb()}, "updated [pod template of an earlier revision; fields unknown]"},
		"delete":         {[]command{inNamespace("delete deployment/web")}, "deployment/n/web: 3 clusters: deleted"},
		"delete nothing": {[]command{inNamespace("delete deployment/x --ignore-not-found=true")}, "unchanged: deployment/n/x"},
		"recreate":       {recreate("Deployment", "web", "web:3"), "3 clusters: recreated with template.image 2 → 3"},
		"recreate an immutable object": {recreate("Job", "migrate", "job:2"),
			"recreated with template.image 1 → 2 [derived from the manifest; no dry run result]"},
		"JSON patch": {[]command{appendArg()}, "template.args changed [derived from the patch]"},
		"strategic patch": {[]command{inNamespace(`patch deployment web --patch {"spec":{"replicas":4}}`)},
			"replicas 2 → 4 [derived from the patch]"},
		"new namespace": {[]command{
			applyCommand(`{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"new"}}`),
			applyCommand(`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"a","namespace":"new"}}`),
		}, "configmap/new/a: 3 clusters: created [derived from the manifest; no dry run result]"},
	} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.release(t, "web:1", "web:2")
			w.kubectl("*", applyCommand(workload("Job", "migrate", "job:1")))
			s := deployStage(c.commands...)
			w.mustRollOut(t, s)
			expectText(t, strings.Join(w.storedDiff(t, s).Summary(), "\n"), c.want)
		})
	}
}

func TestPreflightDiff_ReportsUnknownResultsWithoutFailing(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.addMember()
		w.specs[0].SkipDisconnected, w.specs[0].ReadinessTimeout = true, 0
		w.kubectl("*", applyCommand(configMap("a", "1")))
		w.setConnected("shop-03", false)
		w.intercept = func(member string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			switch {
			case member == "shop-00" && op.GetRehearsal() != nil:
				return serverError("BadRequest", `admission webhook "audit" does not support dry run`), "", nil
			case member == "shop-01" && op.GetGet() != nil:
				return serverError("Forbidden", "cannot get configmaps"), "", nil
			}
			return nil, "", nil
		}
		s := deployStage(applyCommand(configMap("a", "1")))
		w.mustRollOut(t, s)
		expectSummary(t, w.storedDiff(t, s), "configmap/n/a: "+
			"1 cluster: unknown [no dry run result; the live resource has every field of the manifest] (shop-00); "+
			"1 cluster: unknown [no permission to read the live resource] (shop-01); 1 cluster: unchanged (shop-02)",
			"not compared: 1 cluster: the agent is not connected (shop-03)")
	})
}

func TestPreflightDiff_StoresAndLogsNoConfidentialValues(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		secret := func(value string) command {
			return applyCommand(strings.Replace(configMap("a", value), "ConfigMap", "Secret", 1))
		}
		w.kubectl("*", secret("old-"+secretValue), applyCommand(configMap("a", "old-"+secretValue)))
		s := deployStage(secret(secretValue), applyCommand(configMap("a", secretValue)))
		w.mustRollOut(t, s)
		expectSummary(t, w.storedDiff(t, s), "configmap/n/a: 3 clusters: data.a changed",
			"secret/n/a: 3 clusters: data.a changed")
		if text := fmt.Sprint(s.log(), w.journal[s.id].Plan); strings.Contains(text, secretValue) {
			t.Errorf("the log or the journal has the value: %s", text)
		}
	})
}

func TestPreflightDiff_SurvivesResume(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.kubectl("*", applyWeb("web:1"))
		b, ctx := w.newCrashableBridge(t)
		w.intercept = func(member string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if member == "shop-01" && op.GetApply() != nil {
				w.withLock(b.crash)
			}
			return nil, "", nil
		}
		s := deployStage(applyWeb("web:2"))
		if _, err := s.call(ctx, b.groups()); err == nil {
			t.Fatal("the bridge did not crash")
		}
		w.intercept = nil
		time.Sleep(time.Second)
		w.mustRollOut(t, s)
		expectSummary(t, w.storedDiff(t, s), "deployment/n/web: 3 clusters: template.image 1 → 2")
	})
}
