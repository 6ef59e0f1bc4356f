package group

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/group/revert"
	"github.com/fairlead/fairlead/internal/testing/must"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	argoRollout = `{"apiVersion":"argoproj.io/v1alpha1","kind":"Rollout","metadata":{"name":"app","namespace":"n",` +
		`"annotations":{"fairlead.io/wait":"true"}},` +
		`"spec":{"replicas":2,"workloadRef":{"apiVersion":"apps/v1","kind":"Deployment","name":"web"}}}`

	// These images are Degraded after the analysis of a fake Argo Rollouts controller, and 30 seconds after that.
	rejectedImage, lateFailingImage = "rejected", "late"

	fakeArgoDelay, fakeArgoAnalysis = 2 * time.Second, 90 * time.Second
)

// applyTemplate applies the Deployment "web" without replicas, as the template of argoRollout.
func applyTemplate(image string) command {
	return applyCommand(strings.Replace(applyWeb(image).stdin, `"replicas":2`, `"replicas":0`, 1))
}

// runFakeArgoController reconciles argoRollout in a member. Like the real controller, it keeps the previous status
// until it has seen the Deployment's new generation. Its analysis outlasts the default soak.
func (w *fixture) runFakeArgoController(t *testing.T, member string) {
	image, changedAt := any("1"), time.Now().Add(-fakeArgoAnalysis)
	reconcile := func(c *fakeCluster) {
		web, phase := c.withStatus(c.objects[webKey]), "Healthy"
		if imageField(web) != image {
			image, changedAt = imageField(web), time.Now()
		}
		switch age := time.Since(changedAt); {
		case image == "1": // The stable version needs no analysis.
		case age < fakeArgoAnalysis:
			phase = "Progressing"
		case image == rejectedImage, image == lateFailingImage && age > fakeArgoAnalysis+30*time.Second:
			phase = "Degraded"
		}
		c.statuses[fromJSON(argoRollout).Ref().Key()] = kube.Object{"observedGeneration": "1", "phase": phase,
			"workloadObservedGeneration": fmt.Sprint(web.NestedObject("metadata")["generation"])}
	}
	w.edit(member, reconcile)
	go func() {
		for {
			select {
			case <-time.After(fakeArgoDelay):
				w.edit(member, reconcile)
			case <-t.Context().Done():
				return
			}
		}
	}()
}

func runWithFakeArgo(t *testing.T, name string, test func(t *testing.T, w *fixture)) {
	t.Helper()
	runWithDefaults(t, name, func(t *testing.T, w *fixture) {
		w.kubectl("*", applyTemplate("1"), applyCommand(argoRollout))
		for account := range w.clusters {
			w.runFakeArgoController(t, account)
		}
		test(t, w)
	})
}

// failRolloutLists makes every list of Argo Rollouts fail.
func (w *fixture) failRolloutLists(reason string) {
	w.intercept = func(_ string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
		if strings.Contains(fmt.Sprint(op.GetList().GetKinds()), "argoproj.io") {
			return serverError(reason, "no list today"), "", nil
		}
		return nil, "", nil
	}
}

func TestRollout_WaitsForResourceThatUsesChangedTemplate(t *testing.T) {
	for name, others := range map[string][]command{"both": {applyCommand(argoRollout)}, "only the Deployment": nil} {
		release := func(image string) *stage {
			return deployStage(append([]command{applyTemplate(image)}, others...)...)
		}
		runWithFakeArgo(t, name+"/rejected", func(t *testing.T, w *fixture) {
			expectText(t, w.rollOut(t, release(rejectedImage)), "shop-00", "phase is Degraded")
			w.expect(t, webKey, "rejected 1 1", imageField)
		})
		runWithFakeArgo(t, name+"/fails in the soak", func(t *testing.T, w *fixture) {
			expectText(t, w.rollOut(t, release(lateFailingImage)), "shop-00: failed during the soak", "Degraded")
			w.expect(t, webKey, "late 1 1", imageField)
		})
		runWithFakeArgo(t, name+"/corrects a failure", func(t *testing.T, w *fixture) {
			w.kubectl("*", applyTemplate(rejectedImage))
			time.Sleep(2*fakeArgoAnalysis + time.Second)
			w.mustRollOut(t, release("2"))
			w.expect(t, webKey, "2 2 2", imageField)
		})
	}
}

func TestRollout_WaitsForTemplateUsersUnlessTheyOptOut(t *testing.T) {
	runWithFakeArgo(t, "no annotation", func(t *testing.T, w *fixture) {
		w.kubectl("*", applyCommand(strings.Replace(argoRollout, `"fairlead.io/wait":"true"`, "", 1)))
		expectText(t, w.rollOut(t, deployStage(applyTemplate(rejectedImage))), "shop-00", "phase is Degraded")
		w.expect(t, webKey, "rejected 1 1", imageField)
	})
	runWithFakeArgo(t, "opt-out", func(t *testing.T, w *fixture) {
		w.kubectl("*", applyCommand(annotated(argoRollout, "fairlead.io/wait", "false")))
		w.mustRollOut(t, deployStage(applyTemplate(rejectedImage)))
	})
	runWithFakeArgo(t, "agent has no access to the kind", func(t *testing.T, w *fixture) {
		w.failRolloutLists("Forbidden")
		expectText(t, w.rollOut(t, deployStage(applyTemplate(rejectedImage))), "shop-00: not healthy", "not permitted")
		w.expect(t, webKey, "rejected 1 1", imageField)
	})
	runWithFakeArgo(t, "no access, but no new template", func(t *testing.T, w *fixture) {
		w.failRolloutLists("Forbidden")
		w.mustRollOut(t, newStage("Scale", inNamespace("scale deployment/web --replicas=0")))
	})
	runWithFakeArgo(t, "list fails", func(t *testing.T, w *fixture) {
		w.failRolloutLists("InternalError")
		expectText(t, w.rollOut(t, deployStage(applyTemplate("2"))), "shop-00: not healthy", "no list today")
	})
}

func TestRollBack_WaitsForResourceThatUsesRestoredTemplate(t *testing.T) {
	runWithFakeArgo(t, "only the Deployment", func(t *testing.T, w *fixture) {
		w.kubectl("*", applyTemplate("2"))
		w.mustRollOut(t, deployStage(applyTemplate("3")))
		start := time.Now()
		w.rollBack(t, revert.RollbackOptions{})
		w.expect(t, webKey, "2 2 2", imageField)
		if elapsed := time.Since(start); elapsed < fakeArgoAnalysis {
			t.Errorf("ended after %s, before the analysis", elapsed)
		}
	})
}

// healthExpectation returns a function that polls an object as Orca does, and checks the result.
func (w *fixture) healthExpectation(t *testing.T, account, object string) func(hold time.Duration,
	want clouddriverv1.Health_State, reason string) {
	ctx := call.WithCaller(t.Context(), call.Caller{Execution: "pipeline"})
	return func(hold time.Duration, want clouddriverv1.Health_State, reason string) {
		t.Helper()
		_, health, err := dispatcherOf(w.groups()).CheckHealth(ctx, account, inNamespace("-o json get "+object).op(),
			hold, io.Discard)
		must.NoError(t, err)
		if health.GetState() != want || !strings.Contains(health.GetReason(), reason) {
			t.Errorf("got %v, want %s with %q", health, want, reason)
		}
	}
}

func TestCheckHealth_IgnoresStatusFromBeforeTemplateChange(t *testing.T) {
	for _, account := range []string{"shop-00", "shops"} {
		for _, object := range []string{"Rollout.argoproj.io app", "deployment web"} {
			runWithFakeArgo(t, account+"/"+object, func(t *testing.T, w *fixture) {
				expectState := w.healthExpectation(t, account, object)
				expectState(0, clouddriverv1.Health_STATE_UNSPECIFIED, "")

				w.kubectl("shop-00", applyTemplate(rejectedImage))
				expectState(0, clouddriverv1.Health_STATE_PROGRESSING,
					`has not observed the latest change of Deployment "web"`)
				time.Sleep(fakeArgoAnalysis - time.Second)
				expectState(10*time.Second, clouddriverv1.Health_STATE_FAILED, "phase is Degraded")
			})
		}
	}
}

func TestDefaultSoak_CoversAwaitedCustomResources(t *testing.T) {
	db := applyCommand(annotated(database("1"), "fairlead.io/wait", "true"))
	for value, want := range map[string]string{"1": "", "2": "shop-00: failed during the soak"} {
		runWithDefaults(t, "ConfigMap with "+value, func(t *testing.T, w *fixture) {
			w.kubectl("*", applyCommand(configMap("a", "1")), db)
			w.crashAfter(30*time.Second, "shop-00")
			expectText(t, w.rollOut(t, deployStage(applyCommand(configMap("a", value)), db)), want)
		})
	}
}

func TestRollout_ChecksCustomResourceWithoutRule(t *testing.T) {
	const (
		topic    = `{"apiVersion":"example.com/v1","kind":"Topic","metadata":{"name":"a","namespace":"n"}}`
		stalled  = `{"observedGeneration":1,"conditions":[{"type":"Stalled","status":"True"}]}`
		starting = `{"conditions":[{"type":"Ready","status":"False"}]}`
		ready    = `{"conditions":[{"type":"Ready","status":"True"}]}`
	)
	key := fromJSON(topic).Ref().Key()
	for name, c := range map[string]struct {
		// statuses are what the controller of the canary reports, one every ten seconds.
		statuses      []string
		want, created string
	}{
		"no controller":   {nil, "", "a a a"},
		"becomes ready":   {[]string{starting, ready}, "", "a a a"},
		"is never ready":  {[]string{starting}, "Ready is False", "a - -"},
		"becomes stalled": {[]string{starting, stalled}, "Stalled is True", "a - -"},
	} {
		runWithDefaults(t, name, func(t *testing.T, w *fixture) {
			for i, status := range c.statuses {
				time.AfterFunc(time.Duration(i+1)*10*time.Second, func() {
					w.edit("shop-00", func(c *fakeCluster) { c.statuses[key] = fromJSON(status) })
				})
			}
			expectText(t, w.rollOut(t, deployStage(applyCommand(topic))), c.want)
			w.expect(t, key, c.created, func(o kube.Object) any { return o.Ref().Name })
		})
	}
}
