package compat

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// firstRelease is an application in the default namespace. NAME stands for the name of its resources.
const firstRelease = `{"apiVersion":"v1","kind":"Service","metadata":{"name":"NAME"},
"spec":{"selector":{"app":"NAME"},"ports":[{"port":80}]}}
{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"NAME"}}
{"apiVersion":"v1","kind":"Secret","metadata":{"name":"NAME"}}
{"apiVersion":"v1","kind":"ServiceAccount","metadata":{"name":"NAME"}}
{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":"NAME"},
"spec":{"selector":{"matchLabels":{"app":"NAME"}},
"template":{"metadata":{"labels":{"app":"NAME"}},"spec":{"serviceAccountName":"NAME","containers":[{"name":"web",
"image":"web:1","envFrom":[{"configMapRef":{"name":"NAME"}},{"secretRef":{"name":"NAME"}}]}]}}}}`

// groupUpgrade is an installation with groups that release 0.3.0 has created.
type groupUpgrade struct {
	*testenv.Env

	// cli is the program that run starts.
	cli string
}

func TestUpgrade_KeepsGroupsOf030Working(t *testing.T) {
	released := buildRelease(t, "0.3.0")
	current, dir, links := testenv.Programs(t), t.TempDir(), map[string]string{}
	for _, program := range []string{testenv.BridgeProgram, testenv.AgentProgram} {
		must.NoError(t, testenv.ReplaceSymlink(released[program], dir, program))
		links[program] = filepath.Join(dir, program)
	}
	u := groupUpgrade{cli: released[testenv.CLIProgram], Env: testenv.UpForTest(t, testenv.Options{
		Clouddriver: testenv.NoClouddriver, WithoutKubectl: true, Cluster: testenv.EmbeddedCluster, Programs: links})}
	for name, waves := range map[string]string{
		"first": `[1]`, "quick": `[{"size":1,"soak":"0s"}]`, "soaking": `[{"size":1,"soak":"1s"}]`,
	} {
		u.run(t, `{"accounts":["*"],"waves":`+waves+`}`, "group set "+name+" -f -", 0)
	}
	name := u.deployFirstRelease(t)

	check := exec.CommandContext(t.Context(), current[testenv.CLIProgram], "upgrade", "check",
		"--config", filepath.Join(filepath.Dir(u.Bridges[0].AdminTokenFile), "fairlead-bridge.yml"))
	out, err := check.CombinedOutput()
	t.Logf("fairlead upgrade check:\n%s", out)
	if text := strings.Join(strings.Fields(string(out)), " "); err != nil ||
		!strings.Contains(text, "after the upgrade, the first wave soaks") ||
		!strings.Contains(text, "these groups: first, quick") || strings.Contains(text, "soaking") {
		t.Errorf("got error %v, want success and the groups without a soak", err)
	}

	for _, c := range [][2]string{{"bridge", testenv.BridgeProgram}, {"agent", testenv.AgentProgram}} {
		must.NoError(t, testenv.ReplaceSymlink(current[c[1]], dir, c[1]))
		must.NoError(t, u.Restart(must.Context(t, 3*time.Minute), c[0], 0, false))
	}
	t.Run("a command with a short timeout", func(t *testing.T) {
		u.run(t, strings.ReplaceAll(firstRelease, "NAME", "quick"), "kubectl --timeout 30s quick -- apply -f -", 1,
			"the soak times add up to 1m0s")
	})
	t.Run("the rollback of a first release", func(t *testing.T) {
		u.cli = current[testenv.CLIProgram]
		u.rollBackFirstRelease(t, name)
	})
}

// deployFirstRelease returns the name of an application whose ReplicaSet is from the same second as its Deployment,
// which is the usual case. The stored state of 0.3.0 cannot show that the rollout created such a ReplicaSet.
func (u groupUpgrade) deployFirstRelease(t *testing.T) string {
	kube, err := u.Kube(0)
	must.NoError(t, err)
	for n := range 10 {
		name := fmt.Sprint("web-", n)
		u.run(t, strings.ReplaceAll(firstRelease, "NAME", name), "kubectl first -- apply -f -", 0)
		d, err := kube.AppsV1().Deployments("default").Get(t.Context(), name, metav1.GetOptions{})
		must.NoError(t, err)
		sets, err := kube.AppsV1().ReplicaSets("default").List(t.Context(),
			metav1.ListOptions{LabelSelector: "app=" + name})
		if must.NoError(t, err); sets.Items[0].CreationTimestamp.Equal(&d.CreationTimestamp) {
			return name
		}
	}
	t.Fatal("no ReplicaSet is from the same second as its Deployment")
	return ""
}

func (u groupUpgrade) rollBackFirstRelease(t *testing.T, name string) {
	const nextStep = "delete the kept resources that you do not need"
	expectResources := func(code int) {
		t.Helper()
		for _, kind := range []string{"deployment", "service", "configMap", "secret", "serviceAccount"} {
			u.run(t, "", "kubectl "+u.Clusters[0].Account+" -- -o json get "+kind+" "+name, code)
		}
	}
	u.run(t, "", "group rollback first --yes", 1, "rollback incomplete",
		"may have existed before the rollout", nextStep)
	expectResources(0)
	u.awaitIncompleteRollbacks(t, 1)
	u.run(t, "", "status", 0, `group "first": rollout`, nextStep)
	u.run(t, "", "group sync first --dry-run", 1, "its last rollback is incomplete")

	u.run(t, "", "kubectl "+u.Clusters[0].Account+" -- delete deployment/"+name+" --cascade=foreground", 0)
	u.run(t, "", "group rollback first --yes", 0, "rolled back 1 of 1")
	expectResources(1)
	u.awaitIncompleteRollbacks(t, 0)
}

func (u groupUpgrade) awaitIncompleteRollbacks(t *testing.T, count int) {
	t.Helper()
	want := fmt.Sprintf("fairlead_bridge_group_rollbacks_incomplete{state=\"failed\"} %d\n", count)
	must.NoError(t, testenv.Wait(must.Context(t, 2*time.Minute), func(ctx context.Context) error {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, u.Bridges[0].Metrics, nil)
		must.NoError(t, err)
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		page, err := io.ReadAll(response.Body)
		if err == nil && !strings.Contains(string(page), want) {
			err = fmt.Errorf("the metrics (%s) lack %s", response.Status, want)
		}
		return err
	}))
}

// run runs the CLI, and checks its exit code and output.
func (u groupUpgrade) run(t *testing.T, stdin, arguments string, code int, texts ...string) {
	t.Helper()
	command := exec.CommandContext(must.Context(t, 3*time.Minute), u.cli, append([]string{
		"--bridge", u.Bridges[0].Admin, "--token-file", u.Bridges[0].AdminTokenFile}, strings.Fields(arguments)...)...)
	command.Stdin = strings.NewReader(stdin)
	out, err := command.CombinedOutput()
	if err != nil && !errors.As(err, new(*exec.ExitError)) {
		t.Fatal(err)
	}
	t.Logf("$ fairlead %s\n%s", arguments, out)
	if got := command.ProcessState.ExitCode(); got != code {
		t.Fatalf("fairlead %s: got exit code %d, want %d", arguments, got, code)
	}
	for _, text := range texts {
		if !strings.Contains(strings.Join(strings.Fields(string(out)), " "), text) {
			t.Errorf("fairlead %s: the output lacks %q", arguments, text)
		}
	}
}
