package node

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

const hardenedValues = `
resources: {limits: {cpu: "1"}}
nodeSelector: {pool: system}
tolerations: [{key: dedicated, operator: Exists}]
`

// TestAgentUpgrade_KeepsJoinValues joins two agents with namespaced RBAC to a tainted node, in namespaces with a quota.
func TestAgentUpgrade_KeepsJoinValues(t *testing.T) {
	f := newPodFleet(t, testenv.Options{})
	f.kubectl(t, "default", nil, "taint", "nodes", "--all", "dedicated=system:NoSchedule")
	defer f.kubectl(t, "default", nil, "taint", "nodes", "--all", "dedicated-")
	f.kubectl(t, "default", nil, "label", "nodes", "--all", "pool=system")
	defer f.kubectl(t, "default", nil, "label", "nodes", "--all", "pool-")
	for account, namespaces := range map[string]string{"inside": "[default, inside]", "outside": "[default]"} {
		f.kubectl(t, account, nil, "create", "namespace", account)
		f.kubectl(t, account, nil, "label", "namespace", account, "pod-security.kubernetes.io/enforce=restricted")
		f.kubectl(t, account, nil, "create", "quota", "team", "--hard=limits.cpu=4")
		file := filepath.Join(t.TempDir(), "values.yaml")
		must.NoError(t, os.WriteFile(file, []byte(hardenedValues+"rbac: {namespaces: "+namespaces+"}"), 0o600))
		manifest, err := f.command(t, f.cli, "agent", "join", "--export", "--account", account, "--namespace", account,
			"--create-namespace=false", "--values", file, "--enroll-within", "1h", "--registry", f.env.Node.Registry,
			"--agent-address", f.bridgeAddress).Output()
		must.NoError(t, err)
		asOld := strings.ReplaceAll(string(manifest), "agent:"+currentVersion, "agent:"+oldVersion)
		f.kubectl(t, "", []byte(asOld), "apply", "-f", "-")
		f.kubectl(t, account, nil, "rollout", "status", "deployment", deploymentName(account))
	}
	expectInside, expectOutside := f.remember(t, "inside"), f.remember(t, "outside")
	f.expectUpgrade(t, 6, "upgraded skipped/Forbidden", "*side")
	expectInside(currentVersion)
	expectOutside(oldVersion)
	for _, account := range []string{"inside", "outside"} {
		list, err := f.command(t, f.cli, "account", "list", account).Output()
		if err != nil || !strings.Contains(string(list), "Healthy") {
			t.Errorf("account %s is not healthy: %v\n%s", account, err, list)
		}
	}
}
