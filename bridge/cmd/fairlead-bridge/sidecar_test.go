package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/logbuffer"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/unreachable"
	"github.com/fairlead/fairlead/testenv/ports"
)

// runMainVariable makes the test binary run as the bridge.
const runMainVariable = "TEST_RUN_MAIN"

// sidecarPod has the files and the variables that the install manifests give a sidecar.
type sidecarPod struct {
	t                              *testing.T
	dir                            string
	admin, plugin, metrics, agents string
	env                            []string
}

func newSidecarPod(t *testing.T, dsn string) *sidecarPod {
	address := func() string { return fmt.Sprint("127.0.0.1:", ports.ForTest(t)) }
	p := &sidecarPod{t: t, dir: t.TempDir(), admin: address(), plugin: address(), metrics: address(), agents: address()}
	p.env = []string{
		runMainVariable + "=1", "KUBERNETES_SERVICE_HOST=kubernetes.invalid", "FAIRLEAD_DATABASE_DSN=" + dsn,
		"FAIRLEAD_CONFIG=" + p.path("bridge.yml"), "FAIRLEAD_KEY_FILE=" + p.path("key"),
		"FAIRLEAD_PLUGIN_SECRET_FILE=" + p.path("secret"), "FAIRLEAD_ADMIN_TOKEN_FILE=" + p.path("token"),
		"FAIRLEAD_ADMIN_ADDRESS=" + p.admin, "FAIRLEAD_PLUGIN_ADDRESS=" + p.plugin,
		"FAIRLEAD_METRICS_ADDRESS=" + p.metrics, "FAIRLEAD_AGENTS_ADDRESS=" + p.agents,
		"FAIRLEAD_PEERS_ADDRESS=" + address(),
	}
	must.NoError(t, bridge.CreateKey(p.path("key")))
	return p
}

func (p *sidecarPod) path(name string) string { return filepath.Join(p.dir, name) }

func (p *sidecarPod) write(name, content string) {
	must.NoError(p.t, os.WriteFile(p.path(name), []byte(content), 0o600))
}

func (p *sidecarPod) command(ctx context.Context, variables ...string) *exec.Cmd {
	command := exec.CommandContext(ctx, os.Args[0])
	command.Env = append(command.Env, p.env...)
	command.Env = append(command.Env, variables...)
	command.Cancel = func() error { return command.Process.Signal(syscall.SIGTERM) }
	return command
}

// start starts the container. The returned function stops it, and expects exit code 0.
func (p *sidecarPod) start() (stop func()) {
	var log logbuffer.Buffer
	command := p.command(p.t.Context())
	command.Stderr = &log
	must.NoError(p.t, command.Start())
	p.t.Cleanup(func() {
		if p.t.Failed() {
			p.t.Log(log.String())
		}
	})
	return func() {
		must.NoError(p.t, command.Cancel())
		must.NoError(p.t, command.Wait())
	}
}

// post returns the status code and the body of a response, or "" if there is none.
func (p *sidecarPod) post(address, path, tokenFile string) string {
	request, err := http.NewRequestWithContext(p.t.Context(), http.MethodPost, "http://"+address+path,
		strings.NewReader("{}"))
	must.NoError(p.t, err)
	request.Close = true
	request.Header.Set("Content-Type", "application/json")
	if token, err := os.ReadFile(p.path(tokenFile)); err == nil {
		request.Header.Set("Authorization", "Bearer "+string(bytes.TrimSpace(token)))
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return ""
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	return fmt.Sprintf("HTTP %d: %s", response.StatusCode, body)
}

// await returns the first response that contains want.
func (p *sidecarPod) await(address, path, tokenFile, want string) (response string) {
	p.t.Helper()
	must.Eventually(p.t, 2*time.Minute, path+" returns "+want, func() bool {
		response = p.post(address, path, tokenFile)
		return strings.Contains(response, want)
	})
	return response
}

func (p *sidecarPod) awaitStarted() { p.await(p.metrics, "/metrics", "", "fairlead_bridge_ready 1") }

const (
	adminStatusPath  = "/fairlead.admin.v1.AdminService/GetStatus"
	pluginStatusPath = "/fairlead.clouddriver.v1.ClouddriverService/GetStatus"
)

// expectFailure checks that every endpoint reports the reason, but only to callers that authenticate.
func (p *sidecarPod) expectFailure(reason string) {
	p.t.Helper()
	p.write("user-token", "fla_unknown")
	for _, c := range []struct{ address, path, tokenFile, want string }{
		{p.admin, "/readyz", "token", "HTTP 200"},
		{p.admin, "/healthz", "token", `"starting"`},
		{p.admin, adminStatusPath, "token", "HTTP 503"},
		{p.plugin, pluginStatusPath, "secret", "HTTP 503"},
	} {
		if got := p.await(c.address, c.path, c.tokenFile, reason); !strings.Contains(got, c.want) {
			p.t.Errorf("%s: got %q, want %s", c.path, got, c.want)
		}
		if got := p.await(c.address, c.path, "user-token", "HTTP"); strings.Contains(got, reason) {
			p.t.Errorf("%s reveals the reason to an unknown caller: %s", c.path, got)
		}
	}
	p.await(p.metrics, "/metrics", "", "fairlead_bridge_ready 0")
}

func TestSidecar_ReportsFailureUntilItIsFixed(t *testing.T) {
	p := newSidecarPod(t, storetest.Migrated(t).DSN)

	p.write("bridge.yml", "groups: [{name: a, accounts: [a], autoRolback: true}")
	stop := p.start()
	p.expectFailure("bridge.yml")
	if conn, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", p.agents); err == nil {
		must.NoError(t, conn.Close())
		t.Error("the agents' port is open, so agents would not try another bridge")
	}
	p.write("bridge.yml", "")
	p.awaitStarted()
	stop()

	must.NoError(t, os.Rename(p.path("key"), p.path("original-key")))
	must.NoError(t, bridge.CreateKey(p.path("key")))
	stop = p.start()
	p.expectFailure("encrypted with a different key")
	must.NoError(t, os.Rename(p.path("original-key"), p.path("key")))
	p.awaitStarted()
	stop()

	other, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", p.agents)
	must.NoError(t, err)
	stop = p.start()
	p.expectFailure("address already in use")
	must.NoError(t, other.Close())
	p.awaitStarted()
	stop()
}

func TestBridge_ExitsOnInvalidConfigurationUnlessSidecar(t *testing.T) {
	p := newSidecarPod(t, "u@tcp("+unreachable.Address(t)+")/d")
	p.write("bridge.yml", "keyFiles: x")
	ctx := must.Context(t, time.Minute)
	check := p.command(ctx)
	check.Args = append(check.Args, "config", "check")
	for name, command := range map[string]*exec.Cmd{
		"outside Kubernetes": p.command(ctx, "KUBERNETES_SERVICE_HOST="),
		"standalone":         p.command(ctx, "FAIRLEAD_PLUGIN_MUTUAL_TLS=true"),
		"unknown layout":     p.command(ctx, "FAIRLEAD_PLUGIN_SECRET_FILE="),
		"config check":       check,
	} {
		output, err := command.CombinedOutput()
		if command.ProcessState.ExitCode() != 1 || !bytes.Contains(output, []byte("did you mean keyFile?")) {
			t.Errorf("%s: got %v, want exit code 1:\n%s", name, err, output)
		}
	}
}
