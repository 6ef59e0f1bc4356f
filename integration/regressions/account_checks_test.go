package regressions

import (
	"testing"
	"time"
)

func TestAccountChecks_ReachEveryBridgeWithoutDeploy(t *testing.T) {
	f := startListingFixture(t, map[string]any{"namespaces": []string{"default", "shop"}})
	expect := func(command string, patterns ...string) {
		t.Helper()
		start := time.Now()
		f.awaitOutput(0, command, patterns...)
		output := f.awaitOutput(1, command, patterns...)
		t.Logf("after %s:\n%s", time.Since(start).Round(time.Second), output)
	}
	expect("status", "has no namespace shop")
	expect("account show ACCOUNT", `HEALTH +Healthy`, "has no namespace shop")

	f.kubectl("", "create", "namespace", "shop")
	f.kubectl("", "create", "clusterrole", "reader", "--verb=get,list,watch", "--resource=*.*")
	f.kubectl("", "create", "clusterrolebinding", "reader", "--clusterrole=reader",
		"--serviceaccount=kube-system:fairlead-agent")
	f.kubectl("", "delete", "clusterrolebinding", "fairlead-agent")
	expect("status", "lost permissions in namespaces default, shop")

	for range 4 {
		f.restartAgent()
		f.awaitOutput(0, "account list", `\bConnected`)
	}
	expect("account show ACCOUNT", `HEALTH +Degraded`, "lost permissions", "keeps restarting")

	f.awaitOutput(1, "account acknowledge ACCOUNT", "Accepted")
	expect("account show ACCOUNT", `HEALTH +Healthy`, `PROBLEMS +none`)
}
