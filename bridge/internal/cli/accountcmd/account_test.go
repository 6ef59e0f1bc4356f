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

func TestPrintSettings_NamesInheritedSettingsAndHidesOverriddenValues(t *testing.T) {
	const unset = `"unsetSettings": ["kinds", "namespaces", "omitNamespaces", "permissions"]`
	const source = `"inherited": {"environment": "old", "namespaces": ["a"], "kinds": ["pod"]}`
	for declaration, want := range map[string]string{
		`{"environment": "e", ` + unset + `}`: "SETTINGS\t" + `{"environment":"e"}` + "\n",
		`{"environment": "e", "namespaces": ["a"], ` + unset + `, ` + source + `}`: "SETTINGS\t" +
			`{"environment":"e","namespaces":["a"]}` + "\nINHERITED\tnamespaces\n",
	} {
		var out strings.Builder
		printSettings(&out, declaration)
		if out.String() != want {
			t.Errorf("got %q, want %q", &out, want)
		}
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
