package endtoend

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

// allKinds counts the ten kinds that are cached by default, plus applications and clusters.
const allKinds = 12

// awaitAttached waits until the account is connected, with at least that many live kinds and no pending kinds.
func awaitAttached(ctx context.Context, t *testing.T, env *testenv.Env, kinds int) {
	t.Helper()
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		client, err := env.Bridges[0].AdminClient()
		if err != nil {
			return err
		}
		response, err := client.ListAccounts(ctx, connect.NewRequest(&adminv1.ListAccountsRequest{}))
		if err != nil {
			return err
		}
		for _, a := range response.Msg.GetAccounts() {
			if a.GetName() != env.Clusters[0].Account {
				continue
			}
			if a.GetState() != "connected" || len(a.GetKindsPending()) > 0 || len(a.GetKindsLive()) < kinds {
				return fmt.Errorf("account is %s, live %v, pending %v", a.GetState(), a.GetKindsLive(),
					a.GetKindsPending())
			}
			return nil
		}
		return fmt.Errorf("account %s is not there", env.Clusters[0].Account)
	}))
}

// expectWorking checks that a read through the agent succeeds and that a change reaches the cache.
func expectWorking(ctx context.Context, t *testing.T, s *scenario.Application) {
	t.Helper()
	var response struct{ Manifest map[string]any }
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		return s.REST.Get(ctx, "/manifests/"+s.Account+"/"+s.Namespace+"/deployment%20"+s.App+"-web", &response)
	}))
	if response.Manifest["kind"] != "Deployment" {
		t.Errorf("reading the Deployment returned %v", response.Manifest)
	}

	value := fmt.Sprint(time.Now().UnixNano())
	must.NoError(t, s.SetLabel(ctx, value))
	_, err := s.AwaitLabel(ctx, value)
	must.NoError(t, err)
}

// testSingleConnection checks that the agent has exactly one TCP connection to the bridge's agent port.
func testSingleConnection(t *testing.T, env *testenv.Env) {
	port := env.Bridges[0].Agents[strings.LastIndex(env.Bridges[0].Agents, ":")+1:]
	if n := countConnections(t, env.Agents[0].PID, port); n != 1 {
		t.Errorf("the agent has %d connections to the bridge, want 1", n)
	}
}

// countConnections counts a process's established TCP connections to a remote port, using /proc.
func countConnections(t *testing.T, pid int, port string) int {
	t.Helper()
	var number int
	_, err := fmt.Sscanf(port, "%d", &number)
	must.NoError(t, err)
	sockets := map[string]bool{}
	descriptors, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", pid))
	must.NoError(t, err)
	for _, d := range descriptors {
		target, err := os.Readlink(fmt.Sprintf("/proc/%d/fd/%s", pid, d.Name()))
		if err == nil && strings.HasPrefix(target, "socket:[") {
			sockets[strings.TrimSuffix(strings.TrimPrefix(target, "socket:["), "]")] = true
		}
	}
	n := 0
	for _, table := range []string{"tcp", "tcp6"} {
		content, err := os.ReadFile(fmt.Sprintf("/proc/%d/net/%s", pid, table))
		must.NoError(t, err)
		for _, line := range strings.Split(string(content), "\n") {
			fields := strings.Fields(line)
			if len(fields) < 10 || fields[3] != "01" || !sockets[fields[9]] {
				continue
			}
			if strings.HasSuffix(fields[2], fmt.Sprintf(":%04X", number)) {
				n++
			}
		}
	}
	return n
}
