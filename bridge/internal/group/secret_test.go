package group

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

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
		{"dry run fails", true, "1 of 3 clusters refuse this, and nothing was changed"},
		{"second wave fails", false, "stopped after wave 2 of"},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld(3)
			w.answers = func(member string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
				if member == "shop-01" && (op.GetRehearsal() != nil) == c.failDryRun {
					return refuses("Invalid", "patch: Invalid value: "+secretValue), "", nil
				}
				return &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE, Warnings: []string{secretValue}}, "", nil
			}
			if _, problem := w.run(t, applySecret, true); !strings.Contains(problem, secretValue) {
				t.Errorf("the caller got %q, want the cluster's message", problem)
			}
			if len(w.journal) != 1 {
				t.Fatalf("the journal has %d changes, want 1", len(w.journal))
			}
			for id, change := range w.journal {
				first, err := w.groups().firstAnswer(&change)
				if err != nil {
					t.Fatal(err)
				}
				stored := fmt.Sprint(change.Plan, w.parts[id])
				if first != nil {
					stored += first.outcome.String()
				}
				if strings.Contains(stored, secretValue) {
					t.Errorf("the journal holds the value: %s", stored)
				}
				if part := w.parts[id]["shop-01"]; !c.failDryRun && !strings.HasPrefix(part, "Invalid ") {
					t.Errorf("the failed member has the problem %q, want its status reason", part)
				}
				if _, problem := w.again(t, applySecret, id); !strings.Contains(problem, c.summary) {
					t.Errorf("the resumed change reports %q, want %q", problem, c.summary)
				}
			}
		})
	}
}

func TestJournal_ResumedSecretChangeCountsRedactedFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(30)
		resume := w.dies(t, applySecret, "shop-02")
		w.parts[resume]["shop-01"] = "Invalid (details omitted: may contain Secret data)"
		_, problem := w.again(t, applySecret, resume)
		if !strings.Contains(problem, "shop-01: Invalid") || w.journal[resume].State != string(stopped) {
			t.Errorf("the resumed change is %s and reports %q", w.journal[resume].State, problem)
		}
	})
}

// The caller of a sync did not supply the manifests, so the caller must not see them quoted.
func TestSync_ReportsNoClusterMessageForSecrets(t *testing.T) {
	w := newWorld(1)
	if _, problem := w.run(t, applySecret, true); problem != "" {
		t.Fatal(problem)
	}
	w.answers = func(_ string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
		if op.GetGet() != nil {
			return refuses("NotFound", "not found"), "", nil
		}
		return refuses("Forbidden", "a webhook denied "+secretValue), "", nil
	}
	for _, dryRun := range []bool{true, false} {
		result, _, _, err := w.groups().Sync(t.Context(), "shops", nil, dryRun)
		if text := fmt.Sprint(result); err != nil || strings.Contains(text, secretValue) ||
			!strings.Contains(text, "Forbidden") {
			t.Errorf("dry run %t: %s, %v", dryRun, text, err)
		}
	}
}
