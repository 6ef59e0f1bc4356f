package accountsapi

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestCacheFindings_ExplainFixedIDLimit(t *testing.T) {
	findings := cacheFindings(accounts.Account{LocalSessionIDs: []string{"s"}, Facts: &linkv1.Facts{
		CacheProblems: []*linkv1.CacheProblem{{ReasonCode: string(reasoncode.ResourcesOmitted)}}}})
	if len(findings) != 1 {
		t.Fatalf("got %d findings, want 1", len(findings))
	}
	for _, want := range []string{"cannot be raised", "shorter account"} {
		if !strings.Contains(findings[0].Fix, want) {
			t.Errorf("the fix %q lacks %q", findings[0].Fix, want)
		}
	}
}
