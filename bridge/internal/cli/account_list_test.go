package cli

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func sampleAccounts() []*adminv1.Account {
	prod := map[string]string{"env": "prod"}
	return []*adminv1.Account{
		{Name: "dev", State: "connected", Health: "healthy"},
		{Name: "prod-ap", State: "connected", Health: "degraded", Problem: "forbidden", Labels: prod,
			Freeze: &adminv1.Freeze{Reason: "audit"}},
		{Name: "prod-eu", State: "connected", Health: "healthy", Labels: prod},
		{Name: "prod-us", State: "stale", Health: "disconnected", Labels: prod},
		{Name: "spare", State: "inactive", Health: "paused"},
	}
}

func TestAccountList_Filters(t *testing.T) {
	t.Parallel()
	(&fakeBridge{accounts: sampleAccounts()}).start(t)
	for args, want := range map[string]string{
		"":                                   "dev\nprod-ap\nprod-eu\nprod-us\nspare\n",
		"dev *-eu":                           "dev\nprod-eu\n",
		"--state Degraded,DISCONNECTED":      "prod-ap\nprod-us\n",
		"--state stale --state inactive":     "prod-us\nspare\n",
		"--state frozen":                     "prod-ap\n",
		"-l env!=prod":                       "dev\nspare\n",
		"*-eu *-us dev -l env --state stale": "prod-us\n",
		"none":                               "",
	} {
		expectExactOutput(t, "account list -o name "+args, want)
	}
	for _, format := range []string{"json", "yaml", "wide"} {
		out := expectOutput(t, "account list --state stale -o "+format, 0, "prod-us")
		if strings.Contains(out, "prod-eu") {
			t.Errorf("-o %s ignores the filter", format)
		}
	}
	expectOutput(t, "account list none", 0, "No accounts match the filters.")
	expectOutput(t, "account list --state sick", cmdutil.ExitUsage, `unknown state "sick"`, "degraded", "released")
	expectOutput(t, "account list -l =", cmdutil.ExitUsage, "invalid label selector")
}

func TestAccountList_SeparatesHealthFromConnection(t *testing.T) {
	t.Parallel()
	(&fakeBridge{accounts: sampleAccounts()}).start(t)
	out := expectOutput(t, "account list -o wide", 0, "ACCOUNT HEALTH CONNECTION", "REASON prod-ap Degraded Connected",
		"forbidden; frozen until", "env=prod the agent is not connected", "spare Paused Not assigned")
	if strings.Contains(out, "stale") {
		t.Error(`the table shows "stale"`)
	}
	expectOutput(t, "account list -o yaml", 0, "state: stale")
	expectOutput(t, "status", 0, "ACCOUNTS 5 Disconnected 1 (prod-us) Degraded 1 (prod-ap) Paused 1 (spare) Healthy 2")
}

func TestOutputName_IsRejectedBeforeTheCommandRuns(t *testing.T) {
	t.Parallel()
	setEnv(t, "FAIRLEAD_BRIDGE", stoppedServerURL(t))
	expectOutput(t, "account remove prod --yes -o name", cmdutil.ExitUsage,
		`"fairlead account remove" does not support the format "name"`)
}
