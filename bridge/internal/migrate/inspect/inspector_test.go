package inspect

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/fairlead/fairlead/internal/testing/fakeplugin"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/unreachable"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/testenv"
)

type runnerFunc func(*clouddriverv1.Inspection) *clouddriverv1.InspectionResult

func (f runnerFunc) Run(_ context.Context, i *clouddriverv1.Inspection) (*clouddriverv1.InspectionResult, error) {
	return f(i), nil
}

// fixture is a real kubectl and a real cluster.
type fixture struct {
	kubectl, kubeconfig, cacheDir string
	commands                      int
}

func TestInspector_WithRealKubectl(t *testing.T) {
	kubeconfig := testenv.Kube(t).Kubeconfig
	for version, findKubectl := range map[string]func(testing.TB) string{
		"current": func(t testing.TB) string { return testenv.Program(t, testenv.KubectlProgram) },
		"1.22":    testenv.ImageKubectlProgram,
	} {
		t.Run(version, func(t *testing.T) {
			f := &fixture{kubectl: findKubectl(t), kubeconfig: kubeconfig, cacheDir: t.TempDir()}
			f.retry(t, "apply", "--validate=false", "--filename=testdata/cluster.yml")
			t.Run("cluster", f.testCluster)
			t.Run("inaccessible cluster", f.testInaccessibleCluster)
			t.Run("deployed", f.testDeployed)
			t.Run("missing namespaces", f.testMissingNamespaces)
			t.Run("denied", f.testDenied)
			t.Run("unavailable API", f.testUnavailableAPI)
		})
	}
}

// retry runs a command until it succeeds, for example because a new CRD is established.
func (f *fixture) retry(t *testing.T, arguments ...string) {
	t.Helper()
	arguments = append(arguments, "--kubeconfig="+f.kubeconfig, "--cache-dir="+f.cacheDir)
	must.NoError(t, testenv.Wait(must.Context(t, time.Minute), func(ctx context.Context) error {
		if out, err := exec.CommandContext(ctx, f.kubectl, arguments...).CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	}))
}

// inspector returns the inspector of an account with "debug: true". The test fails if a command prints a secret.
func (f *fixture) inspector(t *testing.T, flags ...string) *Inspector {
	f.commands = 0
	kubectl := fakeplugin.Kubectl{Executable: f.kubectl, Kubeconfig: f.kubeconfig,
		Flags: append(flags, "-v", "9", "--cache-dir="+f.cacheDir)}
	return New(runnerFunc(func(i *clouddriverv1.Inspection) *clouddriverv1.InspectionResult {
		f.commands++
		result := kubectl.Inspect(i)
		if strings.Contains(result.String(), "hunter2") {
			t.Errorf("%q printed a secret", i.GetArguments())
		}
		return result
	}))
}

func (f *fixture) testCluster(t *testing.T) {
	admin, err := f.inspector(t, "--namespace=shop").Cluster(t.Context(), "prod")
	must.NoError(t, err)
	if len(admin.IDs) != 2 || !strings.HasPrefix(admin.IDs[0], "ca:") || admin.DefaultNamespace != "shop" {
		t.Fatalf("got %+v, want a CA, a UID and the namespace shop", admin)
	}
	limited, err := f.inspector(t, "--as=limited").Cluster(t.Context(), "prod")
	must.NoError(t, err)
	if !slices.Equal(limited.IDs, admin.IDs[:1]) {
		t.Errorf("got %+v, want only the CA", limited)
	}
}

func (f *fixture) testInaccessibleCluster(t *testing.T) {
	config, err := clientcmd.LoadFromFile(f.kubeconfig)
	must.NoError(t, err)
	must.NoError(t, api.FlattenConfig(config))
	current := config.Contexts[config.CurrentContext]
	current.Namespace = "shop"
	config.AuthInfos[current.AuthInfo] = &api.AuthInfo{Token: "hunter2"}
	file := filepath.Join(t.TempDir(), "kubeconfig")
	must.NoError(t, clientcmd.WriteToFile(*config, file))

	for name, flags := range map[string][]string{
		"rejected":    {"--kubeconfig=" + file},
		"unreachable": {"--kubeconfig=" + file, "--server=https://" + unreachable.Address(t)},
	} {
		inspector := f.inspector(t, flags...)
		if cluster, err := inspector.Cluster(t.Context(), "prod"); err == nil || cluster.DefaultNamespace != "shop" {
			t.Errorf("%s: got %+v and %v, want the namespace shop and an error", name, cluster, err)
		}
		if _, err := inspector.Contents(t.Context(), &linkv1.Account{}); err == nil {
			t.Errorf("%s: Contents succeeded", name)
		}
		if _, err := inspector.Denied(t.Context(), "prod", []*linkv1.Access{{Verb: "get"}}); err == nil {
			t.Errorf("%s: Denied succeeded", name)
		}
	}
}

func (f *fixture) testDeployed(t *testing.T) {
	const (
		role   = "/rbac.authorization.k8s.io/clusterroles/reader"
		secret = "other//secrets/login-v000"
		web    = "shop/apps/deployments/web"
		custom = "shop/example.com/services/custom"
	)
	limited := []string{"--as=limited", "--namespace=shop"}
	for name, c := range map[string]struct {
		settings *linkv1.Account
		flags    []string
		want     []string
		commands int
	}{
		"everything":    {&linkv1.Account{}, nil, []string{role, secret, web, custom}, 3},
		"no labels":     {&linkv1.Account{NamingStrategy: "own"}, nil, []string{role, secret, web, custom}, 3},
		"one namespace": {&linkv1.Account{Namespaces: []string{"other"}}, nil, []string{role, secret}, 4},
		"default namespace": {&linkv1.Account{Namespaces: []string{"other"}, DefaultNamespace: "shop"}, nil,
			[]string{role, secret, web, custom}, 5},
		"cached kinds": {&linkv1.Account{Kinds: []string{"job"}}, nil, []string{role, secret, web, custom}, 3},
		"omissions": {&linkv1.Account{OmitNamespaces: []string{"other"}, OmitKinds: []string{"deployment"}}, nil,
			[]string{role, web, custom}, 3},
		"role binding":       {&linkv1.Account{Namespaces: []string{"shop", "other"}}, limited, []string{web}, 6},
		"unknown namespaces": {&linkv1.Account{}, limited, []string{web}, 5},
	} {
		contents, err := f.inspector(t, c.flags...).Contents(t.Context(), c.settings)
		var got []string
		for _, r := range contents.Deployed {
			got = append(got, resourcePath(r))
		}
		if err != nil || !slices.Equal(got, c.want) || f.commands != c.commands {
			t.Errorf("%s: got %q and %v in %d commands, want %q in %d", name, got, err, f.commands, c.want, c.commands)
		}
	}
}

func (f *fixture) testDenied(t *testing.T) {
	access := []*linkv1.Access{
		{Verb: "list", Group: "apps", Resource: "deployments", Namespace: "shop"},
		{Verb: "list", Group: "apps", Resource: "deployments"},
		{Verb: "get", Resource: "pods", Namespace: "shop"},
		{Verb: "get", Resource: "pods/log", Namespace: "shop"},
	}
	for _, count := range []int{1, maxReviews} { // The rules decide the long list.
		denied, err := f.inspector(t, "--as=limited").Denied(t.Context(), "prod", slices.Repeat(access, count))
		must.NoError(t, err)
		if !slices.Equal(denied, slices.Repeat(access[1:3], count)) || f.commands != 1 {
			t.Errorf("got %d denials in %d commands, want %d in 1", len(denied), f.commands, 2*count)
		}
	}
}

func (f *fixture) testMissingNamespaces(t *testing.T) {
	settings := &linkv1.Account{Namespaces: []string{"shop", "gone"}, DefaultNamespace: "spinnaker"}
	for flag, want := range map[string][]string{"--namespace=shop": {"gone", "spinnaker"}, "--as=limited": nil} {
		contents, err := f.inspector(t, flag).Contents(t.Context(), settings)
		must.NoError(t, err)
		if !slices.Equal(contents.MissingNamespaces, want) {
			t.Errorf("%s: got %q, want %q", flag, contents.MissingNamespaces, want)
		}
	}
}

func TestDenied_ReviewsWhatRulesDoNotDecide(t *testing.T) {
	const allowsAll = `"resourceRules": [{"verbs": ["*"], "apiGroups": ["*"], "resources": ["*"]}]`
	access := slices.Repeat([]*linkv1.Access{{Verb: "get", Resource: "pods"}}, maxDirectReviews+1)
	cluster := fakeplugin.Cluster{IsDenied: func(*linkv1.Access) bool { return true }}
	for name, rules := range map[string]*clouddriverv1.InspectionResult{
		"a plugin of 0.6.0": {Problem: "the plugin runs only read-only commands"},
		"a webhook":         {Stdout: []byte(`{"incomplete": true, ` + allowsAll + `}`)},
		"a missing role":    {Stdout: []byte(`{"evaluationError": "not found", ` + allowsAll + `}`)},
		"no output":         {},
	} {
		inspector := New(runnerFunc(func(i *clouddriverv1.Inspection) *clouddriverv1.InspectionResult {
			if strings.Contains(i.GetStdin(), "SelfSubjectRulesReview") {
				return rules
			}
			return cluster.Inspect(i)
		}))
		if denied, err := inspector.Denied(t.Context(), "prod", access); err != nil || len(denied) != len(access) {
			t.Errorf("%s: got %d denials and %v, want %d", name, len(denied), err, len(access))
		}
	}
}

func (f *fixture) testUnavailableAPI(t *testing.T) {
	deployed := func() error {
		_, err := f.inspector(t).Contents(t.Context(), &linkv1.Account{})
		return err
	}
	f.retry(t, "apply", "--validate=false", "--filename=testdata/unavailable.yml")
	must.Eventually(t, time.Minute, "the API is reported", func() bool {
		return strings.Contains(fmt.Sprint(deployed()), "unavailable.example.com")
	})
	f.retry(t, "delete", "--filename=testdata/unavailable.yml")
	must.Eventually(t, time.Minute, "the API is removed", func() bool { return deployed() == nil })
}
