package regressions

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/util/cert"
	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/internal/testing/fakeproxy"
	"github.com/fairlead/fairlead/internal/testing/logbuffer"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

const (
	proxyWaitTimeout = 2 * time.Minute
	proxyPassword    = "p:@ss/$w0rd"
)

// TestNetworkPath runs real agents that reach a real bridge through outbound proxies and through misconfigured nginx.
func TestNetworkPath(t *testing.T) {
	env := testenv.UpForTest(t, testenv.Options{Clouddriver: testenv.NoClouddriver, Cluster: testenv.EmbeddedCluster,
		WithoutKubectl:  true,
		ConfigureBridge: func(config map[string]any) { config["agents"].(map[string]any)["proxied"] = true }})
	must.NoError(t, env.Stop(t.Context(), "agent", 0, false))
	for _, scheme := range []string{"http", "https", "socks5", "socks5h"} {
		t.Run("proxy to the bridge/"+scheme, func(t *testing.T) { testProxyToBridge(t, env, scheme) })
	}
	for _, scheme := range []string{"http", "https", "socks5"} {
		t.Run("proxy-url/"+scheme, func(t *testing.T) { testKubeconfigProxy(t, env, scheme) })
	}
	const (
		http2   = "listen ADDRESS ssl; http2 on; "
		forward = "location / { grpc_pass grpcs://BRIDGE; }"
	)
	for name, c := range map[string]struct {
		server string
		wants  []string
	}{
		"HTTP 1.1 only":  {"listen ADDRESS ssl; " + forward, []string{"does not support HTTP/2"}},
		"no TLS":         {"listen ADDRESS; " + forward, []string{"does not accept TLS"}},
		"PROXY protocol": {"listen ADDRESS ssl proxy_protocol; http2 on; " + forward, []string{"PROXY protocol is off"}},
		"web page":       {http2 + "default_type text/html; return 200 Welcome;", []string{"HTTP 200 (OK) instead of gRPC"}},
		"no route":       {http2 + "return 404;", []string{"HTTP 404 (Not Found) instead of gRPC"}},
		"redirect":       {http2 + "return 302 /login;", []string{"cannot follow a redirect"}},
		"no TLS to the bridge": {http2 + "location / { grpc_pass grpc://BRIDGE; }",
			[]string{"HTTP 502", "with TLS unless agents.plaintext"}},
		"buffering": {http2 + "location ~ /Enrol$ { grpc_pass grpcs://BRIDGE; } location / { proxy_pass https://BRIDGE; }",
			[]string{"buffers the stream"}},
		"read timeout": {http2 + "grpc_read_timeout 3s; " + forward, []string{"stream was cut after",
			"grpc_read_timeout"}},
		"body timeout": {http2 + "client_body_timeout 3s; " + forward,
			[]string{"stream was cut after", "client_body_timeout"}},
	} {
		t.Run("nginx/"+name, func(t *testing.T) {
			t.Parallel()
			address, caFile := startNginx(t, strings.ReplaceAll(c.server, "BRIDGE", env.Bridges[0].Agents))
			startNetworkAgent(t, env, address, map[string]any{"proxied": true, "cacertFile": caFile}, "").
				awaitProblem(c.wants...)
		})
	}
}

// startLoginProxy starts a fake proxy that requires a password, and returns it with its URL.
func startLoginProxy(t *testing.T, scheme, target string) (*fakeproxy.Proxy, string) {
	proxy := fakeproxy.Start(t, fakeproxy.Options{Target: target, Login: "svc@corp:" + proxyPassword,
		TLS: scheme == "https", SOCKS: strings.HasPrefix(scheme, "socks")})
	address := url.URL{Scheme: scheme, User: url.UserPassword("svc@corp", proxyPassword), Host: proxy.Address}
	return proxy, address.String()
}

func testProxyToBridge(t *testing.T, env *testenv.Env, scheme string) {
	proxy, proxyURL := startLoginProxy(t, scheme, env.Bridges[0].Agents)
	caFile := filepath.Join(t.TempDir(), "ca.crt")
	must.NoError(t, os.WriteFile(caFile, proxy.CA, 0o600))
	address := fakeproxy.ProxiedAddress(env.Bridges[0].Agents)
	a := startNetworkAgent(t, env, address, map[string]any{"serverName": "localhost"}, "", "https_proxy="+proxyURL,
		"SSL_CERT_FILE="+caFile)
	a.awaitPage("/readyz", "[+] session ok")
	if got := proxy.Requested(); !slices.Equal(got, []string{address, address}) {
		t.Errorf("tunnels = %v, want one for the enrollment and one for the session to %s", got, address)
	}
}

func testKubeconfigProxy(t *testing.T, env *testenv.Env, scheme string) {
	config, err := clientcmd.LoadFromFile(filepath.Join(filepath.Dir(env.Agents[0].Config), "kubeconfig"))
	must.NoError(t, err)
	cluster := config.Clusters[config.Contexts[config.CurrentContext].Cluster]
	server := strings.TrimPrefix(cluster.Server, "https://")
	proxy, proxyURL := startLoginProxy(t, scheme, server)
	cluster.Server, cluster.TLSServerName = "https://"+fakeproxy.ProxiedAddress(server), "127.0.0.1"
	// kubectl verifies an https proxy with the cluster's CAs.
	cluster.ProxyURL, cluster.CertificateAuthorityData = proxyURL, append(cluster.CertificateAuthorityData, proxy.CA...)
	kubeconfig := filepath.Join(t.TempDir(), "kubeconfig")
	must.NoError(t, clientcmd.WriteToFile(*config, kubeconfig))
	// As in kubectl, NO_PROXY does not apply to proxy-url.
	startNetworkAgent(t, env, env.Bridges[0].Agents, nil, kubeconfig, "NO_PROXY=*").awaitPage("/accounts", "Healthy")
	if len(proxy.Requested()) == 0 {
		t.Error("the agent bypassed the proxy")
	}
}

// networkAgent is an agent process with its own route to the bridge.
type networkAgent struct {
	t   *testing.T
	url string
	log *logbuffer.Buffer
}

// startNetworkAgent runs a copy of the environment's agent with another bridge address, additional TLS settings and
// only the given variables. If kubeconfig is not empty, it replaces the account's kubeconfig.
func startNetworkAgent(t *testing.T, env *testenv.Env, address string, tls map[string]any, kubeconfig string,
	variables ...string) *networkAgent {
	t.Helper()
	content, err := os.ReadFile(env.Agents[0].Config)
	must.NoError(t, err)
	var config map[string]any
	must.NoError(t, yaml.Unmarshal(content, &config))
	clouddriver, port := config["clouddriver"].(map[string]any), testenv.FreePort(t)
	clouddriver["grpc"] = address
	for name, value := range tls {
		clouddriver["tls"].(map[string]any)[name] = value
	}
	if kubeconfig != "" {
		config["kubernetes"].(map[string]any)["accounts"].([]any)[0].(map[string]any)["kubeconfigFile"] = kubeconfig
	}
	config["server"] = map[string]any{"host": "127.0.0.1", "port": port}
	config["prometheus"] = map[string]any{"enabled": false}
	content, err = yaml.Marshal(config)
	must.NoError(t, err)
	file := filepath.Join(t.TempDir(), "agent.yml")
	must.NoError(t, os.WriteFile(file, content, 0o600))
	a := &networkAgent{t: t, url: fmt.Sprintf("http://127.0.0.1:%d", port), log: &logbuffer.Buffer{}}
	command := exec.Command(testenv.Program(t, testenv.AgentProgram), "--config", file)
	command.Env, command.Stdout, command.Stderr = append([]string{}, variables...), a.log, a.log
	startUntilCleanup(t, command)
	t.Cleanup(func() {
		if strings.Contains(a.log.String(), "w0rd") {
			t.Error("the log contains the proxy's password")
		}
		if t.Failed() {
			t.Log(a.log.String())
		}
	})
	return a
}

// awaitPage waits until one of the agent's pages contains all of wants.
func (a *networkAgent) awaitPage(path string, wants ...string) {
	a.t.Helper()
	must.NoError(a.t, testenv.Wait(must.Context(a.t, proxyWaitTimeout), func(ctx context.Context) error {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, a.url+path, nil)
		if err != nil {
			return err
		}
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		page, err := io.ReadAll(response.Body)
		for _, want := range wants {
			if !strings.Contains(string(page), want) {
				return fmt.Errorf("%s lacks %q: %s", path, want, page)
			}
		}
		return err
	}))
}

// awaitProblem waits until the readiness page contains all of wants, and checks that the first failure in the log does.
func (a *networkAgent) awaitProblem(wants ...string) {
	a.t.Helper()
	a.awaitPage("/readyz", wants...)
	const message = "not connected to a bridge"
	must.Eventually(a.t, proxyWaitTimeout, "a failure in the log", func() bool { return a.log.Contains(message) })
	_, first, _ := strings.Cut(a.log.String(), message)
	first, _, _ = strings.Cut(first, "\n")
	for _, want := range wants {
		if !strings.Contains(first, want) {
			a.t.Errorf("the first failure lacks %q: %s", want, first)
		}
	}
}

func startUntilCleanup(t *testing.T, command *exec.Cmd) {
	t.Helper()
	command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	must.NoError(t, command.Start())
	t.Cleanup(func() {
		must.NoError(t, command.Process.Kill())
		_ = command.Wait() // The error reports the signal.
	})
}

// nginxConfig has one server, and keeps all files in the prefix directory.
const nginxConfig = `daemon off;
master_process off;
pid nginx.pid;
events {}
http {
  access_log off;
  client_body_temp_path tmp;
  proxy_temp_path tmp;
  fastcgi_temp_path tmp;
  scgi_temp_path tmp;
  uwsgi_temp_path tmp;
  ssl_certificate tls.crt;
  ssl_certificate_key tls.key;
  server { %s }
}
`

// startNginx runs nginx with the directives of one server, in which it replaces ADDRESS with a loopback address. It
// returns that address and the file that verifies nginx's certificate.
func startNginx(t *testing.T, server string) (address, caFile string) {
	t.Helper()
	program, dir := testenv.Nginx(t), t.TempDir()
	address = fmt.Sprintf("127.0.0.1:%d", testenv.FreePort(t))
	certificate, key, err := cert.GenerateSelfSignedCertKey("127.0.0.1", nil, nil)
	must.NoError(t, err)
	for name, content := range map[string][]byte{"tls.crt": certificate, "tls.key": key,
		"nginx.conf": fmt.Appendf(nil, nginxConfig, strings.ReplaceAll(server, "ADDRESS", address))} {
		must.NoError(t, os.WriteFile(filepath.Join(dir, name), content, 0o600))
	}
	command := exec.Command(program, "-p", dir, "-c", "nginx.conf", "-e", "stderr")
	if os.Getuid() == 0 {
		// As root, nginx looks up the group "nobody", which Debian does not have.
		command.Args = append(command.Args, "-g", "user root;")
	}
	command.Stderr = t.Output()
	startUntilCleanup(t, command)
	must.NoError(t, testenv.Wait(must.Context(t, proxyWaitTimeout), func(ctx context.Context) error {
		conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", address)
		if err != nil {
			return err
		}
		return conn.Close()
	}))
	return address, filepath.Join(dir, "tls.crt")
}
