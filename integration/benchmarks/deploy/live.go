package deploy

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/cputime"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	"github.com/fairlead/fairlead/testenv"
)

// measureLiveReads compares the latency of live reads through Clouddriver, and their CPU time outside the JVM.
func measureLiveReads(ctx context.Context, env *testenv.Env, stories []*scenario.Application, rounds int) error {
	samples, cost := make([][]time.Duration, 2), make([]time.Duration, 2)
	for n, s := range stories {
		path := "/manifests/" + s.Account + "/" + s.Namespace + "/deployment%20" + s.App + "-web"
		before, err := cpuTimeOutsideJVM(env)
		if err != nil {
			return err
		}
		for range rounds {
			began := time.Now()
			if err := env.REST().Get(ctx, path, nil); err != nil {
				return err
			}
			samples[n] = append(samples[n], time.Since(began))
		}
		after, err := cpuTimeOutsideJVM(env)
		if err != nil {
			return err
		}
		cost[n] = (after - before) / time.Duration(rounds)
	}
	printRow(fmt.Sprintf("live `GET /manifests/…`, %d times in a row", rounds), samples)
	fmt.Printf("| its CPU time outside of the JVM | %s | %s | %.1f× |\n", cost[0], cost[1],
		float64(cost[1])/float64(max(cost[0], 1)))
	return nil
}

// cpuTimeOutsideJVM returns the total CPU time of the bridge, the agent and Clouddriver's terminated kubectl processes.
func cpuTimeOutsideJVM(env *testenv.Env) (time.Duration, error) {
	total, err := cputime.Children(env.Clouddriver.PID)
	if err != nil {
		return 0, err
	}
	for _, pid := range []int{env.Bridges[0].PID, env.Agents[0].PID} {
		t, err := cputime.Process(pid)
		if err != nil {
			return 0, err
		}
		total += t
	}
	return total, nil
}

// measureAddedLatency compares a read through the plugin endpoint, bridge and agent with the same read by client-go,
// and with a bare gRPC call.
func measureAddedLatency(ctx context.Context, env *testenv.Env, s *scenario.Application, rounds int) error {
	secret, err := os.ReadFile(env.Bridges[0].PluginSecretFile)
	if err != nil {
		return err
	}
	echo, stop, err := startEchoServer()
	if err != nil {
		return err
	}
	defer stop()
	name := s.App + "-web"
	paths := map[string]func() error{
		"path": func() error { return execute(ctx, env, string(secret), s.Account, s.Namespace, name) },
		"direct": func() error {
			_, err := s.Kube.AppsV1().Deployments(s.Namespace).Get(ctx, name, metav1.GetOptions{})
			return err
		},
		"echo": func() error {
			_, err := echo.Check(ctx, &grpc_health_v1.HealthCheckRequest{})
			return err
		},
	}
	samples := map[string][]time.Duration{}
	for i := range rounds + 20 { // the first twenty rounds are a warm-up
		for what, do := range paths {
			began := time.Now()
			if err := do(); err != nil {
				return fmt.Errorf("%s: %w", what, err)
			}
			if i >= 20 {
				samples[what] = append(samples[what], time.Since(began))
			}
		}
	}
	percentile := func(what string, percent int) time.Duration {
		d := samples[what]
		slices.Sort(d)
		return d[len(d)*percent/100]
	}
	fmt.Printf("\nOne read of a deployment, %d times, taking turns\n\n| | p50 | p99 |\n|---|---|---|\n", rounds)
	for _, row := range [][2]string{{"plugin endpoint → bridge → agent → API server", "path"},
		{"client-go → API server", "direct"}, {"bare gRPC call on loopback", "echo"}} {
		fmt.Printf("| %s | %s | %s |\n", row[0], percentile(row[1], 50), percentile(row[1], 99))
	}
	a50, a99 := percentile("path", 50)-percentile("direct", 50), percentile("path", 99)-percentile("direct", 99)
	fmt.Printf("| added by our path | %s | %s |\n| … as a ratio to the bare call | %.1f× | %.1f× |\n", a50, a99,
		float64(a50)/float64(percentile("echo", 50)), float64(a99)/float64(percentile("echo", 99)))
	return nil
}

// execute reads a Deployment through the bridge in the same way as the plugin.
func execute(ctx context.Context, env *testenv.Env, secret, account, namespace, name string) error {
	message, err := json.Marshal(map[string]any{"account": account, "timeoutMs": 60000,
		"arguments": []string{"--namespace=" + namespace, "-o", "json", "get", "deployment", name}})
	if err != nil {
		return err
	}
	body := append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message))), message...)
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, env.Bridges[0].Plugin+
		"/fairlead.clouddriver.v1.ClouddriverService/Execute", bytes.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(secret))
	request.Header.Set("Content-Type", "application/connect+json")
	request.Header.Set("Connect-Protocol-Version", "1")
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	responseBody, err := io.ReadAll(response.Body)
	if err != nil {
		return err
	}
	if response.StatusCode != http.StatusOK || !bytes.Contains(responseBody, []byte(`"exit":{}`)) {
		return fmt.Errorf("HTTP %d: %.300s", response.StatusCode, responseBody)
	}
	return nil
}

// startEchoServer starts an in-process gRPC server that serves only the health service, as the cheapest possible call.
// It returns a client and a stop function.
func startEchoServer() (grpc_health_v1.HealthClient, func(), error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, nil, err
	}
	server := grpc.NewServer()
	grpc_health_v1.RegisterHealthServer(server, health.NewServer())
	serveErr := make(chan error, 1)
	go func() { serveErr <- server.Serve(listener) }()
	conn, err := grpc.NewClient(listener.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		server.Stop()
		return nil, nil, err
	}
	return grpc_health_v1.NewHealthClient(conn), func() {
		_ = conn.Close()
		server.Stop()
		if err := <-serveErr; err != nil {
			fmt.Fprintln(os.Stderr, "bench: the bare gRPC server:", err)
		}
	}, nil
}
