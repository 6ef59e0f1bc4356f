package group

import (
	"bytes"
	"context"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Clouddriver passes a response to every user who can read the application of the object in that response.

const (
	applicationAnnotation = "moniker.spinnaker.io/application"
	missingConfig         = `configmap "cfg" not found`
)

// inApplication annotates the manifest of an apply command as Clouddriver does.
func inApplication(application string, apply command) command {
	o := fromJSON(apply.stdin)
	o.NestedObject("metadata")["annotations"] = map[string]any{applicationAnnotation: application}
	return applyCommand(toJSON(o))
}

// readWithApplication returns the application annotation and the text of the response to a status read.
func (w *fixture) readWithApplication(ctx context.Context, t *testing.T, object string) (application, text string) {
	t.Helper()
	var output bytes.Buffer
	_, health, err := w.groups().Reader.CheckHealth(ctx, "shops", inNamespace("-o json get "+object).op(), 0, &output)
	must.NoError(t, err)
	return fromJSON(output.String()).Annotation(applicationAnnotation),
		health.GetState().String() + " " + health.GetReason()
}

// reportMissingConfig makes the Deployments of a member fail with a cause.
func (w *fixture) reportMissingConfig(failing string) {
	w.setBehavior(failing, crashingImage)
	w.intercept = func(member string, op *linkv1.Operation) (outcome *linkv1.Outcome, output string, _ error) {
		if member != failing || !op.GetGet().GetDiagnose() {
			return nil, "", nil
		}
		w.withLock(func() { outcome, output = w.clusters[member].run(op) })
		o := fromJSON(output)
		o.NestedObject("status")["conditions"] = []any{map[string]any{"type": "Progressing", "status": "False",
			"reason": "ProgressDeadlineExceeded"}}
		outcome.Causes = []*linkv1.Cause{{Type: linkv1.Cause_TYPE_MISSING_CONFIG, Pod: "web-1", Container: "web",
			Message: missingConfig, PodCount: 1}}
		return outcome, toJSON(o), nil
	}
}

// failAfterLastWave deploys in a pipeline of the application "shop", and lets "web" fail Orca's wait. It returns the
// context of Orca's polls and the text of the first response.
func (w *fixture) failAfterLastWave(t *testing.T, commands ...command) (context.Context, string) {
	t.Helper()
	s := deployStage(commands...).inPipeline("pipeline:stage:3")
	s.application = "shop"
	w.mustRollOut(t, s)
	w.reportMissingConfig("shop-01")
	ctx := call.WithCaller(t.Context(), call.Caller{Execution: waitTask})
	_, text := w.readWithApplication(ctx, t, "deployment web")
	return ctx, text
}

func TestStageWait_PlaceholderHasApplicationOfObject(t *testing.T) {
	for name, tt := range map[string]struct {
		web, worker, object, wantApplication string
		wantCause                            bool
	}{
		"application of the pipeline":  {"shop", "shop", "deployment worker", "shop", true},
		"all in another application":   {"billing", "billing", "deployment worker", "billing", true},
		"cause in another application": {"shop", "public", "deployment worker", "public", false},
		"object outside the rollout":   {"billing", "billing", "deployment public", "shop", true},
	} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			ctx, _ := w.failAfterLastWave(t, inApplication(tt.web, applyWeb("1")),
				inApplication(tt.worker, applyCommand(workload("Deployment", "worker", "1"))))
			application, text := w.readWithApplication(ctx, t, tt.object)
			if application != tt.wantApplication {
				t.Errorf("got the application %q, want %q", application, tt.wantApplication)
			}
			expectText(t, text, "FAILED")
			if strings.Contains(text, missingConfig) != tt.wantCause || strings.Contains(text, "web") != tt.wantCause {
				t.Errorf("got %q, want the cause: %t", text, tt.wantCause)
			}
		})
	}
}

func TestStageWait_StoresCause(t *testing.T) {
	runWithFixture(t, "plain manifest", func(t *testing.T, w *fixture) {
		_, text := w.failAfterLastWave(t, inApplication("shop", applyWeb("1")))
		if strings.Count(text, missingConfig) != 1 {
			t.Errorf("got %q, want the cause once", text)
		}
		expectText(t, w.newestRollout(t).Members[1].Reason, "deployment web: failed after the last wave", missingConfig)
	})
	runWithFixture(t, "manifest that embeds a Secret", func(t *testing.T, w *fixture) {
		web := fromJSON(inApplication("shop", applyWeb("1")).stdin)
		web.NestedObject("metadata", "annotations")["template"] = "kind: Secret"
		_, text := w.failAfterLastWave(t, applyCommand(toJSON(web)))
		expectText(t, text, missingConfig)
		if got := w.newestRollout(t).Members[1].Reason; got == "" || strings.Contains(got, missingConfig) {
			t.Errorf("the journal has the reason %q, want one that does not quote the cluster", got)
		}
	})
}

func TestCheckHealth_OmitsReasonsOfOtherApplications(t *testing.T) {
	runWithFixture(t, "same name in another member", func(t *testing.T, w *fixture) {
		w.kubectl("shop-00", inApplication("public", applyWeb(crashingImage)))
		w.kubectl("shop-01", inApplication("billing", applyWeb(crashingImage)))
		w.kubectl("shop-02", inApplication("public", applyWeb(crashingImage)))
		application, text := w.readWithApplication(t.Context(), t, "deployment web")
		if application != "public" || !strings.Contains(text, "shop-02") || strings.Contains(text, "shop-01") {
			t.Errorf("got %q for the application %q, want only the members of \"public\"", text, application)
		}
	})
	runWithFixture(t, "partial rollout of several applications", func(t *testing.T, w *fixture) {
		w.specs[0].SkipDisconnected = true
		w.setConnected("shop-02", false)
		s := deployStage(inApplication("shop", applyCommand(configMap("a", "1"))),
			inApplication("public", applyWeb("1")))
		s.application = "shop"
		w.mustRollOut(t, s)
		w.setConnected("shop-02", true)
		if got := w.readNotices(deckContext(t)); !strings.Contains(got, "2 of 3") || strings.Contains(got, "Skipped") {
			t.Errorf("got %q, want the count without the reasons", got)
		}
	})
}
