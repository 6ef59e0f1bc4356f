package console

import (
	"testing"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// The API server accepts a Deployment even if a quota then blocks its pods.
func TestDisplayOutcome_ClaimsOnlyThatAChangeWasAccepted(t *testing.T) {
	for _, c := range []struct {
		operation    *adminv1.Operation
		label, color string
	}{
		{&adminv1.Operation{Mutation: true, Outcome: "succeeded"}, "Accepted", "good"},
		{&adminv1.Operation{Mutation: true, Outcome: "succeeded", Reason: "outdated"}, "Accepted with warning", "fair"},
		{&adminv1.Operation{Mutation: true, Outcome: "failed"}, "Failed", "bad"},
		{&adminv1.Operation{Outcome: "succeeded"}, "Succeeded", "good"},
		{&adminv1.Operation{Outcome: "succeeded", Reason: "outdated"}, "Succeeded with warning", "fair"},
	} {
		outcome := displayOutcome(c.operation)
		if label, color := stateLabel(outcome), outcomeColor(outcome); label != c.label || color != c.color {
			t.Errorf("%v: got %q in %q, want %q in %q", c.operation, label, color, c.label, c.color)
		}
	}
}
