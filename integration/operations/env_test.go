// Package operations compares commands through a bridge and an agent with a real kubectl. It also compares
// Clouddriver's operations on an agent's account with those on a built-in account of the same cluster.
//
// The differential suite (TestCommands_MatchKubectl) runs the case files in testdata/cases. Starting from equal state,
// each command runs directly through kubectl and through the plugin endpoint, bridge and agent. Only values that differ
// between any two runs are masked (see mask_test.go).
package operations

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"go.uber.org/goleak"
	"go.yaml.in/yaml/v3"
	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

func TestMain(m *testing.M) {
	// Idle connections to stopped servers are not goroutine leaks.
	goleak.VerifyTestMain(m, goleak.IgnoreTopFunction("net/http.(*persistConn).readLoop"),
		goleak.IgnoreTopFunction("net/http.(*persistConn).writeLoop"))
}

// limitedAccount is the agent's second account. It may only read ConfigMaps, Services and Pods, and create ConfigMaps.
const limitedAccount = "limited"

// fixture is an environment with two accounts and the kubeconfig that the agent uses for each.
type fixture struct {
	*testenv.Env

	kubeconfigs map[string]string // by account
	home        string            // kubectl's home directory, for its discovery cache
}

// newFixture starts an environment without Clouddriver and adds the limited account to its agent.
func newFixture(t *testing.T) *fixture {
	t.Helper()
	env := testenv.UpForTest(t, testenv.Options{Clouddriver: testenv.NoClouddriver})
	dir := filepath.Dir(env.Agents[0].Config)
	c := &fixture{Env: env, home: t.TempDir(), kubeconfigs: map[string]string{
		env.Clusters[0].Account: filepath.Join(dir, "kubeconfig"),
		limitedAccount:          filepath.Join(dir, "limited-kubeconfig"),
	}}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	must.NoError(t, c.createLimitedAccess(ctx))
	must.NoError(t, c.addLimitedAccount(ctx))
	must.NoError(t, env.Restart(ctx, "agent", 0, false))
	must.NoError(t, testenv.Wait(ctx, c.checkAccountsConnected))
	return c
}

// createLimitedAccess creates a service account with few permissions, and its kubeconfig.
func (c *fixture) createLimitedAccess(ctx context.Context) error {
	kube, err := c.Kube(0)
	if err != nil {
		return err
	}
	meta := metav1.ObjectMeta{Name: "fairlead-limited", Namespace: metav1.NamespaceSystem}
	if _, err := kube.CoreV1().ServiceAccounts(meta.Namespace).Create(ctx, &corev1.ServiceAccount{ObjectMeta: meta},
		metav1.CreateOptions{}); err != nil {
		return err
	}
	role := &rbacv1.ClusterRole{ObjectMeta: metav1.ObjectMeta{Name: meta.Name}, Rules: []rbacv1.PolicyRule{
		{APIGroups: []string{""}, Resources: []string{"configmaps", "services", "pods"}, Verbs: []string{"get", "list",
			"watch"}},
		{APIGroups: []string{""}, Resources: []string{"configmaps"}, Verbs: []string{"create"}},
	}}
	if _, err := kube.RbacV1().ClusterRoles().Create(ctx, role, metav1.CreateOptions{}); err != nil {
		return err
	}
	if _, err := kube.RbacV1().ClusterRoleBindings().Create(ctx, &rbacv1.ClusterRoleBinding{
		ObjectMeta: metav1.ObjectMeta{Name: meta.Name},
		RoleRef:    rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: role.Name},
		Subjects:   []rbacv1.Subject{{Kind: rbacv1.ServiceAccountKind, Name: meta.Name, Namespace: meta.Namespace}},
	}, metav1.CreateOptions{}); err != nil {
		return err
	}
	token, err := kube.CoreV1().ServiceAccounts(meta.Namespace).CreateToken(ctx, meta.Name,
		&authenticationv1.TokenRequest{}, metav1.CreateOptions{})
	if err != nil {
		return err
	}
	config, err := clientcmd.LoadFromFile(c.kubeconfigs[c.Clusters[0].Account])
	if err != nil {
		return err
	}
	for _, user := range config.AuthInfos {
		user.Token = token.Status.Token
	}
	return clientcmd.WriteToFile(*config, c.kubeconfigs[limitedAccount])
}

// addLimitedAccount adds the limited account to the agent's configuration, and writes an enrollment token for both
// accounts.
func (c *fixture) addLimitedAccount(ctx context.Context) error {
	content, err := os.ReadFile(c.Agents[0].Config)
	if err != nil {
		return err
	}
	var config struct {
		Clouddriver struct {
			Auth struct {
				TokenFile string `yaml:"tokenFile"`
			}
			Rest map[string]any `yaml:",inline"`
		}
		Kubernetes struct {
			Accounts []any
		}
		Rest map[string]any `yaml:",inline"`
	}
	if err := yaml.Unmarshal(content, &config); err != nil {
		return err
	}
	config.Kubernetes.Accounts = append(config.Kubernetes.Accounts, map[string]any{
		"name": limitedAccount, "kubeconfigFile": c.kubeconfigs[limitedAccount], "kinds": []string{"configMap",
			"service", "pod"},
	})
	if content, err = yaml.Marshal(config); err != nil {
		return err
	}
	if err := os.WriteFile(c.Agents[0].Config, content, 0o600); err != nil {
		return err
	}
	client, err := c.Bridges[0].AdminClient()
	if err != nil {
		return err
	}
	response, err := client.CreateToken(ctx,
		connect.NewRequest(&adminv1.CreateTokenRequest{Accounts: []string{c.Clusters[0].Account, limitedAccount}}))
	if err != nil {
		return err
	}
	return os.WriteFile(config.Clouddriver.Auth.TokenFile, []byte(response.Msg.GetToken()), 0o600)
}

func (c *fixture) checkAccountsConnected(ctx context.Context) error {
	client, err := c.Bridges[0].AdminClient()
	if err != nil {
		return err
	}
	response, err := client.ListAccounts(ctx, connect.NewRequest(&adminv1.ListAccountsRequest{}))
	if err != nil {
		return err
	}
	var connected []string
	for _, a := range response.Msg.GetAccounts() {
		if a.GetState() == "connected" {
			connected = append(connected, a.GetName())
		}
	}
	slices.Sort(connected)
	if want := []string{c.Clusters[0].Account, limitedAccount}; !slices.Equal(connected, want) {
		return fmt.Errorf("accounts %s are connected, want %s", strings.Join(connected, ", "), strings.Join(want, ", "))
	}
	return nil
}
