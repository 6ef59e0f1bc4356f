package install

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/internal/testing/must"
)

func readFile(t *testing.T, file string) string {
	t.Helper()
	content, err := os.ReadFile(file)
	must.NoError(t, err)
	return string(content)
}

// apply runs the real `kubectl apply -f -` as a cluster administrator.
func (x *fixture) apply(t *testing.T, all []*object) {
	t.Helper()
	var manifests bytes.Buffer
	for _, o := range all {
		text, err := yaml.Marshal(o.Object)
		must.NoError(t, err)
		manifests.WriteString("---\n" + string(text))
	}
	cmd := exec.CommandContext(t.Context(), x.env.Kubectl, "--kubeconfig", x.env.Clusters[0].Kubeconfig, "apply",
		"--server-side", "--force-conflicts", "-f", "-")
	cmd.Stdin = &manifests
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

// buildAgentKustomization fills in an account's configuration as the comment in the mode's kustomization describes, and
// builds the kustomization.
func buildAgentKustomization(t *testing.T, x *fixture, mode, account string) ([]byte, error) {
	t.Helper()
	token, pin := createToken(t, x.admin, account)
	root := t.TempDir()
	must.NoError(t, os.CopyFS(root, os.DirFS(filepath.Join(agentDeployDir, "kustomize"))))
	config := filepath.Join(root, mode, "fairlead-agent.yml")
	text := strings.NewReplacer("BRIDGE:9091", x.bridge.Agents, "spin-clouddriver-grpc:9091", x.bridge.Agents,
		"PIN", pin, "CLUSTER", account).Replace(readFile(t, config))
	must.NoError(t, os.WriteFile(config, []byte(text), 0o644))
	must.NoError(t, os.WriteFile(filepath.Join(root, mode, "token"), []byte(token), 0o600))
	if kubeconfigs := filepath.Join(root, mode, "kubeconfigs"); mode != "agent" {
		must.NoError(t, os.WriteFile(filepath.Join(kubeconfigs, account), x.adminKubeconfig(t), 0o600))
		file := filepath.Join(root, mode, "kustomization.yaml")
		must.NoError(t, os.WriteFile(file,
			[]byte(strings.ReplaceAll(readFile(t, file), "kubeconfigs/CLUSTER", "kubeconfigs/"+account)), 0o644))
	}
	x.apply(t, renderObjects(t, func() ([]byte, error) { return Kustomize(filepath.Join(root, "namespace")) }))
	return Kustomize(filepath.Join(root, mode))
}

// adminKubeconfig returns an administrator's kubeconfig that an agent can use to reach the cluster.
func (x *fixture) adminKubeconfig(t *testing.T) []byte {
	t.Helper()
	config, err := clientcmd.LoadFromFile(x.env.Clusters[0].Kubeconfig)
	must.NoError(t, err)
	must.NoError(t, clientcmdapi.FlattenConfig(config))
	if x.apiServer != "" {
		for _, cluster := range config.Clusters {
			cluster.Server, cluster.TLSServerName = x.apiServer, ""
		}
	}
	content, err := clientcmd.Write(*config)
	must.NoError(t, err)
	return content
}
