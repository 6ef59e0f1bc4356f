package accounts

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/fairlead/fairlead/integration/internal/matrix"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

const (
	customGroup = "kinds.example.com"
	// noCRDsAccount omits the kind CustomResourceDefinition, so Clouddriver cannot discover custom kinds.
	noCRDsAccount = "no-crds"
	unusedKinds   = 20
)

// kindsFixture is a Clouddriver with two accounts for one cluster, and a group.
type kindsFixture struct {
	*testenv.Env

	client dynamic.Interface
}

func TestCustomKinds_WorkWithoutHandlersInEachAccount(t *testing.T) {
	t.Parallel()
	for _, version := range matrix.Select(t, testenv.AvailableVersions(t)) {
		t.Run(version, func(t *testing.T) {
			f := newKindsFixture(t, version)
			for n := range unusedKinds {
				f.defineKind(t, fmt.Sprint("Unused", n), "Namespaced")
			}
			for _, scope := range []string{"Namespaced", "Cluster"} {
				f.defineKind(t, "Widget", scope)
				f.awaitWidgetKind(t, true)
				for _, account := range []string{noCRDsAccount, "demo", "fleet"} {
					t.Run(scope+"/"+account, func(t *testing.T) { f.testOperations(t, account, scope) })
				}
				must.NoError(t, f.definitions().Delete(t.Context(), "widgets."+customGroup, metav1.DeleteOptions{}))
				f.awaitWidgetKind(t, false)
			}

			var account struct{ SpinnakerKindMap map[string]string }
			must.NoError(t, f.REST().Get(t.Context(), "/credentials/"+noCRDsAccount, &account))
			kinds := account.SpinnakerKindMap
			maps.DeleteFunc(kinds, func(kind, _ string) bool { return !strings.HasSuffix(kind, customGroup) })
			if want := map[string]string{"Unused0." + customGroup: "configs"}; !maps.Equal(kinds, want) {
				t.Errorf("spinnakerKindMap has the custom kinds %v, want %v", kinds, want)
			}
			if got := f.countHandlers(t); got != 2 {
				t.Errorf("Clouddriver has %d custom handlers, want one for the declared kind and one for Widget", got)
			}
		})
	}
}

func newKindsFixture(t *testing.T, version string) kindsFixture {
	t.Helper()
	env := testenv.UpForTest(t, testenv.Options{
		Clouddriver: version, WithoutKubectl: true,
		ConfigureAgent: func(config map[string]any) {
			kubernetes := config["kubernetes"].(map[string]any)
			first := kubernetes["accounts"].([]any)[0].(map[string]any)
			second := maps.Clone(first)
			second["name"], second["omitKinds"] = noCRDsAccount, []string{"customResourceDefinition"}
			second["customResources"] = []any{
				map[string]any{"kubernetesKind": "Unused0." + customGroup, "spinnakerKind": "configs"}}
			kubernetes["accounts"] = []any{first, second}
		},
		ConfigureBridge: func(config map[string]any) {
			config["accounts"] = map[string]any{"groups": []any{
				map[string]any{"name": "fleet", "accounts": []string{"demo"}}}}
		},
	})
	config, err := clientcmd.BuildConfigFromFlags("", env.Clusters[0].Kubeconfig)
	must.NoError(t, err)
	client, err := dynamic.NewForConfig(config)
	must.NoError(t, err)
	return kindsFixture{Env: env, client: client}
}

func (f kindsFixture) definitions() dynamic.ResourceInterface {
	return f.client.Resource(
		schema.GroupVersionResource{Group: "apiextensions.k8s.io", Version: "v1",
			Resource: "customresourcedefinitions"})
}

func (f kindsFixture) defineKind(t *testing.T, kind, scope string) {
	t.Helper()
	plural := strings.ToLower(kind) + "s"
	_, err := f.definitions().Create(t.Context(), &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
		"metadata": map[string]any{"name": plural + "." + customGroup},
		"spec": map[string]any{
			"group": customGroup, "scope": scope, "names": map[string]any{"plural": plural, "kind": kind},
			"versions": []any{map[string]any{"name": "v1", "served": true, "storage": true,
				"schema": map[string]any{"openAPIV3Schema": map[string]any{"type": "object"}}}},
		},
	}}, metav1.CreateOptions{})
	must.NoError(t, err)
}

// awaitWidgetKind waits until the plugin's saved list has the kind Widget for all accounts, or for none. An operation
// is no substitute, because it would make Clouddriver discover the kind.
func (f kindsFixture) awaitWidgetKind(t *testing.T, want bool) {
	t.Helper()
	must.NoError(t, testenv.Wait(must.Context(t, 2*time.Minute), func(context.Context) error {
		saved, err := os.ReadFile(filepath.Join(f.Dir(), "clouddriver", "plugin-state", "accounts.json"))
		count := func(kind string) int { return strings.Count(string(saved), kind+"."+customGroup) }
		// The declared kind gives the two accounts different sets.
		if n := count("Widget"); err == nil && (want && (n < 2 || n != count("Unused1")) || !want && n > 0) {
			err = fmt.Errorf("want Widget: %v, got %s", want, saved)
		}
		return err
	}))
}

// testOperations deploys, patches, reads and deletes a Widget.
func (f kindsFixture) testOperations(t *testing.T, account, scope string) {
	ctx := must.Context(t, time.Minute)
	run := func(op testenv.Op) {
		t.Helper()
		task, _, err := f.REST().Run(ctx, op)
		if err != nil || task.Status.Failed {
			t.Fatalf("%v: got %+v, %v", op, task, err)
		}
	}
	namespace, name := "", "widget."+customGroup+" "+account
	if scope == "Namespaced" {
		namespace = "kube-public"
	}
	// The group would otherwise soak the new resource for a minute.
	metadata := map[string]any{"name": account, "annotations": map[string]any{"fairlead.io/wait": "false"}}
	deploy := testenv.Deploy(account, "kinds",
		map[string]any{"apiVersion": customGroup + "/v1", "kind": "Widget", "metadata": metadata})
	deploy["deployManifest"].(map[string]any)["namespaceOverride"] = "kube-public"
	run(deploy)
	run(testenv.Op{"patchManifest": map[string]any{"account": account, "location": namespace, "manifestName": name,
		"options":   map[string]any{"mergeStrategy": "merge"},
		"patchBody": map[string]any{"metadata": map[string]any{"labels": map[string]any{"patched": "yes"}}}}})

	var read struct {
		Manifest struct {
			Metadata struct{ Labels, Annotations map[string]string }
		}
	}
	must.NoError(t, f.REST().Get(ctx, "/manifests/"+account+"/"+cmp.Or(namespace, "_")+"/"+url.PathEscape(name), &read))
	// The annotation shows which scope Clouddriver assumed.
	m := read.Manifest.Metadata
	if m.Labels["patched"] != "yes" || m.Annotations["artifact.spinnaker.io/location"] != namespace {
		t.Errorf("got %+v, want a patched resource in namespace %q", m, namespace)
	}

	run(testenv.Op{"deleteManifest": map[string]any{"account": account, "location": namespace, "manifestName": name}})
	widgets := f.client.Resource(schema.GroupVersionResource{Group: customGroup, Version: "v1", Resource: "widgets"})
	if _, err := widgets.Namespace(namespace).Get(ctx, account, metav1.GetOptions{}); !apierrors.IsNotFound(err) {
		t.Errorf("after the delete, got %v", err)
	}
}

// countHandlers returns the number of handlers for custom kinds that survive a full garbage collection.
func (f kindsFixture) countHandlers(t *testing.T) (total int) {
	t.Helper()
	pid := strconv.Itoa(f.Clouddriver.PID)
	java, err := os.Readlink("/proc/" + pid + "/exe")
	must.NoError(t, err)
	histogram, err := exec.CommandContext(t.Context(), filepath.Join(filepath.Dir(java), "jcmd"), pid,
		"GC.class_histogram").Output()
	must.NoError(t, err)
	handlers := regexp.MustCompile(
		`(\d+) +\d+ +\S+\.(CustomKubernetesHandlerFactory\$Handler|KubernetesCustomResourceHandler)\s`)
	for _, match := range handlers.FindAllStringSubmatch(string(histogram), -1) {
		count, err := strconv.Atoi(match[1])
		must.NoError(t, err)
		total += count
	}
	return total
}
