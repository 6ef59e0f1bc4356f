package robustness

import (
	"context"
	"crypto/tls"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	_ "github.com/go-sql-driver/mysql" // registers the driver
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/fairlead/fairlead/internal/testing/invariant"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1/clouddriverv1connect"
	"github.com/fairlead/fairlead/testenv"
)

func behindProxy(config map[string]any) {
	config["agents"].(map[string]any)["proxied"] = true
	// Reconnecting takes longer on a busy machine.
	config["operations"] = map[string]any{"agentWaitTimeout": "1m"}
}

func TestNginx_ClouddriverDeploysAndShowsResources(t *testing.T) {
	nginx := testenv.Nginx(t)
	env := testenv.UpForTest(t, testenv.Options{Cluster: testenv.EmbeddedCluster, Bridges: 2,
		ConfigureBridge: behindProxy})
	connectThroughNginx(t, nginx, env, nginxRecipe(t, env.Bridges[0], env.Bridges[1]))
	ctx := must.Context(t, 3*time.Minute)
	must.NoError(t, env.Restart(ctx, "agent", 0, false))
	kube, err := env.Kube(0)
	must.NoError(t, err)
	s := &scenario.Application{REST: env.REST(), Kube: kube, Account: env.Clusters[0].Account, App: "shop",
		Namespace: "shop"}
	must.NoError(t, s.EnsureNamespace(ctx))

	_, err = s.Deploy(ctx, s.Manifests(2, "one")...)
	must.NoError(t, err)
	_, _, err = s.AwaitViews(ctx, scenario.Running(2))
	must.NoError(t, err)
	must.NoError(t, s.ScaleDirectly(ctx, 3))
	_, _, err = s.AwaitViews(ctx, scenario.Running(3))
	must.NoError(t, err)
	must.NoError(t, awaitRelayed(ctx, 1, env.Bridges...))
}

func TestNginx_ServesAgentsOfBothReleases(t *testing.T) {
	nginx, dir := testenv.Nginx(t), t.TempDir()
	current, agent := testenv.Program(t, testenv.AgentProgram), filepath.Join(dir, testenv.AgentProgram)
	must.NoError(t, testenv.ReplaceSymlink(current, dir, testenv.AgentProgram))
	env := testenv.UpForTest(t, testenv.Options{Clouddriver: testenv.NoClouddriver, Cluster: testenv.EmbeddedCluster,
		Bridges: 2, ConfigureBridge: behindProxy, Programs: map[string]string{testenv.AgentProgram: agent}})
	connectThroughNginx(t, nginx, env, nginxRecipe(t, env.Bridges[0], env.Bridges[1]))
	// The agent does not persist its certificate, so it also enrolls through nginx after each restart.
	deployWith := func(t *testing.T, program, name string) {
		ctx := must.Context(t, 2*time.Minute)
		must.NoError(t, testenv.ReplaceSymlink(program, dir, testenv.AgentProgram))
		must.NoError(t, env.Restart(ctx, "agent", 0, false))
		must.NoError(t, createService(ctx, env, name))
		must.NoError(t, awaitCached(ctx, env, name))
		// Round robin sends the second of the three streams to the other bridge.
		must.NoError(t, awaitRelayed(ctx, 1, env.Bridges...))
	}
	t.Run("previous", func(t *testing.T) { deployWith(t, previousRelease(t)[testenv.AgentProgram], "previous") })
	t.Run("current", func(t *testing.T) { deployWith(t, current, "current") })
	t.Run("leave", func(t *testing.T) {
		ctx := must.Context(t, 2*time.Minute)
		must.NoError(t, env.Stop(ctx, "agent", 0, false))
		output, err := exec.CommandContext(ctx, current, "leave", "--config", env.Agents[0].Config).CombinedOutput()
		if err != nil {
			t.Fatalf("%v\n%s", err, output)
		}
		must.NoError(t, awaitRows(ctx, env, "%", 0))
	})
}

func TestNginx_WriteIsAppliedOnceWhenBridgeFails(t *testing.T) {
	invariant.AtMostOnce(t)
	// The test calls bridge 0, which never fails.
	const sessionBridge, relayBridge = 1, 2
	nginx, api := testenv.Nginx(t), newAPIProxy(t)
	env := testenv.UpForTest(t, testenv.Options{Clouddriver: testenv.NoClouddriver, Cluster: testenv.EmbeddedCluster,
		Bridges: 3, ConfigureBridge: behindProxy, ConfigureAgent: func(config map[string]any) {
			account := config["kubernetes"].(map[string]any)["accounts"].([]any)[0].(map[string]any)
			account["kubeconfigFile"] = api.kubeconfig
		}, Populate: func(_ context.Context, kubeconfig string) error { return api.SetKubeconfig(kubeconfig) }})
	// Each upstream prefers one bridge and fails over to the other, so that the test knows which bridge relays.
	recipe := nginxRecipe(t, env.Bridges[sessionBridge], env.Bridges[relayBridge])
	recipe = replaceOnce(t, recipe, env.Bridges[sessionBridge].Agents, env.Bridges[sessionBridge].Agents+" backup")
	recipe = replaceOnce(t, recipe, "location / {",
		"location /fairlead.agent.v1.AgentService/Session { grpc_pass grpcs://sessions; }\nlocation / {")
	recipe += fmt.Sprintf("upstream sessions { server %s max_fails=0; server %s backup max_fails=0; }\n",
		env.Bridges[sessionBridge].Agents, env.Bridges[relayBridge].Agents)
	connectThroughNginx(t, nginx, env, recipe)

	for _, test := range []struct {
		fault  string
		bridge int
	}{
		{"kill", relayBridge}, {"drain", relayBridge}, {"freeze", relayBridge},
		{"kill", sessionBridge}, {"drain", sessionBridge},
	} {
		name := test.fault + map[int]string{sessionBridge: "-session-bridge", relayBridge: "-relay"}[test.bridge]
		ok := t.Run(name, func(t *testing.T) {
			ctx := must.Context(t, 3*time.Minute)
			must.NoError(t, env.Restart(ctx, "agent", 0, false))
			must.NoError(t, awaitRelayed(ctx, 2, env.Bridges[relayBridge]))
			held, writesBefore := api.hold(t, holdResponse, http.MethodPost, "/services"), len(api.listWrites())
			result, stopped := make(chan error, 1), make(chan error, 1)
			go func() { result <- createService(ctx, env, name) }()
			must.Receive(t, time.Minute, "the API server to apply the write", held.arrived)

			switch test.fault {
			case "kill":
				stopped <- env.Stop(ctx, "bridge", test.bridge, true)
			case "freeze":
				must.NoError(t, env.Pause("bridge", test.bridge))
			case "drain":
				go func() { stopped <- env.Stop(ctx, "bridge", test.bridge, false) }()
				// The bridge can respond only because it waits for the write.
				must.NoError(t, awaitNotServing(ctx, env.Bridges[test.bridge]))
			}
			held.release()

			must.NoError(t, must.Receive(t, 2*time.Minute, "the result of the write", result))
			must.NoError(t, awaitCached(ctx, env, name))
			if n := len(api.listWrites()) - writesBefore; n != 1 {
				t.Errorf("the API server received %d writes, want 1", n)
			}
			if test.fault == "freeze" {
				stopped <- env.Stop(ctx, "bridge", test.bridge, true)
			}
			must.NoError(t, <-stopped)
			must.NoError(t, env.Start(ctx, "bridge", test.bridge))
		})
		if !ok {
			return // The next case needs all bridges.
		}
	}
}

// createService creates a Service through the first bridge, as the plugin would.
func createService(ctx context.Context, env *testenv.Env, name string) error {
	secret, err := os.ReadFile(env.Bridges[0].PluginSecretFile)
	if err != nil {
		return err
	}
	request := connect.NewRequest(&clouddriverv1.ExecuteRequest{
		Account:   env.Clusters[0].Account,
		Arguments: []string{"create", "-o", "json", "-f", "-"},
		Stdin: fmt.Appendf(nil,
			"apiVersion: v1\nkind: Service\nmetadata: {name: %s, namespace: default}\nspec: {ports: [{port: 80}]}\n", name),
	})
	request.Header().Set("Authorization", "Bearer "+strings.TrimSpace(string(secret)))
	stream, err := clouddriverv1connect.NewClouddriverServiceClient(http.DefaultClient, env.Bridges[0].Plugin,
		connect.WithProtoJSON()).Execute(ctx, request)
	if err != nil {
		return err
	}
	defer func() { _ = stream.Close() }()
	var stderr strings.Builder
	for stream.Receive() {
		stderr.Write(stream.Msg().GetStderr())
		if exit := stream.Msg().GetExit(); exit != nil && exit.GetCode() == 0 && !exit.GetKilled() {
			return nil
		}
	}
	return errors.Join(fmt.Errorf("create Service %s: %s", name, &stderr), stream.Err())
}

func awaitCached(ctx context.Context, env *testenv.Env, service string) error {
	return awaitRows(ctx, env, "%:default:"+service, 1)
}

// awaitRows waits until Clouddriver's cache has a number of Services whose IDs match a LIKE pattern.
func awaitRows(ctx context.Context, env *testenv.Env, pattern string, want int) error {
	db, err := sql.Open("mysql", env.MySQL.DSN)
	if err != nil {
		return err
	}
	defer func() { _ = db.Close() }()
	return testenv.Wait(ctx, func(ctx context.Context) error {
		var got int
		err := db.QueryRowContext(ctx, "SELECT COUNT(*) FROM cats_v1_service WHERE id LIKE ?", pattern).Scan(&got)
		if err == nil && got != want {
			err = fmt.Errorf("%d cached Services match %s, want %d", got, pattern, want)
		}
		return err
	})
}

// awaitRelayed waits until the bridges relay a number of streams in total.
func awaitRelayed(ctx context.Context, want int, bridges ...testenv.Bridge) error {
	return testenv.Wait(ctx, func(ctx context.Context) error {
		got := 0
		for _, bridge := range bridges {
			n, err := relayedStreams(ctx, bridge)
			if err != nil {
				return err
			}
			got += n
		}
		if got != want {
			return fmt.Errorf("%d streams are relayed, want %d", got, want)
		}
		return nil
	})
}

func relayedStreams(ctx context.Context, bridge testenv.Bridge) (n int, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, bridge.Metrics, nil)
	if err != nil {
		return 0, err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0, err
	}
	defer func() { _ = response.Body.Close() }()
	metrics, err := io.ReadAll(response.Body)
	if err != nil {
		return 0, err
	}
	_, value, _ := strings.Cut(string(metrics), "\nfairlead_bridge_relayed_streams ")
	_, err = fmt.Sscan(value, &n)
	return n, err
}

func awaitNotServing(ctx context.Context, bridge testenv.Bridge) error {
	// Load balancers do not verify the certificate either.
	conn, err := grpc.NewClient(bridge.Agents,
		grpc.WithTransportCredentials(credentials.NewTLS(&tls.Config{InsecureSkipVerify: true})))
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	return testenv.Wait(ctx, func(ctx context.Context) error {
		response, err := healthv1.NewHealthClient(conn).Check(ctx, &healthv1.HealthCheckRequest{})
		if err == nil && response.GetStatus() != healthv1.HealthCheckResponse_NOT_SERVING {
			err = fmt.Errorf("the health status is %s", response.GetStatus())
		}
		return err
	})
}
