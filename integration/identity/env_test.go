// Package identity tests which agents may serve which accounts, and the messages that users see after a rejection. It
// uses real binaries, a real database and a real API server.
package identity

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"connectrpc.com/connect"
	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/internal/testing/logbuffer"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
	"github.com/fairlead/fairlead/testenv"
)

// connectedMessage is what an agent logs when a bridge has accepted it.
const connectedMessage = `msg="connected to a bridge"`

// waitTimeout limits every wait for a condition.
const waitTimeout = time.Minute

// fixture is an environment with the binaries to start more bridges and agents.
type fixture struct {
	t                  *testing.T
	env                *testenv.Env
	bridge, agent, cli string
	admin              adminv1connect.AdminServiceClient
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	return newFixtureWithCluster(t, testenv.EmbeddedCluster)
}

// newFixtureWithCluster is newFixture with the given type of cluster.
func newFixtureWithCluster(t *testing.T, cluster string) *fixture {
	t.Helper()
	p := &fixture{t: t, env: testenv.UpForTest(t, testenv.Options{Clouddriver: testenv.NoClouddriver,
		Cluster: cluster})}
	p.bridge, p.agent, p.cli = testenv.Program(t, testenv.BridgeProgram), testenv.Program(t, testenv.AgentProgram),
		testenv.Program(t, testenv.CLIProgram)
	var err error
	p.admin, err = p.env.Bridges[0].AdminClient()
	must.NoError(t, err)
	return p
}

// withT returns a copy of the fixture for a subtest.
func (p *fixture) withT(t *testing.T) *fixture {
	q := *p
	q.t = t
	return &q
}

// process is a program that runs until its test ends.
type process struct {
	t       *testing.T
	command *exec.Cmd
	dir     string
	exited  chan struct{}

	logbuffer.Buffer // combined stdout and stderr
}

// awaitOutput waits until the output contains all parts, in any order.
func (r *process) awaitOutput(parts ...string) {
	r.t.Helper()
	r.awaitOutputAfter(0, parts...)
}

// awaitOutputAfter is awaitOutput for the output after a byte offset.
func (r *process) awaitOutputAfter(offset int, parts ...string) {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.t.Context(), waitTimeout)
	defer cancel()
	if err := testenv.Wait(ctx, func(context.Context) error {
		for _, part := range parts {
			if !strings.Contains(r.String()[offset:], part) {
				return errors.New("does not say " + part)
			}
		}
		return nil
	}); err != nil {
		r.t.Fatalf("%v\noutput:\n%s", err, r.String())
	}
}

// awaitBridgeLog waits until the log of the environment's first bridge contains all parts.
func (p *fixture) awaitBridgeLog(parts ...string) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.t.Context(), waitTimeout)
	defer cancel()
	must.NoError(p.t, testenv.Wait(ctx, func(context.Context) error {
		log, err := os.ReadFile(p.env.Bridges[0].Log)
		for _, part := range parts {
			if err == nil && !strings.Contains(string(log), part) {
				err = errors.New("the bridge does not say " + part)
			}
		}
		return err
	}))
}

func (r *process) stop() {
	_ = r.command.Process.Signal(syscall.SIGTERM) // the process may have exited
	<-r.exited
}

func (p *fixture) start(program string, dir string, arguments ...string) *process {
	p.t.Helper()
	r := &process{t: p.t, dir: dir, exited: make(chan struct{})}
	r.command = exec.CommandContext(context.WithoutCancel(p.t.Context()), program, arguments...)
	r.command.Stdout, r.command.Stderr = r, r
	r.command.WaitDelay = 10 * time.Second
	must.NoError(p.t, r.command.Start())
	go func() {
		defer close(r.exited)
		_ = r.command.Wait() // tests check the output instead of the exit status
	}()
	p.t.Cleanup(func() {
		r.stop()
		if p.t.Failed() {
			p.t.Logf("output of %s:\n%s", filepath.Base(program), tail(r.String()))
		}
	})
	return r
}

func tail(text string) string {
	const maxBytes = 6000
	return text[max(0, len(text)-maxBytes):]
}

// section returns a section of a configuration, and creates the section if it is missing.
func section(config map[string]any, path ...string) map[string]any {
	for _, name := range path {
		next, ok := config[name].(map[string]any)
		if !ok {
			next = map[string]any{}
			config[name] = next
		}
		config = next
	}
	return config
}

func readConfig(t *testing.T, file string) map[string]any {
	t.Helper()
	content, err := os.ReadFile(file)
	must.NoError(t, err)
	config := map[string]any{}
	must.NoError(t, yaml.Unmarshal(content, &config))
	return config
}

func writeFile(t *testing.T, dir, name string, content []byte) string {
	t.Helper()
	file := filepath.Join(dir, name)
	must.NoError(t, os.WriteFile(file, content, 0o600))
	return file
}

// extraBridge is an additional bridge on the environment's database.
type extraBridge struct {
	*process

	address string
	admin   adminv1connect.AdminServiceClient
}

func (p *fixture) startBridge(configure func(config map[string]any)) *extraBridge {
	p.t.Helper()
	dir := p.t.TempDir()
	config := readConfig(p.t, filepath.Join(filepath.Dir(p.env.Bridges[0].AdminTokenFile), "fairlead-bridge.yml"))
	address := func() string { return fmt.Sprintf("127.0.0.1:%d", testenv.FreePort(p.t)) }
	b := &extraBridge{address: address()}
	adminAddress := address()
	config["name"] = "another-" + filepath.Base(dir) + "-" + filepath.Base(filepath.Dir(dir))
	config["log"] = map[string]any{"format": "text"}
	section(config, "agents")["address"] = b.address
	section(config, "admin")["address"] = adminAddress
	section(config, "plugin")["address"] = address()
	section(config, "peers")["address"] = address()
	section(config, "metrics")["address"] = address()
	if configure != nil {
		configure(config)
	}
	text, err := yaml.Marshal(config)
	must.NoError(p.t, err)
	b.process = p.start(p.bridge, dir, "--config", writeFile(p.t, dir, "fairlead-bridge.yml", text))
	ctx, cancel := context.WithTimeout(p.t.Context(), waitTimeout)
	defer cancel()
	must.NoError(p.t, testenv.Wait(ctx, func(ctx context.Context) error {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+adminAddress+"/readyz", nil)
		if err != nil {
			return err
		}
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return fmt.Errorf("%w: %s", err, tail(b.String()))
		}
		_ = response.Body.Close()
		if response.StatusCode != http.StatusOK {
			return errors.New(response.Status)
		}
		return nil
	}))
	b.admin, err = testenv.Bridge{Admin: "http://" + adminAddress,
		AdminTokenFile: p.env.Bridges[0].AdminTokenFile}.AdminClient()
	must.NoError(p.t, err)
	return b
}

// startAgent starts an agent that serves accounts of the environment's cluster.
func (p *fixture) startAgent(bridge string, configure func(config map[string]any), accounts ...string) *process {
	p.t.Helper()
	dir := p.t.TempDir()
	text, err := yaml.Marshal(p.agentConfig(bridge, configure, accounts...))
	must.NoError(p.t, err)
	return p.start(p.agent, dir, "--config", writeFile(p.t, dir, "armory-agent.yml", text))
}

func (p *fixture) agentConfig(bridge string, configure func(config map[string]any), accounts ...string) map[string]any {
	p.t.Helper()
	config := readConfig(p.t, p.env.Agents[0].Config)
	clouddriver := section(config, "clouddriver")
	clouddriver["grpc"] = bridge
	delete(clouddriver, "auth")
	// Tests wait for retries, so keep the backoff short. The values are nanoseconds.
	clouddriver["backoff"] = map[string]any{"baseDelay": 200_000_000, "maxDelay": 1_000_000_000}
	section(config, "kubernetes")["reconnectTimeoutMs"] = 500
	kubeconfig := filepath.Join(filepath.Dir(p.env.Agents[0].Config), "kubeconfig")
	var list []any
	for _, name := range accounts {
		list = append(list, map[string]any{"name": name, "kubeconfigFile": kubeconfig, "kinds": []any{"deployment"}})
	}
	section(config, "kubernetes")["accounts"] = list
	section(config, "server")["port"] = testenv.FreePort(p.t)
	delete(config, "prometheus")
	if configure != nil {
		configure(config)
	}
	return config
}

// createToken creates an enrollment token.
func (p *fixture) createToken(uses uint32, accounts ...string) (id, text string) {
	p.t.Helper()
	created, err := p.admin.CreateToken(p.t.Context(),
		connect.NewRequest(&adminv1.CreateTokenRequest{Accounts: accounts, Uses: uses}))
	must.NoError(p.t, err)
	return created.Msg.GetId(), created.Msg.GetToken()
}

// withToken returns a configuration change that makes an agent present a token.
func withToken(t *testing.T, token string) func(config map[string]any) {
	t.Helper()
	file := writeFile(t, t.TempDir(), "token", []byte(token+"\n"))
	return func(config map[string]any) { section(config, "clouddriver", "auth")["tokenFile"] = file }
}

// combine returns a configuration change that applies several changes in order.
func combine(changes ...func(map[string]any)) func(map[string]any) {
	return func(config map[string]any) {
		for _, configure := range changes {
			configure(config)
		}
	}
}

func marshal(t *testing.T, config map[string]any) []byte {
	t.Helper()
	text, err := yaml.Marshal(config)
	must.NoError(t, err)
	return text
}
