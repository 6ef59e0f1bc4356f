package install

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/fairlead/fairlead/internal/testing/fakekubelet"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	"github.com/fairlead/fairlead/testenv"
)

const (
	installGuide = "docs/guides/install.md"
	// guideAccount is the name of the account, and of its kubeconfig context, in the install guide.
	guideAccount = "prod-eu"
)

// quickstart runs the commands of the install guide as they are printed, in a directory outside the repository.
type quickstart struct {
	t *testing.T
	// dir is the user's working directory. The user's spinnaker-kustomize is next to it.
	dir       string
	namespace string
	// steps are the guide's commands.
	steps   []string
	env     []string
	bridges string
	config  *clientcmdapi.Config
	// database and cache select Clouddriver's storage, as in testenv.Options.
	database, cache string
	// bridgeDatabase is passed to spinnakerPod.
	bridgeDatabase string
}

// newQuickstart applies the user's Spinnaker to a namespace, which is also the namespace of the current context.
func newQuickstart(t *testing.T, dir, namespace, registry string) *quickstart {
	t.Helper()
	q := prepareQuickstart(t, testenv.Kube(t).Kubeconfig, dir, namespace, registry)
	q.applyBase()
	return q
}

// prepareQuickstart creates the user's kubeconfig and spinnaker-kustomize.
func prepareQuickstart(t *testing.T, kubeconfig, dir, namespace, registry string) *quickstart {
	t.Helper()
	steps, _ := splitInstallGuide(t)
	tools := t.TempDir()
	must.NoError(t, os.Symlink(testenv.Program(t, testenv.KubectlProgram), filepath.Join(tools, "kubectl")))
	q := &quickstart{t: t, dir: dir, namespace: namespace, steps: steps, config: clientcmdapi.NewConfig(),
		bridges: fmt.Sprintf("127.0.0.1:%d", testenv.FreePort(t))}
	q.env = append(userEnvironment(), "PATH="+tools+":"+os.Getenv("PATH"), "KUBECONFIG="+q.kubeconfig(),
		"REGISTRY="+registry, "BRIDGES="+q.bridges, "AGENT_NETWORK=127.0.0.0/8", "AGENT_CONTEXT=spinnaker")
	q.config.CurrentContext = "spinnaker"
	q.addContext("spinnaker", kubeconfig, namespace)

	must.NoError(t, os.CopyFS(filepath.Join(dir, "../spinnaker-kustomize"), os.DirFS(kustomizeBase)))
	q.editBase("kustomization.yml", "namespace: spinnaker", "namespace: "+namespace)
	return q
}

// editBase replaces text in a file of the user's spinnaker-kustomize.
func (q *quickstart) editBase(name, from, to string) {
	q.t.Helper()
	file := filepath.Join(q.dir, "../spinnaker-kustomize", name)
	content := readFile(q.t, file)
	if !strings.Contains(content, from) {
		q.t.Fatalf("%s does not contain %q", name, from)
	}
	must.NoError(q.t, os.WriteFile(file, []byte(strings.ReplaceAll(content, from, to)), 0o600))
}

func (q *quickstart) applyBase() {
	q.t.Helper()
	q.shell("kubectl create namespace " + q.namespace + " && kubectl apply -k ../spinnaker-kustomize")
}

// userEnvironment returns the environment without the variables of an outer make, and without any that would tell the
// CLI where the bridge is.
func userEnvironment() []string {
	omitted := regexp.MustCompile(`^(MAKE|MFLAGS=|ONLY=|DIST=|COSIGN_|FAIRLEAD_(BRIDGE|ADMIN|PIN|CA_))`)
	return slices.DeleteFunc(os.Environ(), omitted.MatchString)
}

func (q *quickstart) kubeconfig() string { return filepath.Join(q.dir, "../kubeconfig") }

// addContext adds the current context of a kubeconfig file to the user's kubeconfig.
func (q *quickstart) addContext(name, file, namespace string) {
	q.t.Helper()
	from, err := clientcmd.LoadFromFile(file)
	must.NoError(q.t, err)
	must.NoError(q.t, clientcmdapi.FlattenConfig(from))
	current := from.Contexts[from.CurrentContext]
	q.config.Clusters[name], q.config.AuthInfos[name] = from.Clusters[current.Cluster], from.AuthInfos[current.AuthInfo]
	q.config.Contexts[name] = &clientcmdapi.Context{Cluster: name, AuthInfo: name, Namespace: namespace}
	must.NoError(q.t, clientcmd.WriteToFile(*q.config, q.kubeconfig()))
}

// shell returns the standard output and standard error of a script that must succeed.
func (q *quickstart) shell(script string) string {
	q.t.Helper()
	cmd := exec.CommandContext(q.t.Context(), "bash", "-euo", "pipefail", "-c", script)
	cmd.Dir, cmd.Env = q.dir, q.env
	out, err := cmd.CombinedOutput()
	if err != nil {
		q.t.Fatalf("$ %s\n%s\n%v", script, out, err)
	}
	return string(out)
}

// runStep runs the guide's nth step, and logs it with its output.
func (q *quickstart) runStep(n int) string {
	q.t.Helper()
	out := q.shell(q.steps[n-1])
	q.t.Logf("$ %s%s", q.steps[n-1], out)
	return out
}

// liveObjects returns the Deployments, ConfigMaps and Secrets of a namespace.
func (q *quickstart) liveObjects(context, namespace string) (all []*object) {
	q.t.Helper()
	list, err := ParseObjects([]byte(q.shell(fmt.Sprintf("kubectl --context %s -n %s get deployment,configmap,secret -o json",
		context, namespace))))
	must.NoError(q.t, err)
	items, err := list[0].ToList()
	must.NoError(q.t, err)
	for i := range items.Items {
		// The pods of this package look up objects without a namespace in any namespace.
		items.Items[i].SetNamespace("")
		all = append(all, &items.Items[i])
	}
	return all
}

// installAndDeploy runs steps 2 to 5, and then a pipeline. useImages gives a pod the programs of its images.
// Spinnaker and the agent are in two clusters, and their pods run as local processes.
func (q *quickstart) installAndDeploy(useImages func(*Pod)) {
	t := q.t
	q.runStep(2)
	q.runStep(3)
	env, pod := q.startSpinnaker(useImages)

	q.addContext(guideAccount, env.Clusters[0].Kubeconfig, "")
	if out := q.runStep(4); strings.Count(out, "arning") != 1 || !strings.Contains(out, "every Spinnaker user") {
		t.Errorf("agent join must warn only that the account is unrestricted:\n%s", out)
	}
	all := q.liveObjects(guideAccount, "fairlead")
	storeKeyInFile(all)
	agent := newAgentPod(t, env, all, deploymentOf(t, all, "fairlead-agent-"+guideAccount).Spec.Template, "fairlead")
	useImages(agent.Pod)
	agent.run()
	healthy := regexp.MustCompile(`(?im)^` + guideAccount + ` .*healthy`)
	must.NoError(t, testenv.Wait(must.Context(t, 3*time.Minute), func(ctx context.Context) error {
		names, err := env.REST().Accounts(ctx)
		out := q.shell(q.steps[4])
		if err == nil && (!healthy.MatchString(out) || !slices.Contains(names, guideAccount)) {
			err = fmt.Errorf("the accounts in Clouddriver are %v, and the CLI shows:\n%s", names, out)
		}
		return err
	}))
	q.runStep(5)

	s := newFixture(t, env, pod.bridge).newStory(t, guideAccount)
	runPipeline(t, env, s)
	_, _, err := s.AwaitViews(must.Context(t, 2*time.Minute), scenario.Running(2))
	must.NoError(t, err)
}

// storeKeyInFile makes the guide's agent store its key in a file, because only a real pod can use a Secret for that.
func storeKeyInFile(all []*object) {
	const name, file = "fairlead-agent-" + guideAccount, "fairlead-agent.yml"
	for _, o := range all {
		if o.GetKind() == "ConfigMap" && o.GetName() == name {
			data := o.Object["data"].(map[string]any)
			data[file] = strings.Replace(data[file].(string), "certificateSecret: "+name+"-identity",
				"certificateFile: /tmp/certificate.pem", 1)
		}
	}
}

// startSpinnaker runs the Clouddriver Deployment that is in Spinnaker's cluster, and a load balancer for agents. The
// CLI can reach the bridge only through that cluster's API server.
func (q *quickstart) startSpinnaker(useImages func(*Pod)) (*testenv.Env, *spinnakerPod) {
	t := q.t
	all := withoutDatabaseProfile(t, q.liveObjects("spinnaker", q.namespace))
	deployment := deploymentOf(t, all, "clouddriver")
	pod := newSpinnakerPod(t, installPath{deployment: func(*testing.T) (*appsv1.Deployment, []*object) {
		return deployment, all
	}})
	pod.bridgeDatabase = q.bridgeDatabase
	useImages(pod.Pod)
	pod.stopOnCleanup()
	versions := testenv.Versions()
	env := testenv.UpForTest(t, testenv.Options{Clouddriver: versions[len(versions)-1], Orca: true,
		Database: q.database, Cache: q.cache,
		Cluster: testenv.EmbeddedCluster, WithoutFairlead: true, Configure: pod.configure})
	must.NoError(t, pod.configureError())
	newBalancer(t, q.bridges, pod.bridge.Agents)

	fakekubelet.Start(t, testenv.Kube(t).Kubeconfig).RunPod(t, &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: q.namespace, Name: "clouddriver-0"},
		Spec:       deployment.Spec.Template.Spec,
	}, fakekubelet.Runtime{Ports: pod.Ports,
		Command: func(ctx context.Context, name string, command []string) (*exec.Cmd, error) {
			container, err := pod.Container(name)
			if err != nil {
				return nil, err
			}
			container.Command, container.Args = command[:1], command[1:]
			return pod.Command(ctx, container, nil)
		}})
	return env, pod
}

// withoutDatabaseProfile empties the user's SQL profile, because the test environment configures the database.
func withoutDatabaseProfile(t *testing.T, all []*object) []*object {
	t.Helper()
	i := slices.IndexFunc(all, func(o *object) bool {
		return o.GetKind() == "ConfigMap" && strings.HasPrefix(o.GetName(), "clouddriver-mariadb")
	})
	if i < 0 {
		t.Fatal("the user's SQL profile is not in the cluster")
	}
	all[i].Object["data"] = map[string]any{"clouddriver.yml": "{}"}
	return all
}

// runPipeline deploys the story's application with a Deploy (Manifest) stage.
func runPipeline(t *testing.T, env *testenv.Env, s *scenario.Application) {
	t.Helper()
	ctx, orca := must.Context(t, 5*time.Minute), &testenv.REST{URL: env.Orca.URL}
	var started struct{ Ref string }
	must.NoError(t, orca.Do(ctx, http.MethodPost, "/orchestrate", map[string]any{
		"application": s.App, "name": "deploy", "id": "deploy", "trigger": map[string]any{"type": "manual"},
		"stages": []any{map[string]any{
			"type": "deployManifest", "name": "deploy", "refId": "1", "account": s.Account,
			"cloudProvider": "kubernetes", "source": "text", "moniker": map[string]any{"app": s.App},
			"manifests": s.Manifests(2, "one"),
		}},
	}, &started))
	var execution struct {
		Status string
		Stages []struct{ Context struct{ Exception any } }
	}
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		err := orca.Get(ctx, started.Ref, &execution)
		if err == nil && (execution.Status == "NOT_STARTED" || execution.Status == "RUNNING") {
			err = fmt.Errorf("the pipeline is %s", execution.Status)
		}
		return err
	}))
	if execution.Status != "SUCCEEDED" {
		t.Fatalf("the pipeline ended as %+v", execution)
	}
}
