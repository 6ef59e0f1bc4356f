package accountcmd

import (
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func TestPrintAccount_DoesNotClaimThatDisconnectedAccountIsSynced(t *testing.T) {
	var out strings.Builder
	account := &adminv1.Account{Name: "prod", State: "stale"}
	printAccount(&cmdutil.Options{}, &out, &adminv1.GetAccountResponse{Account: account}, time.Now())
	if !strings.Contains(out.String(), "KINDS PENDING\tunknown\n") {
		t.Errorf("got %s", &out)
	}
}

func TestPrintAccount_SuggestsAnotherBridgeOnlyIfKindsCanBeKnown(t *testing.T) {
	for code, want := range map[string]bool{"": true, "ListFailed": true, "Unreachable": false, "Unauthorized": false} {
		var out strings.Builder
		account := &adminv1.Account{Name: "prod", State: "connected", ProblemCode: code}
		printAccount(&cmdutil.Options{}, &out, &adminv1.GetAccountResponse{Account: account}, time.Now())
		if got := strings.Contains(out.String(), "against the bridge that caches"); got != want {
			t.Errorf("problem %q: suggests another bridge = %v, want %v", code, got, want)
		}
	}
}
