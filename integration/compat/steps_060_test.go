package compat

import (
	"encoding/json"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// installOf050 is an installation of release 0.5.0 to which the required upgrade steps of 0.6.0 apply.
type installOf050 struct {
	*releasedInstall

	// ownOnlyAgent has dynamicAccountsEnabled: false, and dynamicOnlyAgent has kubernetes.dynamicAccountsOnly: true.
	ownOnlyAgent, dynamicOnlyAgent int
	manager                        user
	managersToken                  token
}

func TestRequiredSteps_Of060(t *testing.T) {
	t.Parallel()
	i := startInstallOf050(t)
	out := i.runUpgradeCheck(t)
	for _, want := range []string{"dynamicAccountsEnabled: false", "dynamicAccountsOnly: true", i.managersToken.ID} {
		if !strings.Contains(out, want) {
			t.Errorf("the output lacks %q", want)
		}
	}

	i.replaceBridge(t, testenv.Programs(t))
	t.Run("remove the ignored settings", i.removeIgnoredSettings)
	t.Run("replace a manager's token", i.replaceManagersToken)
	t.Run("select the context", i.selectAgentContext)
	t.Run("print a Secret", i.printSecretAsJSON)
}

func startInstallOf050(t *testing.T) *installOf050 {
	i := &installOf050{releasedInstall: startReleasedInstall(t, "0.5.0", testenv.DefaultDatabase())}
	i.ownOnlyAgent = i.startEdgeAgent(t, object{"dynamicAccountsEnabled": false})
	i.dynamicOnlyAgent = i.startAgent(t,
		object{"kubernetes": object{"dynamicAccountsOnly": true, "accounts": i.declaredAccounts()}})
	i.operator.run(t, "", "account add dynamic --zone edge --kubeconfig "+i.Clusters[0].Kubeconfig)
	i.awaitDeploys(t, "dynamic", "declared")

	i.operator.run(t, `{"accounts":["*-prod"]}`, "group set prod -f -")
	i.manager = i.operator
	i.manager.tokenFile = i.operator.createToken(t, "--role account-manager --accounts shop-*").File
	i.managersToken = i.manager.createToken(t, "--accounts shop-*")
	return i
}

// startEdgeAgent returns the index of a new agent whose token and zone allow the account "dynamic".
func (i *installOf050) startEdgeAgent(t *testing.T, settings object) int {
	enrollment := i.operator.createToken(t, "--accounts edge,dynamic")
	n, err := i.JoinConfiguredAgent(must.Context(t, commandTimeout), func(config object) {
		config["zoneId"] = "edge"
		config["clouddriver"].(object)["auth"] = object{"tokenFile": enrollment.File}
		account := object{"name": "edge", "kubeconfigFile": i.Clusters[0].Kubeconfig}
		config["kubernetes"] = object{"accounts": []any{account}}
		maps.Copy(config, settings)
	})
	must.NoError(t, err)
	return n
}

func (i *installOf050) declaredAccounts() []any {
	return []any{object{"name": "declared", "kubeconfigFile": i.Clusters[0].Kubeconfig}}
}

func (i *releasedInstall) awaitDeploys(t *testing.T, accounts ...string) {
	for _, account := range accounts {
		i.operator.awaitOutput(t, "account show -o json "+account, `"connected"`)
	}
	i.operator.deploy(t, accounts...)
}

func (i *installOf050) removeIgnoredSettings(t *testing.T) {
	i.restartAgent(t, i.ownOnlyAgent)
	i.restartAgent(t, i.dynamicOnlyAgent)
	i.operator.awaitOutput(t, "status", "account declared: the agent ignores this account")
	i.operator.awaitOutput(t, "status", "because it has dynamicAccountsEnabled: false")

	i.stopAgent(t, i.ownOnlyAgent)
	i.stopAgent(t, i.dynamicOnlyAgent)
	i.startEdgeAgent(t, nil)
	i.startAgent(t, object{"kubernetes": object{"accounts": i.declaredAccounts()}})
	i.awaitDeploys(t, "dynamic", "declared")
}

func (i *installOf050) replaceManagersToken(t *testing.T) {
	i.manager.createToken(t, "--accounts shop-*")
	i.operator.run(t, "", "token revoke "+i.managersToken.ID)
	if out := i.runUpgradeCheck(t); strings.Contains(out, "can still receive the Secrets") {
		t.Error("the check still reports a token")
	}
}

func (i *installOf050) selectAgentContext(t *testing.T) {
	type method struct{ Name, Script string }
	var joined struct{ InstallMethods []method }
	join := exec.CommandContext(t.Context(), i.operator.cli, "--bridge", i.operator.bridge,
		"--token-file", i.operator.tokenFile, "agent", "join", "--account", "joined", "-o", "json",
		"--agent-address", i.Bridges[0].Agents, "--registry", "registry.example.com/fairlead")
	out, err := join.Output()
	must.NoError(t, err)
	must.NoError(t, json.Unmarshal(out, &joined))
	n := slices.IndexFunc(joined.InstallMethods, func(m method) bool { return m.Name == "kubectl" })
	if n < 0 {
		t.Fatal("there is no script for kubectl")
	}
	path := pathWithKubectl(t, testenv.ImageKubectlProgram(t))
	runScript := func(variables ...string) ([]byte, error) {
		script := exec.CommandContext(t.Context(), "sh", "-c", joined.InstallMethods[n].Script)
		script.Env = append(variables, path, "HOME="+t.TempDir())
		return script.CombinedOutput()
	}

	if out, err := runScript("KUBECONFIG=" + i.Clusters[0].Kubeconfig); err != nil {
		t.Errorf("with a single context: %v: %s", err, out)
	}
	twoContexts := "KUBECONFIG=" + i.writeKubeconfig(t, func(config *clientcmdapi.Config) {
		config.Contexts["target"] = config.Contexts[config.CurrentContext]
	})
	if out, err := runScript(twoContexts); err == nil || !strings.Contains(string(out), "set AGENT_CONTEXT") {
		t.Errorf("without the step: %v: %s", err, out)
	}
	if out, err := runScript(twoContexts, "AGENT_CONTEXT=target"); err != nil {
		t.Errorf("with the step: %v: %s", err, out)
	}
}

// pathWithKubectl returns a PATH variable that finds the given kubectl first.
func pathWithKubectl(t *testing.T, kubectl string) string {
	dir := t.TempDir()
	must.NoError(t, os.Symlink(kubectl, filepath.Join(dir, "kubectl")))
	return "PATH=" + dir + string(os.PathListSeparator) + os.Getenv("PATH")
}

func (i *installOf050) printSecretAsJSON(t *testing.T) {
	const value = "c2VjcmV0"
	const secret = `{"apiVersion":"v1","kind":"Secret","metadata":{"name":"web"},"data":{"key":"` + value + `"}}`
	apply := "kubectl " + i.Clusters[0].Account + " -- -n default apply -f -"
	if out := i.operator.run(t, secret, apply); strings.Contains(out, value) {
		t.Errorf("the output has the value without the step: %s", out)
	}
	if out := i.operator.run(t, secret, apply+" -o json"); !strings.Contains(out, value) {
		t.Errorf("the output lacks the value: %s", out)
	}
}

// The test follows "Roll back to 0.5.0" in CHANGELOG.md for an account that has no built-in definition.
func TestRollbackTo050_NeverRedirectsADeploy(t *testing.T) {
	t.Parallel()
	i := startReleasedInstall(t, "0.6.0", testenv.DefaultDatabase())
	kube, err := i.Kube(0)
	must.NoError(t, err)
	deploy := func(name string) error {
		_, err := i.operator.try(t.Context(), `{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"`+name+`"}}`,
			"kubectl shop -- apply -f -")
		return err
	}
	expectInDefault := func(name string) {
		t.Helper()
		i.operator.awaitOutput(t, "account show -o json shop", `"connected"`)
		must.NoError(t, deploy(name))
		_, err := kube.CoreV1().ConfigMaps("default").Get(t.Context(), name, metav1.GetOptions{})
		must.NoError(t, err)
	}
	kubeconfigIn := func(namespace string) string {
		return i.writeKubeconfig(t, func(c *clientcmdapi.Config) { c.Contexts[c.CurrentContext].Namespace = namespace })
	}
	startAgent := func(account object) int {
		account["name"] = "shop"
		return i.startAgent(t, object{"kubernetes": object{"accounts": []any{account}}})
	}
	agent := startAgent(object{"kubeconfigFile": kubeconfigIn("kube-public"), "defaultNamespace": "default"})
	expectInDefault("before")

	i.replaceBridge(t, buildRelease(t, "0.5.0"))
	expectInDefault("with-newer-agent")

	i.restartAgent(t, agent)
	if deploy("with-setting") == nil {
		t.Error("an older agent deployed for an account with defaultNamespace")
	}

	i.stopAgent(t, agent)
	startAgent(object{"kubeconfigFile": kubeconfigIn("default")})
	expectInDefault("with-kubeconfig")
}
