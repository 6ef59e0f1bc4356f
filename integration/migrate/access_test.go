package migrate

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/encoding/protojson"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"
	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/integration/internal/matrix"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

type object = map[string]any

// limitedAccount is a built-in account whose user has the same name. testdata/access.yml has its RBAC rules.
type limitedAccount struct {
	name     string
	settings object
	// allowed is a request that the account can make, and denied is one that it cannot.
	allowed, denied string
	// warning is in the plan, and approve is what the move needs in addition to the cache settings.
	warning, approve string
	// excludesCronJobs is true if the account's kinds lack the kind that Clouddriver's cache settings omit.
	excludesCronJobs bool
}

func limitedAccounts() []limitedAccount {
	cacti := []any{object{"kubernetesKind": "Cactus.example.com"}}
	return []limitedAccount{
		{name: "team", allowed: "deploy Cactus in shop", denied: "read Secret in billing", warning: `"gone"`,
			settings: object{"namespaces": []string{"shop", "gone"}, "customResources": cacti,
				"kinds": []string{"deployment", "pod"}}, approve: ",namespaces", excludesCronJobs: true},
		{name: "editor", allowed: "run Job in shop", denied: "deploy Cactus in shop",
			settings: object{"namespaces": []string{"shop"}}},
		{name: "reader", allowed: "read ConfigMap in billing", denied: "read Secret in shop", settings: object{}},
		{name: "unlisted", allowed: "patch ConfigMap in default", denied: "run Job in shop", settings: object{},
			warning: "lists no namespaces", approve: ",namespaces"},
	}
}

// accessFixture has a real API server, and kubectl 1.22, as in the official images up to 2026.2.
type accessFixture struct {
	*fixture

	kubectlPath string
	// kubeconfigs has the file of each built-in account.
	kubeconfigs map[string]string
	requests    int
}

// TestAdopt_KeepsAllowedAndDeniedRequests moves accounts that RBAC limits, with one join each.
func TestAdopt_KeepsAllowedAndDeniedRequests(t *testing.T) {
	for _, version := range matrix.Select(t, testenv.AvailableVersions(t)) {
		t.Run(version, func(t *testing.T) {
			f := newAccessFixture(t, version)
			ctx := must.Context(t, 20*time.Minute)
			for _, account := range limitedAccounts() {
				f.testMove(ctx, account)
			}
		})
	}
}

func newAccessFixture(t *testing.T, version string) *accessFixture {
	f := &accessFixture{kubectlPath: testenv.Program(t, testenv.KubectlProgram), kubeconfigs: map[string]string{}}
	configure := func(config object) {
		kubernetes := config["kubernetes"].(object)
		stock := kubernetes["accounts"].([]any)[0].(object)
		stock["cacheThreads"] = 0
		accounts := []any{stock}
		for _, a := range limitedAccounts() {
			account := maps.Clone(stock)
			maps.Copy(account, a.settings)
			account["name"] = a.name
			account["kubeconfigFile"] = filepath.Join(t.TempDir(), "kubeconfig")
			accounts = append(accounts, account)
			// The file is replaced when the cluster has the account's user.
			must.NoError(t, os.WriteFile(account["kubeconfigFile"].(string), []byte("kind: Config"), 0o600))
			f.kubeconfigs[a.name] = account["kubeconfigFile"].(string)
		}
		kubernetes["accounts"] = accounts
		kubernetes["cache"] = object{"cacheOmitKinds": []string{"cronJob"}}
	}
	f.fixture = newFixture(t, testenv.Options{Clouddriver: version, Stock: true, StockKubectl: testenv.ImageKubectl,
		Configure: configure})

	rules, err := os.ReadFile("testdata/access.yml")
	must.NoError(t, err)
	f.kubectl(string(rules), "apply", "--filename=-")
	for name, file := range f.kubeconfigs {
		f.writeKubeconfig(file, "default", name)
	}
	return f
}

func (f *accessFixture) kubectl(stdin string, arguments ...string) string {
	f.t.Helper()
	var stderr bytes.Buffer
	arguments = append(arguments, "--kubeconfig="+f.Clusters[0].Kubeconfig)
	c := exec.CommandContext(f.t.Context(), f.kubectlPath, arguments...)
	c.Stdin = strings.NewReader(stdin)
	c.Stderr = &stderr
	out, err := c.Output()
	if err != nil {
		f.t.Fatalf("kubectl %q: %v: %s", arguments, err, &stderr)
	}
	return strings.TrimSpace(string(out))
}

// writeKubeconfig writes the kubeconfig of a service account.
func (f *accessFixture) writeKubeconfig(file, namespace, name string) {
	config, err := clientcmd.LoadFromFile(f.Clusters[0].Kubeconfig)
	must.NoError(f.t, err)
	must.NoError(f.t, api.FlattenConfig(config))
	token := f.kubectl("", "create", "token", name, "--namespace="+namespace)
	config.AuthInfos = map[string]*api.AuthInfo{config.Contexts[config.CurrentContext].AuthInfo: {Token: token}}
	must.NoError(f.t, clientcmd.WriteToFile(*config, file))
}

func (f *accessFixture) testMove(ctx context.Context, a limitedAccount) {
	t := f.t
	before := f.tryRequests(ctx, a.name)
	t.Logf("%s: %v", a.name, before)
	if !before[a.allowed] || before[a.denied] {
		t.Fatalf("the built-in account %s must be able to %s, but not to %s", a.name, a.allowed, a.denied)
	}

	installed := f.join(ctx, a.name, "")
	f.startAgent(ctx, installed)
	plan := f.awaitComparison(ctx, a.name)
	if !strings.Contains(strings.Join(plan.GetWarnings(), "\n"), a.warning) {
		t.Errorf("%s: the plan does not warn of %s", a.name, a.warning)
	}
	adopt := "adopt --accounts " + a.name + " --approve cache" + a.approve
	f.runCLI(ctx, 0, adopt)
	hasPolicy := strings.Contains(f.runCLI(ctx, 6, "adopt --accounts "+a.name), `omitKinds: ["cronJob"]`)
	if wantPolicy := !a.excludesCronJobs; hasPolicy != wantPolicy {
		t.Errorf("%s: the plan has the caching policy: %t, want %t", a.name, hasPolicy, wantPolicy)
	}

	f.join(ctx, a.name, "--rbac deploy")
	f.runCLI(ctx, 6, adopt+",access")
	values := filepath.Join(t.TempDir(), "values.yaml")
	must.NoError(t, os.WriteFile(values, []byte(f.awaitComparison(ctx, a.name).GetRbacValues()), 0o600))
	f.join(ctx, a.name, "--values "+values)

	f.runCLI(ctx, 0, adopt+" --apply --soak 5s")
	f.runCLI(ctx, 0, "account show "+a.name)
	if diff := cmp.Diff(before, f.tryRequests(ctx, a.name)); diff != "" {
		t.Errorf("%s: the allowed requests have changed (-before +after):\n%s", a.name, diff)
	}
	if diff := cmp.Diff(installed.rbac, f.join(ctx, a.name, "").rbac); diff != "" {
		t.Errorf("%s: a repeated join changes the RBAC rules (-first +repeated):\n%s", a.name, diff)
	}
}

// installation is the output of "agent join".
type installation struct {
	rbac, serviceAccount string
	account              object
}

var documentSeparator = regexp.MustCompile(`(?m)^---\n`)

// join runs "agent join", and applies everything but the agent's Deployment and Secrets.
func (f *accessFixture) join(ctx context.Context, account, flags string) installation {
	f.t.Helper()
	var stderr bytes.Buffer
	c := f.command(ctx, "agent join --export --agent-address bridge.example.com:9091 --account "+account+" "+flags)
	c.Stderr = &stderr
	manifest, err := c.Output()
	f.t.Logf("$ fairlead agent join --account %s %s\n%s", account, flags, &stderr)
	must.NoError(f.t, err)

	var in installation
	for _, text := range documentSeparator.Split(string(manifest), -1) {
		var resource unstructured.Unstructured
		must.NoError(f.t, yaml.Unmarshal([]byte(text), &resource))
		switch resource.GetKind() {
		case "Deployment", "Secret":
			continue
		case "ConfigMap":
			var config struct{ Kubernetes struct{ Accounts []object } }
			content := resource.Object["data"].(object)["fairlead-agent.yml"].(string)
			must.NoError(f.t, yaml.Unmarshal([]byte(content), &config))
			in.account = config.Kubernetes.Accounts[0]
			continue
		case "ServiceAccount":
			in.serviceAccount = resource.GetName()
		}
		in.rbac += "---\n" + text
	}
	f.kubectl(in.rbac, "apply", "--filename=-")
	return in
}

func (f *accessFixture) startAgent(ctx context.Context, in installation) {
	kubeconfig := filepath.Join(f.t.TempDir(), "kubeconfig")
	f.writeKubeconfig(kubeconfig, "fairlead", in.serviceAccount)
	delete(in.account, "serviceAccount")
	in.account["kubeconfigFile"] = kubeconfig
	_, err := f.JoinConfiguredAgent(ctx, func(config object) {
		config["kubernetes"] = object{"accounts": []any{in.account}}
	})
	must.NoError(f.t, err)
}

// awaitComparison waits until the plan has compared the account with its agent.
func (f *accessFixture) awaitComparison(ctx context.Context, account string) (c *adminv1.HandoverComparison) {
	f.t.Helper()
	must.NoError(f.t, testenv.Wait(must.Context(f.t, 2*time.Minute), func(context.Context) error {
		out, _ := f.command(ctx, "adopt -o json --accounts "+account).Output() // A blocked plan fails.
		var plan adminv1.PlanMigrationResponse
		if err := protojson.Unmarshal(out, &plan); err != nil {
			return err
		}
		for _, step := range plan.GetSteps() {
			c = step.GetComparison()
		}
		if c.GetAccessReviews() == 0 {
			return fmt.Errorf("the account is not compared: %s", out)
		}
		return nil
	}))
	return c
}

// tryRequests reports which requests succeed through Clouddriver.
func (f *accessFixture) tryRequests(ctx context.Context, account string) map[string]bool {
	succeeds := func(op testenv.Op) bool {
		task, _, err := f.REST().Run(ctx, op)
		return err == nil && !task.Status.Failed
	}
	reads := func(namespace, name string) bool {
		var response struct{ Manifest object }
		err := f.REST().Get(ctx, "/manifests/"+account+"/"+namespace+"/"+name+"?includeEvents=false", &response)
		return err == nil && len(response.Manifest) > 0
	}

	results := map[string]bool{"read Namespace billing": reads("_", "namespace%20billing")}
	for _, namespace := range []string{"shop", "billing", ""} {
		f.requests++
		name := fmt.Sprint("request-", f.requests)
		manifest := func(apiVersion, kind string) object {
			metadata := object{"name": name, "annotations": object{"strategy.spinnaker.io/versioned": "false"}}
			if namespace != "" {
				metadata["namespace"] = namespace
			}
			return object{"apiVersion": apiVersion, "kind": kind, "metadata": metadata}
		}
		job := manifest("batch/v1", "Job")
		job["spec"] = object{"suspend": true, "template": object{"spec": object{"restartPolicy": "Never",
			"containers": []any{object{"name": "job", "image": "job"}}}}}

		location := namespace
		if namespace == "" {
			location = "default"
		}
		f.kubectl("", "create", "configmap", name+"-old", "--namespace="+location)
		old := object{"account": account, "location": location, "manifestName": "configMap " + name + "-old"}
		patch := maps.Clone(old)
		patch["patchBody"] = object{"data": object{"a": "b"}}
		patch["requiredArtifacts"] = []any{}
		patch["allArtifacts"] = []any{}
		patch["options"] = object{"mergeStrategy": "merge"}

		in := " in " + location
		results["deploy ConfigMap"+in] = succeeds(testenv.Deploy(account, "shop", manifest("v1", "ConfigMap")))
		if namespace == "shop" {
			cactus := manifest("example.com/v1", "Cactus")
			results["deploy Cactus"+in] = succeeds(testenv.Deploy(account, "shop", cactus))
		}
		results["run Job"+in] = succeeds(testenv.Op{"runJob": object{"account": account, "cloudProvider": "kubernetes",
			"source": "text", "application": "shop", "manifest": job}})
		results["read Secret"+in] = reads(location, "secret%20database")
		results["read ConfigMap"+in] = reads(location, "configMap%20"+name+"-old")
		results["patch ConfigMap"+in] = succeeds(testenv.Op{"patchManifest": patch})
		results["delete ConfigMap"+in] = succeeds(testenv.Op{"deleteManifest": old})
	}
	return results
}
