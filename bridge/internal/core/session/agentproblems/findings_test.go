package agentproblems

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestDescribeProblem_AdvisesJoiningOnlyForLostIdentity(t *testing.T) {
	for code, want := range map[reasoncode.Code]bool{reasoncode.Missing: true, reasoncode.Mismatch: false} {
		f := describeProblem(&linkv1.Problem{Type: linkv1.Problem_TYPE_STORED_IDENTITY, ReasonCode: string(code)})
		if f.Fix == "" || strings.Contains(f.Fix, "agent join") != want {
			t.Errorf("%s: got %q", code, f.Fix)
		}
	}
}
