package node

import (
	"encoding/json"
	"testing"

	"github.com/fairlead/fairlead/integration/internal/orca"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

func TestGroup_ObservesHealth(t *testing.T) {
	s := newSuite(t, testenv.Options{Cluster: testenv.NodeCluster, Clusters: 2})
	waves := []object{{"size": 1, "soak": "0s"}}
	t.Run("slow rolling update", func(t *testing.T) {
		t.Parallel()
		// The canary replaces three pods in turn, which takes longer than the default timeout.
		canary := s.env.Clusters[0].Namespace
		c := s.newCase(t, workload{Name: "slow", Waves: waves, FailAfter: "10m", Spec: object{"replicas": 3},
			Run: "test $OWN = " + canary + " && sleep 70; serve; idle",
			Container: object{
				"readinessProbe": object{"httpGet": object{"port": 8080}, "periodSeconds": 1},
				"env": []object{{"name": "OWN",
					"valueFrom": object{"fieldRef": object{"fieldPath": "metadata.namespace"}}}},
			}}, s.env.Clusters)
		c.create(canary, workload{Name: previousRelease, Spec: c.Spec}.manifest(t, "", c.id, c.image))
		must.NoError(t, c.awaitPods(c.ctx, canary, previousRelease, 3))
		c.expectReason(c.deployWithCLI())
	})
	for script, reason := range map[string]string{"true": "", "false": "Job failed"} {
		t.Run("hook Job that runs "+script, func(t *testing.T) {
			t.Parallel()
			c := s.newCase(t, workload{Name: "web", Init: "sleep 10", Waves: waves, Reason: reason}, s.env.Clusters)
			c.expectRollout(c.deployWithCLI(c.hookJob(script)))
		})
	}
}

func (c *testCase) hookJob(script string) json.RawMessage {
	return workload{Name: "hook", Kind: "Job", Run: script,
		Spec: object{"ttlSecondsAfterFinished": 0, "backoffLimit": 0}}.manifest(c.t, "", c.id+"-hook", c.image)
}

func TestStageWait_AcceptsDeletedJob(t *testing.T) {
	s := newSuite(t, testenv.Options{Cluster: testenv.NodeCluster, Orca: true})
	s.createGroup(t, rollbackGroup, s.env.Clusters, workload{RollsBack: 1, Waves: []object{{"size": 1, "soak": "0s"}}})
	s.awaitAccounts(t, rollbackGroup)
	c := s.newCase(t, workload{Name: "web", Init: "sleep 10"}, s.env.Clusters)
	client := orca.NewClient(c.env)
	id, err := client.Start(c.ctx, application, c.id, object{"type": "deployManifest", "source": "text",
		"account": rollbackGroup, "cloudProvider": "kubernetes", "moniker": object{"app": application},
		"manifests": []any{c.resource, c.hookJob("true")}})
	must.NoError(t, err)
	e, err := client.Wait(c.ctx, id, (*orca.Execution).Finished)
	must.NoError(t, err)
	if e.Status != orca.Succeeded {
		t.Errorf("got %s: %s", e.Status, e.ErrorText())
	}
}
