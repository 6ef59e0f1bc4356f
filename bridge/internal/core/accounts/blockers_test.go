package accounts

import (
	"net/http"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestExplainFailure_SuspectsWebhooksFirstAfterATimeout(t *testing.T) {
	for status, wantFix := range map[uint32]string{
		http.StatusGatewayTimeout: "look for a slow admission webhook",
		http.StatusBadGateway:     "check the API server",
	} {
		change := explainFailure(true, &linkv1.Failure{Cause: linkv1.Failure_CAUSE_SERVER, Code: status})
		if code := change.GetReasonCode(); code != string(reasoncode.RequestFailed) {
			t.Errorf("status %d: got the reason code %q", status, code)
		}
		if !strings.HasPrefix(change.GetFix(), wantFix) {
			t.Errorf("status %d: the fix %q does not start with %q", status, change.GetFix(), wantFix)
		}
	}
}
