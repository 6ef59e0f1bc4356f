package install

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// testGuideTokens installs the agents of the adoption and migration guides in one namespace. Each agent must bind its
// token, and connect again after a restart.
func (x *fixture) testGuideTokens(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("needs root: to mount a pod's service account")
	}
	const namespace, migration = "guide-tokens", "docs/guides/migrate-from-armory.md"
	chart, err := filepath.Abs(chartDirectory)
	must.NoError(t, err)
	x.createNamespace(t, namespace)
	_, pin := createToken(t, x.admin, "nobody")
	local := strings.NewReplacer(`"oci://$REGISTRY/charts/fairlead-agent"`, chart, "-n spinnaker", "-n "+namespace,
		"spin-clouddriver-grpc.spinnaker.svc:9091", x.bridge.Agents, "rm token.json", "jq -r .id token.json",
		"-f values.yaml", fmt.Sprintf("-f values.yaml --set bridge.address=%s,bridge.caPin=%s", x.bridge.Agents, pin))
	for name, script := range map[string]string{
		"fairlead-agent-adopted": indentedBlock(t, "docs/reference/dynamic-accounts.md", "token create"),
		"fairlead-agent": "echo 'config: {kubernetes: {accounts: [{name: staging, serviceAccount: true}]}}' | " +
			"fairlead migrate values - >values.yaml\n" + indentedBlock(t, migration, "token create --accounts") +
			indentedBlock(t, migration, "helm upgrade"),
	} {
		output := strings.Fields(x.shell(t, local.Replace(script)))
		for _, process := range []string{"first", "second"} {
			t.Run(name+" "+process, func(t *testing.T) {
				a := x.joinedPod(t, namespace, name)
				a.useInClusterConfig(x.env, name)
				a.run()
			})
		}
		if line := x.shell(t, "fairlead token list | grep "+output[len(output)-1]); !strings.Contains(line, " bound") {
			t.Errorf("%s: the token is not bound: %s", name, line)
		}
	}
	x.shell(t, "kubectl -n "+namespace+" create serviceaccount armory\nSERVICE_ACCOUNT=armory\n"+
		local.Replace(strings.ReplaceAll(indentedBlock(t, migration, "create role "), "spinnaker:", namespace+":"))+
		"kubectl auth can-i update secret/fairlead-agent-token -n "+namespace+
		" --as=system:serviceaccount:"+namespace+":armory")
}
