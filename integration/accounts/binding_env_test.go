package accounts

import (
	"context"
	"crypto/rand"
	"database/sql"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

const bindingStepTimeout = 3 * time.Minute

// bindingFixture has two clusters and one agent. Cluster N has a Service in the namespace only-N.
type bindingFixture struct {
	*fixture

	cliProgram string
	db         *sql.DB
	clients    []kubernetes.Interface
}

func newBindingFixture(t *testing.T) *bindingFixture {
	return newBindingFixtureWith(t, 1, map[string]any{})
}

// newBindingFixtureWith starts a fixture whose bridges have the given accounts section.
func newBindingFixtureWith(t *testing.T, bridges int, accounts map[string]any) *bindingFixture {
	f := &bindingFixture{cliProgram: testenv.Program(t, testenv.CLIProgram)}
	f.fixture = newFixture(t, testenv.Options{Cluster: testenv.EmbeddedCluster, Clusters: 2, Vault: true,
		Clouddriver: testenv.NoClouddriver, WithoutKubectl: true, Database: testenv.MariaDBDatabase,
		Bridges: bridges, ConfigureBridge: func(config map[string]any) { config["accounts"] = accounts }})
	must.NoError(t, f.Stop(t.Context(), "agent", 1, false))
	var err error
	f.db, err = sql.Open("mysql", f.MySQL.DSN)
	must.NoError(t, err)
	t.Cleanup(func() { _ = f.db.Close() })

	for n := range f.Clusters {
		kube, err := f.Kube(n)
		must.NoError(t, err)
		meta := metav1.ObjectMeta{Name: fmt.Sprint("only-", n)}
		_, err = kube.CoreV1().Namespaces().Create(t.Context(), &corev1.Namespace{ObjectMeta: meta},
			metav1.CreateOptions{})
		must.NoError(t, err)
		_, err = kube.CoreV1().Services(meta.Name).Create(t.Context(),
			&corev1.Service{ObjectMeta: meta, Spec: corev1.ServiceSpec{ClusterIP: "None"}}, metav1.CreateOptions{})
		must.NoError(t, err)
		f.clients = append(f.clients, kube)
	}
	return f
}

// cli runs a command line that starts with "fairlead", and returns its output on one line.
func (f *bindingFixture) cli(ctx context.Context, line, stdin string) (string, error) {
	arguments := []string{"--bridge", f.Bridges[0].Admin, "--token-file", f.Bridges[0].AdminTokenFile}
	command := exec.CommandContext(ctx, f.cliProgram, append(arguments, strings.Fields(line)[1:]...)...)
	command.Stdin = strings.NewReader(stdin)
	output, err := command.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s: %w: %s", line, err, output)
	}
	return strings.Join(strings.Fields(string(output)), " "), err
}

func (f *bindingFixture) run(t *testing.T, line string) string {
	t.Helper()
	output, err := f.cli(t.Context(), line, "")
	must.NoError(t, err)
	return output
}

// awaitOutput waits until the output of a command contains text, or no longer does.
func (f *bindingFixture) awaitOutput(t *testing.T, line, text string, want bool) {
	t.Helper()
	must.NoError(t, testenv.Wait(must.Context(t, bindingStepTimeout), func(ctx context.Context) error {
		output, _ := f.cli(ctx, line, "") // Problems change the exit code.
		if strings.Contains(output, text) != want {
			return fmt.Errorf("%s should print %q: %t\n%s", line, text, want, output)
		}
		return ctx.Err()
	}))
}

// expectAudit checks the number of an account's audit entries whose action and detail start with prefix.
func (f *bindingFixture) expectAudit(t *testing.T, account, prefix string, want int) {
	t.Helper()
	var got int
	must.NoError(t, f.db.QueryRowContext(t.Context(),
		`SELECT COUNT(*) FROM fairlead_audit WHERE target = ? AND CONCAT(action, ' ', detail) LIKE ?`,
		account, prefix+"%").Scan(&got))
	if got != want {
		t.Errorf("got %d audit entries with %q, want %d", got, prefix, want)
	}
}

// approvalCommand returns the command that moves an account to the second cluster.
func (f *bindingFixture) approvalCommand(t *testing.T, account string) string {
	namespace, err := f.clients[1].CoreV1().Namespaces().Get(t.Context(), "kube-system", metav1.GetOptions{})
	must.NoError(t, err)
	return fmt.Sprintf("fairlead account allow-replacement %s --cluster uid:%s", account, namespace.UID)
}

// deployConfigMap deploys a ConfigMap with the account's name and a new value, which it returns.
func (f *bindingFixture) deployConfigMap(ctx context.Context, account string) (string, error) {
	value := rand.Text()
	_, err := f.cli(ctx, "fairlead kubectl "+account+" -- apply -o json -f -", fmt.Sprintf(
		`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":%q,"namespace":"default"},"data":{"v":%q}}`,
		account, value))
	return value, err
}

// checkCache returns an error unless the account's cache has the resources of only the given cluster.
func (f *bindingFixture) checkCache(ctx context.Context, account string, cluster int) error {
	var ids string
	err := f.db.QueryRowContext(ctx, `SELECT COALESCE(GROUP_CONCAT(id), '') FROM cats_v1_service WHERE id LIKE ?`,
		"%:service:"+account+":only-%").Scan(&ids)
	if err != nil {
		return err
	}
	if want := fmt.Sprintf("kubernetes.v2:infrastructure:service:%s:only-%d:only-%[2]d", account, cluster); ids != want {
		return fmt.Errorf("the cache has %q, want %q", ids, want)
	}
	return nil
}

// awaitCluster waits until an account caches a cluster and deploys to it.
func (f *bindingFixture) awaitCluster(t *testing.T, account string, cluster int) {
	t.Helper()
	must.NoError(t, testenv.Wait(must.Context(t, bindingStepTimeout), func(ctx context.Context) error {
		if err := f.checkCache(ctx, account, cluster); err != nil {
			return err
		}
		value, err := f.deployConfigMap(ctx, account)
		if err != nil {
			return err
		}
		deployed, err := f.clients[cluster].CoreV1().ConfigMaps("default").Get(ctx, account, metav1.GetOptions{})
		if err == nil && deployed.Data["v"] != value {
			return fmt.Errorf("cluster %d has another value", cluster)
		}
		return err
	}))
}

// expectFirstClusterDuring deploys and reads the cache continuously while change runs. Neither may involve the second
// cluster.
func (f *bindingFixture) expectFirstClusterDuring(t *testing.T, account string, change func()) {
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	wg.Go(func() {
		for ctx.Err() == nil {
			_, _ = f.deployConfigMap(ctx, account) // Deploys fail while the account is rejected.
		}
	})
	wg.Go(func() {
		for ctx.Err() == nil {
			if err := f.checkCache(t.Context(), account, 0); err != nil {
				t.Error(err)
				return
			}
			time.Sleep(20 * time.Millisecond)
		}
	})

	change()
	_, err := f.clients[1].CoreV1().ConfigMaps("default").Get(ctx, account, metav1.GetOptions{})
	if !apierrors.IsNotFound(err) {
		t.Errorf("got error %v for the ConfigMap in the second cluster, want NotFound", err)
	}
}

// writeKubeconfig atomically replaces a file with new credentials for a cluster.
func (f *bindingFixture) writeKubeconfig(t *testing.T, file string, cluster int) {
	content, err := testenv.ServiceAccountKubeconfig(t.Context(), f.Clusters[cluster].Kubeconfig, "binding")
	must.NoError(t, err)
	must.NoError(t, os.WriteFile(file+".part", content, 0o600))
	must.NoError(t, os.Rename(file+".part", file))
}

// newProxies returns a proxy for each cluster, which adds the administrator's credentials.
func (f *bindingFixture) newProxies(t *testing.T) (proxies []http.Handler) {
	for _, cluster := range f.Clusters {
		config, err := clientcmd.BuildConfigFromFlags("", cluster.Kubeconfig)
		must.NoError(t, err)
		target, err := url.Parse(config.Host)
		must.NoError(t, err)
		transport, err := rest.TransportFor(config)
		must.NoError(t, err)
		proxies = append(proxies, &httputil.ReverseProxy{Transport: transport, ErrorLog: log.New(io.Discard, "", 0),
			Rewrite: func(r *httputil.ProxyRequest) {
				r.SetURL(target)
				r.Out.Header.Del("Authorization")
			}})
	}
	return proxies
}

// startGateway returns a kubeconfig whose address, CA and credentials stay the same when route selects another cluster.
func (f *bindingFixture) startGateway(t *testing.T) (kubeconfig string, route func(cluster int)) {
	proxies := f.newProxies(t)

	// As with a real rebuild, a connection never changes its cluster.
	type clusterKey struct{}
	var selected atomic.Int32
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		proxies[r.Context().Value(clusterKey{}).(int32)].ServeHTTP(w, r)
	}))
	server.Config.ConnContext = func(ctx context.Context, _ net.Conn) context.Context {
		return context.WithValue(ctx, clusterKey{}, selected.Load())
	}
	return startAPIServer(t, server), func(cluster int) {
		selected.Store(int32(cluster))
		server.CloseClientConnections()
	}
}

// startAPIServer starts a server that needs no credentials, and returns its kubeconfig.
func startAPIServer(t *testing.T, server *httptest.Server) (kubeconfig string) {
	server.EnableHTTP2 = true
	server.StartTLS()
	t.Cleanup(func() { _ = server.Config.Close() })

	kubeconfig = filepath.Join(t.TempDir(), "kubeconfig")
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	must.NoError(t, clientcmd.WriteToFile(clientcmdapi.Config{
		Clusters:       map[string]*clientcmdapi.Cluster{"c": {Server: server.URL, CertificateAuthorityData: ca}},
		AuthInfos:      map[string]*clientcmdapi.AuthInfo{"c": {Token: "unused"}},
		Contexts:       map[string]*clientcmdapi.Context{"c": {Cluster: "c", AuthInfo: "c"}},
		CurrentContext: "c",
	}, kubeconfig))
	return kubeconfig
}
