package dynamicaccounts

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	_ "github.com/go-sql-driver/mysql" // accounts are stored past Clouddriver, as another pod would
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/fairlead/fairlead/integration/internal/matrix"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// importFixture is an environment whose Clouddriver stores accounts. Agents must serve the accounts that match
// "taken-*" or "own-*".
type importFixture struct {
	*fixture

	rawKubeconfig string
}

func TestClouddriverAccounts_AreImported(t *testing.T) {
	for _, version := range matrix.Select(t, testenv.AvailableVersions(t)) {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			s := &fixture{t: t, Env: testenv.UpForTest(t, testenv.Options{
				Clouddriver: version, Cluster: testenv.EmbeddedCluster, Stock: true, Configure: enableAccountStorage,
				ConfigureBridge: enableScan, Pod: testenv.CanMount(),
			})}
			s.reenroll(must.Context(t, time.Minute), 0, "*")
			o := &importFixture{s, s.kubeconfig(0, "taken")}
			t.Run("configured accounts are imported, even with a kubeconfig file", o.testConfigured)
			t.Run("a new account is served by an agent and never by kubectl", o.testPosted)
			t.Run("unmatched and unsupported accounts stay built in", o.testNotImported)
			t.Run("a changed definition is applied", o.testChanged)
			t.Run("the scan imports a stored account, and deactivation returns it",
				o.testScanned)
			t.Run("seal replaces the stored kubeconfig with a reference, and unseal restores it", o.testSealed)
			t.Run("changes made while the bridge is down are reconciled", o.testBridgeDown)
			t.Run("a deleted account is removed", o.testDeleted)
			t.Run("built-in accounts are adopted and rolled back under load", o.testAdopt)
			t.Run("agents keep their accounts when Clouddriver starts without its bridge", o.testStartWithoutBridge)
			t.Run("a new pod without a bridge omits moved accounts", o.testNewPodWithoutBridge)
		})
	}
}

// enableAccountStorage makes Clouddriver store accounts and reload them every second. It also configures an account
// with an inline kubeconfig.
func enableAccountStorage(config map[string]any) {
	config["account"] = map[string]any{"storage": map[string]any{"enabled": true,
		"kubernetes": map[string]any{"enabled": true}}}
	config["credentials"] = map[string]any{"poller": map[string]any{"enabled": true,
		"types": map[string]any{"kubernetes": map[string]any{"reloadFrequencyMs": 1000}}}}
	kubernetes := config["kubernetes"].(map[string]any)
	stock := kubernetes["accounts"].([]any)
	file := stock[0].(map[string]any)["kubeconfigFile"].(string)
	content, err := os.ReadFile(file)
	if err != nil {
		panic(err)
	}
	inline := map[string]any{"name": "own-inline", "kubeconfigContents": string(content)}
	for key, value := range stock[0].(map[string]any) {
		if key != "name" && key != "kubeconfigFile" {
			inline[key] = value
		}
	}
	kubernetes["accounts"] = append(stock, inline)
	// Keep a start without the bridge short.
	plugins := config["spinnaker"].(map[string]any)["extensibility"].(map[string]any)["plugins"].(map[string]any)
	plugins["Fairlead.Bridge"].(map[string]any)["config"].(map[string]any)["startTimeoutSeconds"] = 5
}

func enableScan(config map[string]any) {
	config["accounts"] = map[string]any{"dynamic": map[string]any{"scan": map[string]any{
		"stored": []any{"taken-*"}, "configured": []any{"own-*", "demo-stock"}, "except": []any{"taken-not-*"},
		"interval": "3s",
	}}}
}

// definition returns an account definition as a user would store it, with overrides applied.
func (o *importFixture) definition(name string, overrides map[string]any) map[string]any {
	d := map[string]any{"type": "kubernetes", "name": name, "kubeconfigContents": o.rawKubeconfig,
		"kubectlExecutable": o.Kubectl, "checkPermissionsOnStartup": false, "metrics": false, "cacheThreads": 1}
	for key, value := range overrides {
		d[key] = value
	}
	return d
}

// callCredentials sends a request to Clouddriver's /credentials endpoint and returns the status code.
func (o *importFixture) callCredentials(ctx context.Context, t *testing.T, method, path string, body any) int {
	t.Helper()
	err := o.REST().Do(ctx, method, "/credentials"+path, body, nil)
	var status *testenv.StatusError
	if errors.As(err, &status) {
		return status.Code
	}
	must.NoError(t, err)
	return http.StatusOK
}

func (o *importFixture) storeAccount(ctx context.Context, t *testing.T, name string, overrides map[string]any) {
	t.Helper()
	if code := o.callCredentials(ctx, t, http.MethodPost, "", o.definition(name, overrides)); code != http.StatusOK {
		t.Fatalf("POST of %s: %d", name, code)
	}
}

// servedBy returns how Clouddriver serves an account: "agent", "kubectl", or "" if the account does not exist.
func (o *importFixture) servedBy(ctx context.Context, name string) (string, error) {
	// Only built-in accounts are polled, so cacheThreads distinguishes the two.
	account := struct{ CacheThreads int }{-1}
	err := o.REST().Get(ctx, "/credentials/"+name, &account)
	var status *testenv.StatusError
	switch {
	case errors.As(err, &status) && status.Code == http.StatusNotFound:
		return "", nil
	case err != nil:
		return "", err
	case account.CacheThreads < 0:
		return "", fmt.Errorf("account %s is shown without cacheThreads", name)
	case account.CacheThreads == 0:
		return "agent", nil
	}
	return "kubectl", nil
}

func (o *importFixture) awaitServedBy(ctx context.Context, t *testing.T, name, want string) {
	t.Helper()
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		got, err := o.servedBy(ctx, name)
		if err == nil && got != want {
			row := o.account(0, name)
			err = fmt.Errorf("account %s is served by %q instead of %q: %+v", name, got, want, row)
		}
		return err
	}))
}

// mustDeploy deploys a ConfigMap to an account and checks that it exists in the cluster.
func (o *importFixture) mustDeploy(ctx context.Context, t *testing.T, account string) {
	t.Helper()
	must.NoError(t, o.deploy(ctx, account))
}

func (o *importFixture) deploy(ctx context.Context, account string) error {
	name := "by-" + account
	task, _, err := o.REST().Run(ctx,
		testenv.Deploy(account, "shop", map[string]any{"apiVersion": "v1", "kind": "ConfigMap",
			"data": map[string]any{"by": account},
			"metadata": map[string]any{"name": name, "namespace": "default",
				"annotations": map[string]any{"strategy.spinnaker.io/versioned": "false"}}}))
	if err != nil {
		return err
	}
	if task.Status.Failed {
		return fmt.Errorf("deploy through %s: %s", account, task.Status.Status)
	}
	kube, err := o.Kube(0)
	if err != nil {
		return err
	}
	_, err = kube.CoreV1().ConfigMaps("default").Get(ctx, name, metav1.GetOptions{})
	return err
}

func (o *importFixture) testConfigured(t *testing.T) {
	ctx := must.Context(t, 90*time.Second)
	o.awaitServedBy(ctx, t, "own-inline", "agent")
	o.awaitServedBy(ctx, t, "demo-stock", "agent")
	o.mustDeploy(ctx, t, "demo-stock")
}

func (o *importFixture) testPosted(t *testing.T) {
	ctx := must.Context(t, 2*time.Minute)
	var took []time.Duration
	for n := range 10 {
		name := fmt.Sprintf("taken-%d", n)
		start := time.Now()
		o.storeAccount(ctx, t, name, nil)
		for servedBy := ""; servedBy != "agent"; {
			var err error
			servedBy, err = o.servedBy(ctx, name)
			must.NoError(t, err)
			if servedBy == "kubectl" {
				t.Fatalf("%s was served by kubectl", name)
			}
		}
		took = append(took, time.Since(start))
	}
	slices.Sort(took)
	t.Logf("from the call until Clouddriver serves it: median %s, longest of %d %s",
		took[len(took)/2].Round(time.Millisecond), len(took), took[len(took)-1].Round(time.Millisecond))
	o.mustDeploy(ctx, t, "taken-0")
	if code := o.callCredentials(ctx, t, http.MethodPost, "", o.definition("taken-0",
		nil)); code != http.StatusBadRequest {
		t.Errorf("POST of a connected name: %d", code)
	}
	if a := o.account(0, "taken-0"); a.State != "ACTIVE" {
		t.Errorf("%+v", a)
	}
}

// withUnsupportedExecPlugin returns a kubeconfig that gets its token from an exec plugin that agents do not implement.
func withUnsupportedExecPlugin(t *testing.T, kubeconfig string) string {
	t.Helper()
	config, err := clientcmd.Load([]byte(kubeconfig))
	must.NoError(t, err)
	for _, user := range config.AuthInfos {
		user.Token, user.Exec = "", &api.ExecConfig{APIVersion: "client.authentication.k8s.io/v1", Command: "tsh",
			InteractiveMode: api.NeverExecInteractiveMode}
	}
	content, err := clientcmd.Write(*config)
	must.NoError(t, err)
	return string(content)
}

func (o *importFixture) testNotImported(t *testing.T) {
	ctx := must.Context(t, time.Minute)
	o.storeAccount(ctx, t, "taken-not-this", nil)
	o.storeAccount(ctx, t, "plain", nil)
	o.storeAccount(ctx, t, "taken-exec", map[string]any{"kubeconfigContents": withUnsupportedExecPlugin(t,
		o.rawKubeconfig)})
	for _, name := range []string{"plain", "taken-not-this", "taken-exec"} {
		o.awaitServedBy(ctx, t, name, "kubectl")
		if a := o.account(0, name); a.Name != "" {
			t.Errorf("taken: %+v", a)
		}
	}
}

func (o *importFixture) testChanged(t *testing.T) {
	ctx := must.Context(t, time.Minute)
	method, path := http.MethodPut, ""
	if code := o.callCredentials(ctx, t, method, path,
		o.definition("taken-1", map[string]any{"namespaces": []string{"default"}})); code != http.StatusOK {
		t.Fatalf("PUT: %d", code)
	}
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		var account struct{ Namespaces []string }
		if err := o.REST().Get(ctx, "/credentials/taken-1", &account); err != nil ||
			!slices.Equal(account.Namespaces, []string{"default"}) {
			return fmt.Errorf("namespaces %v, %w", account.Namespaces, err)
		}
		return nil
	}))
	o.awaitServedBy(ctx, t, "taken-1", "agent")
}

func (o *importFixture) testScanned(t *testing.T) {
	ctx := must.Context(t, 3*time.Minute)
	body, err := json.Marshal(o.definition("taken-late", nil))
	must.NoError(t, err)
	db, err := sql.Open("mysql", o.MySQL.DSN)
	must.NoError(t, err)
	defer db.Close()
	_, err = db.ExecContext(ctx,
		`INSERT INTO accounts (id, type, body, created_at, last_modified_at, last_modified_by) VALUES ('taken-late', 'kubernetes', ?, 1, 1, 'another pod')`, body)
	must.NoError(t, err)
	o.awaitServedBy(ctx, t, "taken-late", "agent")
	o.mustDeploy(ctx, t, "taken-late")
	if code, text := o.call(0, http.MethodPost, "/v1/accounts/taken-late/deactivate?wait=1m",
		nil); code != http.StatusOK {
		t.Fatalf("%d %s", code, text)
	}
	o.awaitServedBy(ctx, t, "taken-late", "kubectl")
	o.mustDeploy(ctx, t, "taken-late")
	var modified int
	must.NoError(t, db.QueryRowContext(ctx,
		`SELECT COUNT(*) FROM accounts WHERE id = 'taken-late' AND last_modified_by = 'another pod'`).Scan(&modified))
	if modified != 1 {
		t.Error("the original was changed")
	}
}

func (o *importFixture) testSealed(t *testing.T) {
	ctx := must.Context(t, 3*time.Minute)
	_, token := replaceToken(t, o.rawKubeconfig, "")
	countToken := func() (tables, history int) {
		db, err := sql.Open("mysql", o.MySQL.DSN)
		must.NoError(t, err)
		defer db.Close()
		for table, n := range map[string]*int{"accounts": &tables, "accounts_history": &history} {
			must.NoError(t, db.QueryRowContext(ctx,
				"SELECT COUNT(*) FROM "+table+" WHERE id = 'taken-5' AND body LIKE ?",
				"%"+token+"%").Scan(n))
		}
		return tables, history
	}
	if accounts, history := countToken(); accounts != 1 || history != 1 {
		t.Fatalf("before: the token is in %d accounts and %d revisions", accounts, history)
	}
	if code, text := o.call(0, http.MethodPost, "/v1/accounts/taken-5/seal?history=true", nil); code != http.StatusOK {
		t.Fatalf("%d %s", code, text)
	}
	if accounts, history := countToken(); accounts+history != 0 {
		t.Errorf("sealed: the token is in %d accounts and %d revisions", accounts, history)
	}
	o.mustDeploy(ctx, t, "taken-5")
	// Change one field of the returned definition and store it again, as users do.
	var stored []map[string]any
	must.NoError(t, o.REST().Get(ctx, "/credentials/type/kubernetes?limit=100", &stored))
	for _, d := range stored {
		if d["name"] == "taken-5" {
			d["namespaces"] = []string{"default", "kube-system"}
			if code := o.callCredentials(ctx, t, http.MethodPut, "", d); code != http.StatusOK {
				t.Errorf("PUT of what is shown: %d", code)
			}
		}
	}
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		var account struct{ Namespaces []string }
		if err := o.REST().Get(ctx, "/credentials/taken-5", &account); err != nil || len(account.Namespaces) != 2 {
			return fmt.Errorf("namespaces %v, %w", account.Namespaces, err)
		}
		return nil
	}))
	o.mustDeploy(ctx, t, "taken-5")
	if code, text := o.call(0, http.MethodDelete, "/v1/accounts/taken-5", nil); code != http.StatusConflict {
		t.Errorf("a deletion that would lose the kubeconfig: %d %s", code, text)
	}
	if code, text := o.call(0, http.MethodPost, "/v1/accounts/taken-5/unseal", nil); code != http.StatusOK {
		t.Fatalf("%d %s", code, text)
	}
	if accounts, _ := countToken(); accounts != 1 {
		t.Error("it was not put back")
	}
	if code, text := o.call(0, http.MethodPost, "/v1/accounts/taken-5/deactivate?wait=1m",
		nil); code != http.StatusOK {
		t.Fatalf("%d %s", code, text)
	}
	o.awaitServedBy(ctx, t, "taken-5", "kubectl")
	o.mustDeploy(ctx, t, "taken-5")
}

func (o *importFixture) testBridgeDown(t *testing.T) {
	ctx := must.Context(t, 2*time.Minute)
	must.NoError(t, o.Stop(ctx, "bridge", 0, true))
	o.storeAccount(ctx, t, "taken-meanwhile", nil)
	if code := o.callCredentials(ctx, t, http.MethodDelete, "/taken-2", nil); code != http.StatusOK {
		t.Fatalf("DELETE: %d", code)
	}
	// Any reload that finds this account has also seen the previous one.
	o.storeAccount(ctx, t, "plain-meanwhile", nil)
	o.awaitServedBy(ctx, t, "plain-meanwhile", "kubectl")
	if servedBy, err := o.servedBy(ctx, "taken-meanwhile"); servedBy != "" || err != nil {
		t.Errorf("served by %q, %v", servedBy, err)
	}
	must.NoError(t, o.Start(ctx, "bridge", 0))
	o.awaitServedBy(ctx, t, "taken-meanwhile", "agent")
	o.awaitServedBy(ctx, t, "taken-2", "")
	o.awaitAccount(ctx, 0, "taken-2", "gone", inState(""))
	o.mustDeploy(ctx, t, "taken-meanwhile")
}

func (o *importFixture) testDeleted(t *testing.T) {
	ctx := must.Context(t, time.Minute)
	start := time.Now()
	if code := o.callCredentials(ctx, t, http.MethodDelete, "/taken-3", nil); code != http.StatusOK {
		t.Fatalf("DELETE: %d", code)
	}
	o.awaitServedBy(ctx, t, "taken-3", "")
	t.Logf("out of Clouddriver %s after the call", time.Since(start).Round(time.Millisecond))
	o.awaitAccount(ctx, 0, "taken-3", "gone", inState(""))
	if code := o.callCredentials(ctx, t, http.MethodDelete, "/taken-3", nil); code != http.StatusNotFound {
		t.Errorf("DELETE again: %d", code)
	}
}

func (o *importFixture) testStartWithoutBridge(t *testing.T) {
	ctx := must.Context(t, 3*time.Minute)
	must.NoError(t, o.Stop(ctx, "bridge", 0, false))
	must.NoError(t, o.Restart(ctx, "clouddriver", 0, false))
	o.awaitServedBy(ctx, t, "plain", "kubectl")
	for _, name := range []string{"taken-4", "taken-meanwhile"} {
		o.awaitServedBy(ctx, t, name, "agent")
	}
	must.NoError(t, o.Start(ctx, "bridge", 0))
}

func (o *importFixture) testNewPodWithoutBridge(t *testing.T) {
	ctx := must.Context(t, 10*time.Minute)
	db, err := testenv.OpenDatabase(o.MySQL.DSN)
	must.NoError(t, err)
	defer db.Close()
	must.NoError(t, o.Stop(ctx, "bridge", 0, false))

	// The plugin's record is enough.
	_, err = db.ExecContext(ctx, "RENAME TABLE fairlead_claim TO hidden_claim")
	must.NoError(t, err)
	o.checkNewPodOmitsMovedAccounts(ctx, t)

	// After an upgrade from 0.6.0, only the name reservations exist.
	_, err = db.ExecContext(ctx, "RENAME TABLE hidden_claim TO fairlead_claim")
	must.NoError(t, err)
	_, err = db.ExecContext(ctx, "DROP TABLE cats_v1_fairleadmarkermoved, cats_v1_fairleadmarkermoved_rel")
	must.NoError(t, err)
	o.checkNewPodOmitsMovedAccounts(ctx, t)

	must.NoError(t, o.Start(ctx, "bridge", 0))
	o.awaitServedBy(ctx, t, "taken-4", "agent")
	o.awaitServedBy(ctx, t, "own-inline", "agent")
}

// checkNewPodOmitsMovedAccounts restarts Clouddriver without its saved list, and checks its first responses.
func (o *importFixture) checkNewPodOmitsMovedAccounts(ctx context.Context, t *testing.T) {
	t.Helper()
	must.NoError(t, o.Stop(ctx, "clouddriver", 0, true))
	must.NoError(t, os.RemoveAll(filepath.Join(o.Dir(), "clouddriver", "plugin-state", "accounts.json")))
	must.NoError(t, o.Start(ctx, "clouddriver", 0))

	for name, want := range map[string]string{"plain": "kubectl", "taken-4": "", "own-inline": ""} {
		got, err := o.servedBy(ctx, name)
		must.NoError(t, err)
		if got != want {
			t.Errorf("account %s is served by %q, want %q", name, got, want)
		}
	}
	o.mustDeploy(ctx, t, "plain")
}
