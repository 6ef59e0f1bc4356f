package fleet

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/fairlead/fairlead/internal/testing/unreachable"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/httpproxy"
)

// vaultFixture has one account for a real cluster, whose kubeconfig is stored in a real Vault.
type vaultFixture struct {
	*fixture

	admin     *rest.Config
	client    *kubernetes.Clientset
	vault     *testenv.VaultServer
	vaultDown atomic.Bool
}

func newVaultFixture(t *testing.T) *vaultFixture {
	v := &vaultFixture{fixture: newFixture(t), vault: testenv.Vault(t)}
	var err error
	if v.admin, err = clientcmd.BuildConfigFromFlags("", testenv.Kube(t).Kubeconfig); err != nil {
		t.Fatal(err)
	}
	if err := rest.LoadTLSFiles(v.admin); err != nil {
		t.Fatal(err)
	}
	if v.client, err = kubernetes.NewForConfig(v.admin); err != nil {
		t.Fatal(err)
	}
	front := httpproxy.Start(t, httpproxy.Hooks{
		Request: func(w http.ResponseWriter, r *http.Request, next http.Handler) {
			if v.vaultDown.Load() {
				panic(http.ErrAbortHandler)
			}
			next.ServeHTTP(w, r)
		},
	}, v.vault.URL)
	root, err := os.ReadFile(v.vault.TokenFile)
	if err != nil {
		t.Fatal(err)
	}
	v.env["VAULT_TOKEN"] = string(root)
	v.writeFile("armory-agent.yml", fmt.Sprintf(`
secrets: {refreshSeconds: 1, vault: {enabled: true, url: '%s', authMethod: TOKEN, noProxy: true}}
kubernetes: {accounts: [{name: prod, kubeconfigFile: 'encryptedFile:vault!e:secret!p:prod!k:kubeconfig'}]}
`, front.URL))
	return v
}

// storeKubeconfig creates a service account and writes its kubeconfig to Vault.
func (v *vaultFixture) storeKubeconfig(user string) {
	v.t.Helper()
	ctx, meta := v.t.Context(), metav1.ObjectMeta{Name: user, Namespace: "default"}
	if _, err := v.client.CoreV1().ServiceAccounts("default").Create(ctx, &corev1.ServiceAccount{ObjectMeta: meta},
		metav1.CreateOptions{}); err != nil {
		v.t.Fatal(err)
	}
	if _, err := v.client.RbacV1().ClusterRoleBindings().Create(ctx,
		&rbacv1.ClusterRoleBinding{ObjectMeta: metav1.ObjectMeta{Name: user},
			RoleRef:  rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: "view"},
			Subjects: []rbacv1.Subject{{Kind: "ServiceAccount", Name: user, Namespace: "default"}}},
		metav1.CreateOptions{}); err != nil {
		v.t.Fatal(err)
	}
	token, err := v.client.CoreV1().ServiceAccounts("default").CreateToken(ctx, user, &authenticationv1.TokenRequest{},
		metav1.CreateOptions{})
	if err != nil {
		v.t.Fatal(err)
	}
	kubeconfig, err := json.Marshal(map[string]any{
		"apiVersion": "v1", "kind": "Config", "current-context": "c",
		"clusters": []any{map[string]any{"name": "c", "cluster": map[string]any{"server": v.admin.Host,
			"certificate-authority-data": v.admin.CAData}}},
		"users":    []any{map[string]any{"name": "u", "user": map[string]any{"token": token.Status.Token}}},
		"contexts": []any{map[string]any{"name": "c", "context": map[string]any{"cluster": "c", "user": "u"}}},
	})
	if err != nil {
		v.t.Fatal(err)
	}
	if _, err := v.vault.Call(ctx, "POST", "secret/data/prod",
		map[string]any{"data": map[string]any{"kubeconfig": string(kubeconfig)}}); err != nil {
		v.t.Fatal(err)
	}
}

// currentToken returns the bearer token that the agent currently uses.
func (v *vaultFixture) currentToken() string {
	v.fleet.mu.Lock()
	defer v.fleet.mu.Unlock()
	access, _ := v.fleet.accounts["prod"].credentialRefresher.Current()
	return access.RESTConfig.BearerToken
}

// listPods lists pods as an operation would.
func (v *vaultFixture) listPods() error {
	v.fleet.mu.Lock()
	cluster := v.fleet.accounts["prod"].cluster
	v.fleet.mu.Unlock()
	ctx, cancel := context.WithTimeout(v.t.Context(), time.Minute)
	defer cancel()
	config, err := cluster.Client(ctx).ToRESTConfig()
	if err != nil {
		return err
	}
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return err
	}
	_, err = client.CoreV1().Pods("default").List(ctx, metav1.ListOptions{})
	return err
}

func TestVaultKubeconfig_RotatesAndSurvivesOutage(t *testing.T) {
	t.Parallel()
	v := newVaultFixture(t)
	v.storeKubeconfig("rotation-one")
	v.start()
	v.eventually("the account is served", func() bool { return len(v.records()) == 1 })
	before := v.records()["prod"]
	if err := v.listPods(); err != nil {
		t.Fatal(err)
	}

	previous := v.currentToken()
	v.storeKubeconfig("rotation-two")
	if err := v.client.CoreV1().ServiceAccounts("default").Delete(t.Context(), "rotation-one",
		metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	// The API server caches a deleted token briefly, so also check that the token has changed.
	v.eventually("the new credentials are in use", func() bool {
		return v.currentToken() != previous && v.listPods() == nil
	})

	v.vaultDown.Store(true)
	v.eventually("the problem is reported", func() bool { return v.fleet.statuses()[0].stateLabel() == "troubled" })
	if err := v.listPods(); err != nil {
		t.Error("while Vault is unavailable:", err)
	}
	if text := v.fleet.statuses()[0].problem; !strings.Contains(text, "encryptedFile:vault!e:secret!p:prod!k:kubeconfig") {
		t.Error(text)
	}
	v.vaultDown.Store(false)
	v.storeKubeconfig("rotation-three")
	if err := v.client.CoreV1().ServiceAccounts("default").Delete(t.Context(), "rotation-two",
		metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	v.eventually("the newest credentials are in use", func() bool {
		return v.listPods() == nil && v.fleet.statuses()[0].stateLabel() == "served"
	})
	if v.records()["prod"] != before {
		t.Error("the account was restarted")
	}
}

func TestVaultKubeconfig_LoadsAfterStartupOutage(t *testing.T) {
	t.Parallel()
	v := newVaultFixture(t)
	v.storeKubeconfig("late")
	v.vaultDown.Store(true)
	v.start()
	v.eventually("the problem is reported", func() bool {
		all := v.fleet.statuses()
		return all[0].stateLabel() == "waiting" && strings.Contains(all[0].problem, "log in to Vault")
	})
	v.vaultDown.Store(false)
	v.eventually("the account is served", func() bool { return len(v.records()) == 1 && v.listPods() == nil })
}

func TestVaultKubeconfig_ReloadsVaultAddress(t *testing.T) {
	t.Parallel()
	v := newVaultFixture(t)
	v.storeKubeconfig("moving")
	content, err := os.ReadFile(v.path("armory-agent.yml"))
	if err != nil {
		t.Fatal(err)
	}
	wrongURL := "http://" + unreachable.Address(t) + "/"
	v.writeFile("armory-agent.yml", strings.Replace(string(content), "http://127.0.0.1", wrongURL, 1))
	r := v.start()
	v.eventually("the problem is reported", func() bool {
		return strings.Contains(v.fleet.statuses()[0].problem, "log in to Vault")
	})
	v.writeFile("armory-agent.yml", string(content))
	v.eventually("the account is served", func() bool { return len(v.records()) == 1 && v.listPods() == nil })
	if s := r.Status(); len(s.SectionsNeedingRestart) > 0 {
		t.Errorf("%+v", s)
	}
}
