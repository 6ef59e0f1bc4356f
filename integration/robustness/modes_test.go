package robustness

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

// replicaFixture is an environment in which two agents serve one account.
type replicaFixture struct {
	*fixture
	batch int
}

func TestOperationsMode_SelectsReplicas(t *testing.T) {
	env := testenv.UpForTest(t, testenv.Options{Clouddriver: testenv.NoClouddriver, Cluster: testenv.EmbeddedCluster,
		AgentsPerCluster: 2})
	kube, err := env.Kube(0)
	must.NoError(t, err)
	w := &replicaFixture{fixture: &fixture{env: env, kube: kube, account: env.Clusters[0].Account}}
	w.awaitAgents(t, 2)

	// Failover is the default. Until an agent caches the account, any agent runs operations.
	primary := w.setMode(t, "", 1)
	w.setMode(t, "distributed", 2)
	if got := w.setMode(t, "", 1); !slices.Equal(got, primary) {
		t.Errorf("the one that caches has operations again: %v, and before it was %v", got, primary)
	}
	w.setMode(t, "distributed", 2)
	w.setMode(t, "failover", 1)

	// Kill the agent that runs the operations. The other agent must take over.
	must.NoError(t, env.Stop(t.Context(), "agent", 0, true))
	remaining := w.awaitAgents(t, 1)
	if slices.Equal(remaining, primary) {
		must.NoError(t, env.Start(t.Context(), "agent", 0))
		w.awaitAgents(t, 2)
		must.NoError(t, env.Stop(t.Context(), "agent", 1, true))
		remaining = w.awaitAgents(t, 1)
	}
	if next := w.activeAgents(t); !slices.Equal(next, remaining) || slices.Equal(next, primary) {
		t.Errorf("%v had operations after %v was killed, and only %v is there", next, primary, remaining)
	}
}

// awaitAgents waits until want agents are connected, and returns their instance IDs.
func (w *replicaFixture) awaitAgents(t *testing.T, want int) (instances []string) {
	t.Helper()
	w.await(t, func(ctx context.Context) error {
		client, err := w.env.Bridges[0].AdminClient()
		if err != nil {
			return err
		}
		status, err := client.GetStatus(ctx, connect.NewRequest(&adminv1.GetStatusRequest{}))
		if err != nil {
			return err
		}
		instances = nil
		for _, s := range status.Msg.GetSessions() {
			instances = append(instances, s.GetInstance())
		}
		if len(instances) != want {
			return fmt.Errorf("%d agents are connected, not %d", len(instances), want)
		}
		return nil
	})
	return instances
}

// activeAgents creates twenty ConfigMaps concurrently and returns the agent instances that ran the operations.
func (w *replicaFixture) activeAgents(t *testing.T) []string {
	t.Helper()
	w.batch++
	const count = 20
	name := fmt.Sprintf("batch-%d-", w.batch)
	var results []<-chan result
	for i := range count {
		results = append(results,
			w.startCommand(t.Context(), w.account, time.Minute,
				fmt.Sprintf("apiVersion: v1\nkind: ConfigMap\nmetadata: {name: %s%d, namespace: default}\n", name, i),
				"create", "-o", "json", "-f", "-"))
	}
	for _, r := range results {
		if r := awaitResult(t, r); r.err != nil || r.code != 0 {
			t.Fatal(r)
		}
	}
	var instances map[string]bool
	w.await(t, func(ctx context.Context) error {
		client, err := w.env.Bridges[0].AdminClient()
		if err != nil {
			return err
		}
		list, err := client.ListOperations(ctx,
			connect.NewRequest(&adminv1.ListOperationsRequest{Account: w.account, Verb: "create", Outcome: "succeeded",
				Limit: 1000}))
		if err != nil {
			return err
		}
		n := 0
		instances = map[string]bool{}
		for _, o := range list.Msg.GetOperations() {
			if strings.Contains(o.GetTarget(), name) {
				n++
				instance, _, _ := strings.Cut(o.GetAgent(), ".")
				instances[instance] = true
			}
		}
		if n != count {
			return fmt.Errorf("%d of %d operations are on record", n, count)
		}
		return nil
	})
	return slices.Sorted(maps.Keys(instances))
}

// setMode changes the account's operations mode at run time, waits until want agents run operations, and returns those
// agents.
func (w *replicaFixture) setMode(t *testing.T, mode string, want int) (instances []string) {
	t.Helper()
	client, err := w.env.Bridges[0].AdminClient()
	must.NoError(t, err)
	_, err = client.SetOperationsMode(t.Context(),
		connect.NewRequest(&adminv1.SetOperationsModeRequest{Pattern: w.account, Mode: mode}))
	must.NoError(t, err)
	w.await(t, func(context.Context) error {
		if instances = w.activeAgents(t); len(instances) != want {
			return fmt.Errorf("%s: %d agents have operations, not %d", mode, len(instances), want)
		}
		return nil
	})
	return instances
}

func (w *replicaFixture) await(t *testing.T, condition func(context.Context) error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	must.NoError(t, testenv.Wait(ctx, condition))
}
