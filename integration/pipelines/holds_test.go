package pipelines

import (
	"fmt"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// maxHoldAttempts allows for holds that expire before the change on a busy machine.
const maxHoldAttempts = 10

// TestHolds sends Orca's reads to Clouddriver. The cases run one at a time, because the number of holds is limited.
func TestHolds(t *testing.T) {
	s := newSuite(t)
	for _, hc := range []struct {
		name, account string
		members       []int
		prepare       func(*testCase) pendingRead
	}{
		{"manifest/agent", s.clusters[third].account, []int{third}, prepareManifestRead},
		{"manifest/group", defaultGroup, []int{canary, second, third}, prepareManifestRead},
		{"job/agent", s.clusters[third].account, []int{third}, prepareJobRead},
		{"task/group", defaultGroup, []int{canary, second, third}, prepareTaskRead},
	} {
		t.Run(hc.name, func(t *testing.T) {
			for range maxHoldAttempts {
				if c := s.newCase(t, hc.account, hc.members...); c.isHeldUntilChange(hc.prepare(c)) {
					return
				}
				t.Log("the read returned before the change")
			}
			t.Error("no read was held until the change")
		})
	}
}

// pendingRead reads something that is pending until the gate of the case opens, and reports whether it is done.
type pendingRead func(*testenv.REST) (done bool, err error)

// asOrca returns a client whose requests have the headers of one of Orca's tasks.
func (c *testCase) asOrca() *testenv.REST {
	rest := c.newClient()
	rest.Header.Set("X-SPINNAKER-EXECUTION-ID", c.namespace+":stage:task")
	rest.Header.Set("X-SPINNAKER-APPLICATION", application)
	return rest
}

// isHeldUntilChange reports whether one read by Orca returns a change that happens after later reads by Deck and of a
// stock account have returned. That is possible only if Orca's read is held and the others are not.
func (c *testCase) isHeldUntilChange(read pendingRead) bool {
	c.t.Helper()
	type result struct {
		done bool
		err  error
	}
	held := make(chan result, 1)
	go func() {
		done, err := read(c.asOrca())
		held <- result{done, err}
	}()
	if done, err := read(c.newClient()); done || err != nil {
		c.t.Errorf("Deck's read: want a pending state, got done=%t: %v", done, err)
	}
	stock := c.env.Clusters[third].StockAccount
	if status, err := c.readStatus(c.ctx, c.asOrca(), stock, "deployment web"); status.Stable.State || err != nil {
		c.t.Errorf("the stock account's read: want an unstable status, got %+v: %v", status, err)
	}
	c.openGate(c.members...)
	r := must.Receive(c.t, *caseTimeout, "Orca's read returns", held)
	must.NoError(c.t, r.err)
	return r.done
}

// applyGated deploys gated workloads to the third cluster without a pipeline, and without waiting for them.
func (c *testCase) applyGated(workloads ...object) {
	c.t.Helper()
	for _, workload := range workloads {
		c.apply(third, c.gated(workload))
	}
}

func (c *testCase) apply(n int, manifest object) {
	c.t.Helper()
	task, _, err := c.newClient().Run(c.ctx, testenv.Deploy(c.clusters[n].account, application, manifest))
	must.NoError(c.t, err)
	if task.Status.Failed {
		c.t.Fatalf("cannot deploy to %s: %v", c.clusters[n].account, task.History)
	}
}

func prepareManifestRead(c *testCase) pendingRead {
	for _, n := range c.earlierMembers() {
		c.apply(n, c.deployment("web:1"))
	}
	c.applyGated(c.deployment("web:1"))
	return func(rest *testenv.REST) (bool, error) {
		status, err := c.readStatus(c.ctx, rest, c.account, "deployment web")
		return status.Stable.State, err
	}
}

// The Job fails as soon as it runs. The Deployment is for the stock account's read.
func prepareJobRead(c *testCase) pendingRead {
	c.applyGated(c.deployment("web:1"), c.job(crashingImage))
	return func(rest *testenv.REST) (bool, error) {
		var job struct{ JobState string }
		err := rest.Get(c.ctx, fmt.Sprintf("/applications/%s/jobs/%s/%s/job%%20task", application, c.account,
			c.namespace), &job)
		return job.JobState == "Failed", err
	}
}

// The task of a rollout runs until the pods in the last wave are ready.
func prepareTaskRead(c *testCase) pendingRead {
	c.openGate(c.earlierMembers()...)
	id, err := c.newClient().PostOps(c.ctx, testenv.Deploy(c.account, application, c.gated(c.deployment("web:1"))))
	must.NoError(c.t, err)
	c.awaitState(third, "Pods web:1 unready x2")
	return func(rest *testenv.REST) (bool, error) {
		task, err := rest.Task(c.ctx, id)
		return task.Status.Completed && !task.Status.Failed, err
	}
}
