package pipelines

import (
	"context"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/integration/internal/orca"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// The Job fails only in the second cluster.
func failedJobKeepsLog(c *testCase) {
	c.useOwnGroup(object{"autoRollback": true, "substitute": true,
		"values":    object{"image": "task:1"},
		"overrides": []object{{"accounts": c.accounts(second), "values": object{"image": crashingImage}}},
	})
	e := c.runToFailure(c.runJob(c.generatedJob("((fairlead.values.image))")).withProperties())
	c.t.Log(e)
	c.expectMemberNamed(e, second)
	c.expectError(e, "rollout stopped in wave 2")
	c.expectIn(second, "Job "+c.jobName(e)+" Failed")
	status := e.Stage(0).Context.JobStatus
	if len(status.Pods) != 1 {
		c.t.Fatalf("got the pods %v, want only the failed pod", status.Pods)
	}
	var log any
	must.NoError(c.t, c.clouddriver.Get(c.ctx, fmt.Sprintf("/instances/%s/%s/pod%%20%s/console?provider=kubernetes",
		c.account, status.Location, status.Pods[0].Name), &log))
	c.expectMatches("the log", fmt.Sprint(log), "==> "+c.clusters[second].account+" <==", crashLogLine)
}

func failedJobWithoutWait(c *testCase) {
	c.expectMemberNamed(c.runToFailure(c.runJob(c.job(crashingImage)).with(object{"waitForCompletion": false})), canary)
}

// When Orca reads the Job, only the successful copies exist.
func failedJobIsDeleted(c *testCase) {
	c.openGate(canary, second)
	id := c.start(c.runJob(c.gated(c.job("task:1"))).withProperties())
	must.NoError(c.t, testenv.Wait(c.ctx, func(ctx context.Context) error {
		return c.clusters[third].kube.BatchV1().Jobs(c.namespace).Delete(ctx, "task",
			metav1.DeleteOptions{PropagationPolicy: new(metav1.DeletePropagationBackground)})
	}))
	e := c.awaitStatus(id, orca.Terminal)
	c.expectMemberNamed(e, third)
	c.expectError(e, "Job: '"+c.jobName(e)+"' failed(?s:.*)deleted")
}

func jobWithZeroTTL(c *testCase) {
	run := func(image string) object {
		return c.runJob(c.generatedJob(image).withSpec("ttlSecondsAfterFinished", 0))
	}
	c.runToSuccess(run("task:1"))
	c.expectMemberNamed(c.runToFailure(run(crashingImage)), canary)
}
