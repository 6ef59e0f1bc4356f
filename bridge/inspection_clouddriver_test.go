package bridge_test

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/builtin"
	"github.com/fairlead/fairlead/bridge/internal/migrate/inspect"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/testenv"
)

const (
	builtInTestdata = "internal/core/accounts/builtin/testdata/"
	// clouddriverNamespace exists in every cluster, and is not kubectl's default.
	clouddriverNamespace = "kube-public"
)

// builtInFixture is a real Clouddriver, as a bridge without a plugin sees it.
type builtInFixture struct {
	*testenv.Env

	registry  *accounts.Registry
	inspector *inspect.Inspector
	examples  []map[string]any
	stock     map[string]any
	keyFile   string
}

func TestBuiltInAccounts_InRealClouddriver(t *testing.T) {
	if !testenv.CanMount() {
		t.Skip("needs root: Clouddriver must run as if in a pod")
	}
	examples, err := os.ReadFile(builtInTestdata + "inherited.json")
	must.NoError(t, err)
	for _, version := range testenv.AvailableVersions(t) {
		t.Run(version, func(t *testing.T) {
			f := &builtInFixture{}
			must.NoError(t, json.Unmarshal(examples, &f.examples))
			f.Env = testenv.UpForTest(t, testenv.Options{Clouddriver: version, Stock: true, Pod: true,
				PodNamespace: clouddriverNamespace, Configure: f.configure, ConfigureBridge: f.configureBridge})
			b := startBridgeWithoutPlugin(t, f.MySQL.DSN, f.keyFile)
			f.registry = b.Instance.AccountRegistry()
			f.inspector = b.Instance.Inspector()
			b.WaitFor("the plugin has reported", func() bool { return len(f.registry.BuiltIn().Names()) > 0 })

			t.Run("properties are recorded", f.testProperties)
			t.Run("settings are reported", f.testSettings)
			t.Run("kubeconfig file", func(t *testing.T) { f.expectInspection(t, f.Clusters[0].StockAccount) })
			t.Run("service account", func(t *testing.T) { f.expectInspection(t, "pod") })
			t.Run("imported service account", f.testImported)
			t.Run("replaced stored account", f.testReplaced)
		})
	}
}

func (f *builtInFixture) configure(config map[string]any) {
	config["account"] = map[string]any{"storage": map[string]any{"enabled": true,
		"kubernetes": map[string]any{"enabled": true}}}
	config["credentials"] = map[string]any{"poller": map[string]any{"enabled": true,
		"types": map[string]any{"kubernetes": map[string]any{"reloadFrequencyMs": 1000}}}}

	kubernetes := config["kubernetes"].(map[string]any)
	list := kubernetes["accounts"].([]any)
	f.stock = list[0].(map[string]any)
	for _, settings := range append([]map[string]any{{"name": "pod"}, {"name": "imported"}}, f.examples...) {
		account := f.newAccount(settings)
		account["serviceAccount"] = true
		list = append(list, account)
	}
	kubernetes["accounts"] = list
}

func (f *builtInFixture) newAccount(settings map[string]any) map[string]any {
	account := map[string]any{"kubectlExecutable": f.stock["kubectlExecutable"], "cacheThreads": 0,
		"checkPermissionsOnStartup": false}
	maps.Copy(account, settings)
	return account
}

func (f *builtInFixture) configureBridge(config map[string]any) {
	f.keyFile = config["keyFile"].(string)
	scan := map[string]any{"configured": []any{"imported"}, "interval": "3s"}
	config["accounts"] = map[string]any{"dynamic": map[string]any{"scan": scan}}
}

func (f *builtInFixture) testProperties(t *testing.T) {
	db, err := testenv.OpenDatabase(f.MySQL.DSN)
	must.NoError(t, err)
	defer db.Close()
	var stored []byte
	must.NoError(t, db.QueryRowContext(t.Context(), "SELECT accounts FROM fairlead_builtin").Scan(&stored))
	var report []struct{ PropertyNames []string }
	must.NoError(t, json.Unmarshal(stored, &report))
	if len(report[0].PropertyNames) == 0 {
		t.Fatalf("the report has no properties: %s", stored)
	}

	recorded, err := os.ReadFile(builtInTestdata + "properties.txt")
	must.NoError(t, err)
	for _, name := range report[0].PropertyNames {
		if !slices.Contains(strings.Fields(string(recorded)), name) {
			t.Errorf("add %q to %sproperties.txt", name, builtInTestdata)
		}
	}
}

func (f *builtInFixture) testSettings(t *testing.T) {
	for _, example := range append(f.examples, map[string]any{"name": "pod", "metrics": true}) {
		text, err := builtin.EncodeSettings(example)
		must.NoError(t, err)
		want := &linkv1.Account{}
		must.NoError(t, protojson.Unmarshal(text, want))
		got, err := f.registry.BuiltIn().Settings(t.Context(), want.GetName())
		want.DefaultNamespace = got.GetDefaultNamespace() // expectInspection compares it with a real deploy.
		if !proto.Equal(got, builtin.WithDefaults(want)) {
			t.Errorf("got %v and %v, want %v", got, err, want)
		}
	}
}

// expectInspection compares the inspection of an account with the agent's declaration and with a real deploy.
func (f *builtInFixture) expectInspection(t *testing.T, account string) {
	ctx := must.Context(t, 5*time.Minute)
	f.expectCluster(ctx, t, account)
	uid := f.deployWithoutNamespace(ctx, t, account)

	contents, err := f.inspector.Contents(ctx, &linkv1.Account{Name: account})
	deployed := contents.Deployed
	must.NoError(t, err)
	if !slices.ContainsFunc(deployed, func(r *linkv1.DeployedResource) bool { return r.GetUid() == uid }) {
		t.Errorf("got %v, want the UID %s", deployed, uid)
	}
	if slices.ContainsFunc(deployed, func(r *linkv1.DeployedResource) bool { return r.GetKind() != "Deployment" }) {
		t.Errorf("got %v, want only Deployments", deployed)
	}

	denied, err := f.inspector.Denied(ctx, account, []*linkv1.Access{{Verb: "get", Resource: "pods"}})
	if err != nil || len(denied) > 0 {
		t.Errorf("got %v and %v, want no denial", denied, err)
	}
}

func (f *builtInFixture) expectCluster(ctx context.Context, t *testing.T, account string) {
	t.Helper()
	cluster, err := f.inspector.Cluster(ctx, account)
	must.NoError(t, err)
	want := f.registry.Declaration(f.Clusters[0].Account).GetCluster()
	if !slices.Equal(cluster.IDs, want) || cluster.DefaultNamespace != clouddriverNamespace {
		t.Errorf("got %+v, want %q and the namespace %s", cluster, want, clouddriverNamespace)
	}
}

// deployWithoutNamespace returns the UID of a new Deployment. It must be in the namespace that Clouddriver reports, or
// else in that of its pod.
func (f *builtInFixture) deployWithoutNamespace(ctx context.Context, t *testing.T, account string) string {
	t.Helper()
	var manifest map[string]any
	must.NoError(t, json.Unmarshal(fmt.Appendf(nil, `{"apiVersion": "apps/v1", "kind": "Deployment",
		"metadata": {"name": %[1]q}, "spec": {"selector": {"matchLabels": {"app": %[1]q}}, "template": {
		"metadata": {"labels": {"app": %[1]q}}, "spec": {"containers": [{"name": "web", "image": "web"}]}}}}`,
		account), &manifest))
	task, _, err := f.REST().Run(ctx, testenv.Deploy(account, "shop", manifest))
	must.NoError(t, err)
	kube, err := f.Kube(0)
	must.NoError(t, err)
	reported, err := f.registry.BuiltIn().DefaultNamespace(ctx, account)
	must.NoError(t, err)
	namespace := cmp.Or(reported, clouddriverNamespace)
	deployment, err := kube.AppsV1().Deployments(namespace).Get(ctx, account, metav1.GetOptions{})
	if err != nil {
		t.Fatalf("%v; the task ended with %q", err, task.Status.Status)
	}
	return string(deployment.GetUID())
}

func (f *builtInFixture) testImported(t *testing.T) {
	ctx := must.Context(t, 2*time.Minute)
	must.NoError(t, scenario.Reenroll(ctx, f.Env, 0, "*"))
	must.NoError(t, f.registry.BuiltIn().WaitForOwner(ctx, "imported", builtin.OwnerAgent))
	f.expectInspection(t, "imported")
}

// storeAccount writes the row itself, because the API of Clouddriver 1.28 stores no new account with a name in use.
func (f *builtInFixture) storeAccount(ctx context.Context, t *testing.T, account map[string]any) {
	t.Helper()
	body, err := json.Marshal(account)
	must.NoError(t, err)
	db, err := testenv.OpenDatabase(f.MySQL.DSN)
	must.NoError(t, err)
	defer db.Close()
	_, err = db.ExecContext(ctx, `INSERT INTO accounts (id, type, body, created_at, last_modified_at, last_modified_by)
 VALUES (?, 'kubernetes', ?, 1, 1, 'test')`, account["name"], string(body))
	must.NoError(t, err)
}

func (f *builtInFixture) testReplaced(t *testing.T) {
	ctx := must.Context(t, 3*time.Minute)
	name := f.Clusters[0].Account
	kubeconfig, err := os.ReadFile(f.stock["kubeconfigFile"].(string))
	must.NoError(t, err)
	account := f.newAccount(map[string]any{"type": "kubernetes", "name": name, "environment": "stored",
		"kubeconfigContents": string(kubeconfig)})
	f.storeAccount(ctx, t, account)

	must.NoError(t, f.registry.BuiltIn().WaitForOwner(ctx, name, builtin.OwnerAgent))
	must.NoError(t, f.Stop(ctx, "agent", 0, false))
	f.expectCluster(ctx, t, name)
	if settings, err := f.registry.BuiltIn().Settings(ctx, name); settings.GetEnvironment() != "stored" {
		t.Errorf("got %v and %v, want the stored settings", settings, err)
	}

	_, _, err = f.registry.Remove(ctx, name)
	must.NoError(t, err)
	must.NoError(t, f.registry.BuiltIn().WaitForOwner(ctx, name, builtin.OwnerBuiltIn))
	f.deployWithoutNamespace(ctx, t, name)
}
