package problems

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/integration/internal/orca"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/faultnet"
)

const (
	// stepTimeout limits the steps whose speed is not under test, such as a pipeline or Clouddriver's start.
	stepTimeout  = 5 * time.Minute
	pollInterval = 2 * time.Second

	// mainGroup has one account in each cluster, starting with mainAccount.
	mainGroup   = "shops"
	mainAccount = "shop-0"
)

type object = map[string]any

// installation is a Spinnaker with Fairlead.
type installation struct {
	env                      *testenv.Env
	cliProgram, agentProgram string
	// clouddriverService and bridgeService are the Services to which Orca and the agents connect.
	clouddriverService, bridgeService *faultnet.Proxy
	// databaseProxy is between the bridges and the database.
	databaseProxy *faultnet.Proxy
	// companyCA issues custom certificates. Agents trust it in addition to the built-in CA.
	companyCA *authority
	// agents serve the members of mainGroup.
	agents []*agent
}

// install starts an installation whose bridges have the given plugin.shutdownTimeout.
func install(t *testing.T, outlive time.Duration) *installation {
	if !testenv.CanMount() {
		t.Skip("needs root: agents and bridges run in their own namespaces")
	}
	in := &installation{clouddriverService: faultnet.Start(t), bridgeService: faultnet.Start(t),
		databaseProxy: faultnet.Start(t), companyCA: newAuthority(t)}
	in.env = testenv.UpForTest(t, testenv.Options{
		Dir: filepath.Join(t.ArtifactDir(), "env"), Orca: true, Clouddrivers: 2, Bridges: 2, Clusters: 2,
		Database: testenv.MariaDBDatabase, WithoutKubectl: true,
		ConfigureService: func(_ string, config object) {
			section(config, "clouddriver")["baseUrl"] = "http://" + in.clouddriverService.Address()
		},
		ConfigureBridge: func(config object) {
			section(config, "plugin")["outlive"] = outlive.String()
			in.configureBridge(config)
		},
	})
	in.cliProgram, in.agentProgram = testenv.Program(t, testenv.CLIProgram), testenv.Program(t, testenv.AgentProgram)
	in.route(0, 1)
	in.removeInitialAgents(t)
	for cluster := range in.env.Clusters {
		a := in.newAgent(t, fmt.Sprint("shop-agent-", cluster), fmt.Sprint("shop-", cluster), cluster)
		a.join()
		in.agents = append(in.agents, a)
	}
	in.run(t, "group", "create", mainGroup, "--accounts", "shop-*")
	in.awaitListed(t, mainGroup)
	return in
}

func (in *installation) configureBridge(config object) {
	database := section(config, "database")
	dsn := database["dsn"].(string)
	address := dsn[strings.Index(dsn, "(")+1 : strings.Index(dsn, ")")]
	database["dsn"] = strings.Replace(dsn, address, in.databaseProxy.Intercept(address), 1)
	section(config, "agents", "tls")["clientCaFile"] = in.companyCA.file
	section(config, "agents")["certificates"] = []object{{"accounts": []string{"team-*"}, "dns": []string{"agent-*"}}}
}

// removeInitialAgents removes the environment's own agents, whose tokens are permanent.
func (in *installation) removeInitialAgents(t *testing.T) {
	for n, cluster := range in.env.Clusters {
		must.NoError(t, in.env.Stop(t.Context(), "agent", n, false))
		in.removeAccount(t, cluster.Account)
	}
	tokens, err := in.admin(t).ListTokens(t.Context(), connect.NewRequest(&adminv1.ListTokensRequest{}))
	must.NoError(t, err)
	for _, token := range tokens.Msg.GetTokens() {
		in.run(t, "token", "revoke", token.GetId())
	}
}

// removeAccount retries until the bridge has noticed that the account's agent has stopped.
func (in *installation) removeAccount(t *testing.T, name string) {
	await(t, time.Minute, func(ctx context.Context) error {
		_, err := in.admin(t).RemoveAccount(ctx, connect.NewRequest(&adminv1.RemoveAccountRequest{Name: name}))
		if connect.CodeOf(err) == connect.CodeNotFound {
			return nil
		}
		return err
	})
}

// route makes the given replicas the endpoints of both Services. Open connections stay, as with kube-proxy.
func (in *installation) route(replicas ...int) {
	var clouddrivers, bridges []string
	for _, n := range replicas {
		clouddrivers = append(clouddrivers, hostOf(in.env.Clouddrivers[n].URL))
		bridges = append(bridges, in.env.Bridges[n].Agents)
	}
	in.clouddriverService.SetTargets(clouddrivers...)
	in.bridgeService.SetTargets(bridges...)
}

func (in *installation) admin(t *testing.T) adminv1connect.AdminServiceClient {
	client, err := in.env.Bridges[0].AdminClient()
	must.NoError(t, err)
	return client
}

// cli runs the fairlead command against a bridge, and returns its output.
func (in *installation) cli(ctx context.Context, bridge testenv.Bridge, stdin io.Reader,
	arguments ...string) (string, error) {
	command := exec.CommandContext(ctx, in.cliProgram, append([]string{"--bridge", bridge.Admin,
		"--token-file", bridge.AdminTokenFile}, arguments...)...)
	command.Stdin = stdin
	output, err := command.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("fairlead %s: %w: %s", strings.Join(arguments, " "), err, output)
	}
	return string(output), err
}

// run runs a fairlead command that must succeed.
func (in *installation) run(t *testing.T, arguments ...string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), stepTimeout)
	defer cancel()
	_, err := in.cli(ctx, in.env.Bridges[0], nil, arguments...)
	must.NoError(t, err)
}

// awaitListed waits until every Clouddriver has an account.
func (in *installation) awaitListed(t *testing.T, account string) {
	t.Helper()
	for _, clouddriver := range in.env.Clouddrivers {
		await(t, 2*time.Minute, func(ctx context.Context) error {
			return orca.AwaitAccess(ctx, &testenv.REST{URL: clouddriver.URL}, "shop", account)
		})
	}
}

// deploy runs a pipeline that deploys a manifest, and returns an error unless it succeeds.
func (in *installation) deploy(ctx context.Context, account string, manifest object) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	client := orca.NewClient(in.env)
	id, err := client.Start(ctx, "shop", "deploy to "+account, object{
		"type": "deployManifest", "cloudProvider": "kubernetes", "account": account, "source": "text",
		"manifests": []object{manifest}, "moniker": object{"app": "shop"},
	})
	if err != nil {
		return err
	}
	execution, err := client.Wait(ctx, id, (*orca.Execution).Finished)
	if err == nil && execution.Status != orca.Succeeded {
		err = fmt.Errorf("the pipeline for %s ended as %s", account, execution)
	}
	return err
}

// newService returns a manifest that differs from all earlier ones, and is stable as soon as it is applied.
func newService(name string) object {
	return object{"apiVersion": "v1", "kind": "Service",
		"metadata": object{"name": name, "namespace": "default", "labels": object{"release": rand.Text()}},
		"spec":     object{"clusterIP": "None"}}
}

// poll calls check until it succeeds. After timeout, it returns the last error. It also works in a cleanup function.
func poll(timeout time.Duration, check func(context.Context) error) (last error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	for {
		err := check(ctx)
		if err == nil {
			return nil
		}
		if ctx.Err() == nil || last == nil {
			last = err
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("after %s: %w", timeout, last)
		case <-time.After(pollInterval):
		}
	}
}

func await(t *testing.T, timeout time.Duration, check func(context.Context) error) {
	t.Helper()
	must.NoError(t, poll(timeout, check))
}

// hostOf returns the HOST:PORT of a URL.
func hostOf(url string) string { return strings.Split(url, "/")[2] }

func freeAddress(t *testing.T) string { return fmt.Sprint("127.0.0.1:", testenv.FreePort(t)) }

// section returns a nested map of a configuration, and creates it if necessary.
func section(config object, path ...string) object {
	for _, name := range path {
		if config[name] == nil {
			config[name] = object{}
		}
		config = config[name].(object)
	}
	return config
}

func readFile(t *testing.T, path string) []byte {
	t.Helper()
	content, err := os.ReadFile(path)
	must.NoError(t, err)
	return content
}

// writeFile replaces a file atomically, as the kubelet does, and returns its path.
func writeFile(t *testing.T, path string, content []byte) string {
	t.Helper()
	must.NoError(t, os.WriteFile(path+".part", content, 0o600))
	must.NoError(t, os.Rename(path+".part", path))
	return path
}

func writeYAML(t *testing.T, path string, config object) string {
	t.Helper()
	content, err := yaml.Marshal(config)
	must.NoError(t, err)
	return writeFile(t, path, content)
}

// editYAML changes a file, and returns a function that restores it.
func editYAML(t *testing.T, path string, edit func(object)) (restore func()) {
	t.Helper()
	original, config := readFile(t, path), object{}
	must.NoError(t, yaml.Unmarshal(original, &config))
	edit(config)
	writeYAML(t, path, config)
	return func() { writeFile(t, path, original) }
}
