package group

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/readiness"
	"github.com/fairlead/fairlead/bridge/internal/group/syncer"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const secretValue = "hunter2"

var applySecret = &linkv1.Operation{Operation: &linkv1.Operation_Apply{Apply: &linkv1.Apply{
	Manifests: []byte(`{"apiVersion":"v1","kind":"Secret","metadata":{"name":"a","namespace":"n"}}`)}}}

func TestJournal_StoresNoClusterMessageForSecrets(t *testing.T) {
	for _, c := range []struct {
		name       string
		failDryRun bool
		summary    string
	}{
		{"dry run fails", true, "1 of 3 clusters rejected the change; nothing was changed"},
		{"second wave fails", false, "stopped in wave 2 of"},
	} {
		runWithFixture(t, c.name, func(t *testing.T, w *fixture) {
			w.intercept = func(member string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
				if member == "shop-01" && (op.GetRehearsal() != nil) == c.failDryRun {
					return serverError("Invalid", "patch: Invalid value: "+secretValue), "", nil
				}
				if op.GetGet() != nil {
					return nil, "", nil
				}
				var output string
				w.withLock(func() { _, output = w.clusters[member].run(op) })
				return &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE, Warnings: []string{secretValue}}, output, nil
			}
			if _, problem := w.run(t, applySecret, true); !strings.Contains(problem, secretValue) {
				t.Errorf("the caller got %q, want the cluster's message", problem)
			}
			if len(w.journal) != 1 {
				t.Fatalf("the journal has %d changes, want 1", len(w.journal))
			}
			for id, change := range w.journal {
				outputs, err := w.groups().journal.DecryptOutputs(change.Rollout)
				must.NoError(t, err)
				stored := change.Plan + string(change.EncryptedDetail)
				if !c.failDryRun {
					stored += outputs.Steps[0].Outcome.String()
				}
				if strings.Contains(stored, secretValue) {
					t.Errorf("the journal holds the value: %s", stored)
				}
				list, err := w.groups().Statuses.Rollouts(t.Context(), "shops", id, 1)
				must.NoError(t, err)
				if reason := list[0].Members[1].Reason; !strings.HasPrefix(reason, "Invalid ") {
					t.Errorf("the failed member has the problem %q, want its status reason", reason)
				}
				if _, problem := w.resumeCommand(t, applySecret, id); !strings.Contains(problem, c.summary) {
					t.Errorf("the resumed change reports %q, want %q", problem, c.summary)
				}
			}
		})
	}
}

func TestJournal_ResumedSecretChangeCountsRedactedFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFixture(30)
		w.specs[0].MaxFailures = 1
		b, ctx := w.newCrashableBridge(t)
		w.intercept = func(member string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			switch {
			case op.GetApply() == nil:
			case member == "shop-01":
				return serverError("Invalid", secretValue), "", nil
			case member == "shop-02":
				time.Sleep(2 * time.Second) // The failure is recorded.
				w.withLock(b.crash)
			}
			return nil, "", nil
		}
		var resume string
		runWithOptions(ctx, b.groups(), applySecret,
			resumable(call.Resumption{SendToken: func(id string) { resume = id }}))
		// A second failure exceeds the limit only if the first failure still counts.
		w.intercept = func(member string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if op.GetApply() != nil && member == "shop-29" {
				return serverError("Invalid", secretValue), "", nil
			}
			return nil, "", nil
		}
		_, problem := w.resumeCommand(t, applySecret, resume)
		if !strings.Contains(problem, "shop-01: Invalid") || w.journal[resume].State != "stopped" {
			t.Errorf("the resumed change is %s and reports %q", w.journal[resume].State, problem)
		}
	})
}

// The caller of a sync did not supply the manifests, so the caller must not see them quoted.
func TestSync_ReportsNoClusterMessageForSecrets(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		if _, problem := w.run(t, applySecret, true); problem != "" {
			t.Fatal(problem)
		}
		w.addMember()
		w.intercept = func(member string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if member != "shop-03" || op.GetGet() != nil {
				return nil, "", nil
			}
			return serverError("Forbidden", "a webhook denied "+secretValue), "", nil
		}
		for _, dryRun := range []bool{true, false} {
			result, err := w.groups().Syncer.Sync(t.Context(), allVisible,
				syncer.Request{Group: "shops", DryRun: dryRun})
			if text := fmt.Sprint(result); err != nil || strings.Contains(text, secretValue) ||
				!strings.Contains(text, "Forbidden") {
				t.Errorf("dry run %t: %s, %v", dryRun, text, err)
			}
		}
	})
}

func TestRollout_FoldsEqualRejections(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.intercept = func(_ string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if op.GetRehearsal() != nil {
				return serverError("Invalid", "type: field is immutable"), "", nil
			}
			return nil, "", nil
		}
		_, problem := w.run(t, applySecret, true)
		expectText(t, problem, "nothing was changed:\n  type: field is immutable in shop-00, shop-01 and shop-02")
	})
}

func TestRollout_OmitsEmbeddedSecretFromStatusInError(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		manifest := strings.Replace(database(crashingImage), `"args"`,
			`"kind":"Secret","stringData":{"password":"`+secretValue+`"},"args"`, 1)
		problem := w.rollOut(t, deployStage(applyCommand(annotated(manifest, readiness.WaitAnnotation, "true"))))
		if strings.Contains(problem, secretValue) || !strings.Contains(problem, "(omitted)") {
			t.Errorf("got %q, want the status without the value", problem)
		}
	})
}

func TestRollout_OmitsSecretFromTruncatedStatus(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		// Package readiness keeps 200 characters at each end of the condition. Both cuts are within the value.
		message := strings.Repeat("x", 178) + " " + secretValue + " and " + secretValue + " " + strings.Repeat("y", 192)
		w.intercept = func(member string, op *linkv1.Operation) (outcome *linkv1.Outcome, output string, _ error) {
			if op.GetGet() != nil {
				w.withLock(func() { outcome, output = w.clusters[member].run(op) })
			}
			return outcome, strings.Replace(output, `"message":"`+secretValue, `"message":"`+message, 1), nil
		}
		manifest := strings.Replace(database(crashingImage), `"args"`,
			`"kind":"Secret","stringData":{"password":"`+secretValue+`"},"args"`, 1)
		problem := w.rollOut(t, deployStage(applyCommand(annotated(manifest, readiness.WaitAnnotation, "true"))))
		expectText(t, problem, "x (omitted)…")
		if strings.Contains(problem, secretValue[len(secretValue)-6:]) {
			t.Errorf("got %q, which has the end of the value", problem)
		}
	})
}
