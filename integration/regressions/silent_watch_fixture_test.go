package regressions

import (
	"bufio"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"connectrpc.com/connect"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/httpproxy"
)

// repairTimeout is the time within which the agent must repair a silent watch with its default settings.
const repairTimeout = 3 * time.Minute

// memberGateway is a fake of an access proxy such as Rancher. It forwards requests to a real API server as a user who
// has a Role in one namespace.
type memberGateway struct {
	proxy *httpproxy.Proxy
	// dropsEvents makes watches stay open without delivering events. Bookmarks still pass.
	dropsEvents atomic.Bool
	// failsLists makes the requests for Services fail.
	failsLists atomic.Bool
}

func startMemberGateway(t *testing.T, cluster *testenv.Cluster) *memberGateway {
	t.Helper()
	g := &memberGateway{}
	g.proxy = httpproxy.Start(t, httpproxy.Hooks{
		Request: func(w http.ResponseWriter, r *http.Request, next http.Handler) {
			if g.failsLists.Load() && strings.HasSuffix(r.URL.Path, "/services") {
				http.Error(w, "the gateway has no route", http.StatusBadGateway)
				return
			}
			r.Header.Del("Accept-Encoding") // The gateway reads watch events, so it needs them uncompressed.
			next.ServeHTTP(w, r)
		},
		Response: func(response *http.Response) {
			if response.Request.URL.Query().Has("watch") && response.StatusCode == http.StatusOK {
				response.Body = &droppingWatchBody{Closer: response.Body, events: bufio.NewReader(response.Body),
					drop: &g.dropsEvents}
			}
		},
	})
	g.forwardTo(t, cluster)
	return g
}

// forwardTo sends all further requests to cluster, and closes the open connections.
func (g *memberGateway) forwardTo(t *testing.T, cluster *testenv.Cluster) {
	t.Helper()
	config, err := clientcmd.BuildConfigFromFlags("", cluster.Kubeconfig)
	must.NoError(t, err)
	config.Impersonate.UserName = "member"
	must.NoError(t, g.proxy.SetAPIServer(config))
	g.proxy.CloseConnections()
}

// droppingWatchBody is a watch response that omits all events except bookmarks while drop is set.
type droppingWatchBody struct {
	io.Closer

	events  *bufio.Reader
	drop    *atomic.Bool
	pending string
}

func (b *droppingWatchBody) Read(p []byte) (int, error) {
	for b.pending == "" {
		event, err := b.events.ReadString('\n')
		if err != nil {
			return 0, err
		}
		if !b.drop.Load() || strings.HasPrefix(event, `{"type":"BOOKMARK"`) {
			b.pending = event
		}
	}
	n := copy(p, b.pending)
	b.pending = b.pending[n:]
	return n, nil
}

// account returns the agent configuration of an account that caches namespace through the gateway.
func (g *memberGateway) account(t *testing.T, name, namespace string) map[string]any {
	t.Helper()
	file := g.proxy.WriteKubeconfig(t)
	return map[string]any{"name": name, "kubeconfigFile": file, "namespaces": []string{namespace},
		"onlyNamespacedResources": true, "kinds": []string{"service", "deployment"}}
}

// memberNamespace is a namespace whose Services a test changes as an administrator.
type memberNamespace struct {
	t      *testing.T
	name   string
	client kubernetes.Interface
}

func openMemberNamespace(t *testing.T, cluster *testenv.Cluster, name string) memberNamespace {
	t.Helper()
	config, err := clientcmd.BuildConfigFromFlags("", cluster.Kubeconfig)
	must.NoError(t, err)
	config.QPS = -1
	client, err := kubernetes.NewForConfig(config)
	must.NoError(t, err)
	return memberNamespace{t: t, name: name, client: client}
}

// createMemberNamespace creates a namespace that only the gateway's user can read, with the Services web and old.
func createMemberNamespace(t *testing.T, cluster *testenv.Cluster, name string) memberNamespace {
	t.Helper()
	n := openMemberNamespace(t, cluster, name)
	_, err := n.client.CoreV1().Namespaces().Create(t.Context(),
		&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name}}, metav1.CreateOptions{})
	must.NoError(t, err)
	_, err = n.client.RbacV1().RoleBindings(name).Create(t.Context(), &rbacv1.RoleBinding{
		ObjectMeta: metav1.ObjectMeta{Name: "member"},
		RoleRef:    rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: "cluster-admin"},
		Subjects:   []rbacv1.Subject{{Kind: rbacv1.UserKind, Name: "member"}},
	}, metav1.CreateOptions{})
	must.NoError(t, err)
	n.apply("web", "v1")
	n.apply("old", "v1")
	return n
}

// apply creates or updates a Service, whose external name holds version. It returns the new resource version.
func (n memberNamespace) apply(service, version string) string {
	n.t.Helper()
	result, err := n.client.CoreV1().Services(n.name).Patch(n.t.Context(), service, "application/apply-patch+yaml",
		fmt.Appendf(nil, `{"apiVersion":"v1","kind":"Service","metadata":{"name":%q},`+
			`"spec":{"type":"ExternalName","externalName":%q}}`, service, version), metav1.PatchOptions{FieldManager: "test"})
	must.NoError(n.t, err)
	return result.ResourceVersion
}

func (n memberNamespace) remove(service string) {
	n.t.Helper()
	must.NoError(n.t, n.client.CoreV1().Services(n.name).Delete(n.t.Context(), service, metav1.DeleteOptions{}))
}

// startWatchCheckEnv starts bridges and one agent with the given accounts and interval between watch checks.
func startWatchCheckEnv(t *testing.T, bridges, watchCheckSeconds int, accounts ...any) *testenv.Env {
	t.Helper()
	return testenv.UpForTest(t, testenv.Options{
		Clouddriver: testenv.NoClouddriver, WithoutCluster: true, WithoutKubectl: true, Bridges: bridges,
		ConfigureAgent: func(config map[string]any) {
			settings := config["kubernetes"].(map[string]any)
			settings["accounts"], settings["watchCheckSeconds"] = accounts, watchCheckSeconds
			settings["cacheFields"] = "full" // Rows are compared by spec.externalName.
		},
	})
}

// cachedServiceVersions returns the version of each Service in an account's rows, which Clouddriver's views read.
func cachedServiceVersions(ctx context.Context, env *testenv.Env, account string) (map[string]string, error) {
	db, err := sql.Open("mysql", env.MySQL.DSN)
	if err != nil {
		return nil, err
	}
	defer func() { _ = db.Close() }()
	rows, err := db.QueryContext(ctx, "SELECT body FROM cats_v1_service WHERE id LIKE ?", "%:service:"+account+":%")
	if err != nil {
		return nil, err
	}
	defer func() { _ = rows.Close() }()
	versions := map[string]string{}
	for rows.Next() {
		var body []byte
		if err := rows.Scan(&body); err != nil {
			return nil, err
		}
		var row struct {
			Attributes struct{ Manifest corev1.Service }
		}
		if err := json.Unmarshal(body, &row); err != nil {
			return nil, err
		}
		versions[row.Attributes.Manifest.Name] = row.Attributes.Manifest.Spec.ExternalName
	}
	return versions, rows.Err()
}

func awaitServiceVersions(t *testing.T, env *testenv.Env, account string, want map[string]string) {
	t.Helper()
	must.Eventually(t, repairTimeout, fmt.Sprintf("account %s shows %v", account, want), func() bool {
		got, err := cachedServiceVersions(t.Context(), env, account)
		return err == nil && maps.Equal(got, want)
	})
}

func requireServiceVersions(t *testing.T, env *testenv.Env, account string, want map[string]string) {
	t.Helper()
	if got, err := cachedServiceVersions(t.Context(), env, account); err != nil || !maps.Equal(got, want) {
		t.Fatalf("account %s shows %v, want %v (error: %v)", account, got, want, err)
	}
}

func requireAgentLog(t *testing.T, env *testenv.Env, account, message string) {
	t.Helper()
	content, err := os.ReadFile(env.Agents[0].Log)
	must.NoError(t, err)
	for line := range strings.Lines(string(content)) {
		if strings.Contains(line, account) && strings.Contains(line, message) {
			return
		}
	}
	t.Errorf("the agent did not log %q for account %s", message, account)
}

// runResync runs "fairlead account resync" against a bridge, and returns its exit code and its output with single
// spaces.
func runResync(t *testing.T, cli string, bridge testenv.Bridge, account string) (int, string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), cli, "account", "resync", account)
	cmd.Env = append(os.Environ(), "FAIRLEAD_BRIDGE="+bridge.Admin, "FAIRLEAD_ADMIN_TOKEN_FILE="+bridge.AdminTokenFile)
	output, err := cmd.CombinedOutput()
	if !errors.As(err, new(*exec.ExitError)) {
		must.NoError(t, err)
	}
	return cmd.ProcessState.ExitCode(), strings.Join(strings.Fields(string(output)), " ")
}

// awaitConnectedAccount waits until a bridge knows that the account's agent is connected, to any bridge.
func awaitConnectedAccount(t *testing.T, bridge testenv.Bridge, account string) {
	t.Helper()
	admin, err := bridge.AdminClient()
	must.NoError(t, err)
	must.Eventually(t, repairTimeout, "the account is connected", func() bool {
		response, err := admin.GetAccount(t.Context(), connect.NewRequest(&adminv1.GetAccountRequest{Name: account}))
		return err == nil && response.Msg.GetAccount().GetState() == "connected"
	})
}
