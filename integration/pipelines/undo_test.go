package pipelines

import (
	"net/http"
	"regexp"
	"time"

	"github.com/fairlead/fairlead/integration/internal/orca"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

const nothingToUndo = "there is nothing to undo"

// deployImages deploys each image to the case's account.
func (c *testCase) deployImages(images ...string) {
	c.t.Helper()
	var stages []object
	for _, image := range images {
		stages = append(stages, c.deploy(c.deployment(image)))
	}
	c.runToSuccess(stages...)
}

// runUndoCommand runs an undo with the CLI, and returns its output.
func (c *testCase) runUndoCommand(wantExitCode int) string {
	c.t.Helper()
	return c.runCLI(wantExitCode, "kubectl", c.account, "--", "-n", c.namespace, "rollout", "undo", "deployment/web")
}

// failingDeploy returns a stage that fails in the canary, and lets its pipeline continue.
func (c *testCase) failingDeploy() object {
	crashing := c.deployment(crashingImage).failingAfter(failAfter)
	return c.deploy(crashing).with(object{"failPipeline": false, "continuePipeline": true})
}

// A deploy through a member's own account is no release of the group.
func undoWithDifferentRevisions(c *testCase) {
	c.runToSuccess(c.deploy(c.deployment("web:1")),
		c.deploy(c.deployment("web:hotfix")).on(c.clusters[third].account), c.deploy(c.deployment("web:2")))
	c.runToSuccess(c.undo())
	c.expect(healthyWeb("web:1")...)
}

func undoSkipsFailedRelease(c *testCase) {
	c.useOwnGroup(object{})
	c.deployImages("web:1")
	c.useOwnGroup(object{"settle": "10s"})
	c.runToFailure(c.deploy(c.deployment(unreadyImage)))
	c.useOwnGroup(object{"settle": "1m"})
	c.deployImages("web:3")
	c.runToSuccess(c.undo())
	c.expect(healthyWeb("web:1")...)
}

func undoSkipsWithdrawnRelease(c *testCase) {
	c.useOwnGroup(object{})
	c.deployImages("web:1", "web:2", "web:withdrawn")
	c.runCLI(0, "group", "rollback", c.account, "--yes")
	c.deployImages("web:2")
	e := c.runToSuccess(c.undo())
	c.expect(healthyWeb("web:1")...)

	c.expectError(c.runToFailure(c.undo()), nothingToUndo)
	restart := "/pipelines/" + e.ID + "/stages/" + e.Stage(0).ID + "/restart"
	must.NoError(c.t, c.orca.REST.Do(c.ctx, http.MethodPut, restart, object{}, nil))
	_, err := c.orca.Wait(c.ctx, e.ID, func(restarted *orca.Execution) bool {
		task := restarted.Stage(0).Context.LastTask.ID
		return task != "" && task != e.Stage(0).Context.LastTask.ID
	})
	must.NoError(c.t, err)
	c.awaitStatus(e.ID, orca.Succeeded)
	c.expect(healthyWeb("web:1")...)
}

// A bad release passes its checks, and its fix fails and is rolled back.
func undoAfterFailedFix(c *testCase) {
	c.useOwnGroup(object{"autoRollback": true})
	c.deployImages("web:1", badImage)
	c.runToSuccess(c.failingDeploy(), c.undo())
	c.expect(healthyWeb(badImage)...)

	c.expectError(c.runToFailure(c.undo()), nothingToUndo+".*increase the number of revisions")
	c.expectMatches("output", c.runUndoCommand(1), nothingToUndo)
	c.expect(healthyWeb(badImage)...)

	c.runToSuccess(c.undo().with(object{"numRevisionsBack": 2}))
	c.expect(healthyWeb("web:1")...)
}

// A child pipeline that reacts to its parent's failure must not withdraw the good release.
func undoInChildPipeline(c *testCase) {
	if c.env.Front50 == nil {
		c.t.Skip("needs front50: a child pipeline must be saved")
	}
	c.useOwnGroup(object{"autoRollback": true})
	c.deployImages("web:1", "web:2")
	must.NoError(c.t, c.env.Front50.REST(testenv.DeveloperUser).Do(c.ctx, http.MethodPost, "/pipelines", object{
		"application": application, "name": c.namespace, "id": c.namespace,
		"stages": []object{c.undo().with(object{"refId": "0", "name": "undo"})},
	}, nil))

	runChild := object{"type": "pipeline", "application": application, "pipeline": c.namespace,
		"waitForCompletion": true}
	c.expectError(c.awaitStatus(c.start(c.failingDeploy(), runChild), orca.Terminal), nothingToUndo)
	c.expect(healthyWeb("web:2")...)
}

// The group has no record of these releases, as it has none of those that are older than seven days.
func undoWithoutRecordedRollouts(c *testCase) {
	for _, image := range []string{"web:1", "web:2"} {
		for _, account := range c.accounts(c.members...) {
			c.runToSuccess(c.deploy(c.deployment(image)).on(account))
		}
	}
	c.runToSuccess(c.undo())
	c.expect(healthyWeb("web:1")...)
}

func undoOfHotfix(c *testCase) {
	c.deployImages("web:1", "web:2")
	for _, n := range c.members {
		c.runKubectl(n, "set", "image", "deployment/web", "main=web:hotfix")
		c.awaitState(n, healthyWeb("web:hotfix")...)
	}
	c.runUndoCommand(0)
	c.expect(healthyWeb("web:2")...)
}

func undoSkipsNewMember(c *testCase) {
	c.useOwnGroup(object{"accounts": c.accounts(canary, second)})
	c.deployImages("web:1", badImage)
	c.useOwnGroup(object{})
	c.runCLI(0, "group", "sync", c.account)

	skipped := c.clusters[third].account + ": no revision has the pod template"
	c.expectMatches("task log", c.runToSuccess(c.undo()).TaskLog(), skipped, "succeeded in 2 of 3 clusters")
	c.expectIn(canary, healthyWeb("web:1")...)
	c.expectIn(second, healthyWeb("web:1")...)
	c.expectIn(third, healthyWeb(badImage)...)
	isBehind := regexp.MustCompile(c.account + ".*1 cluster behind").MatchString
	must.Eventually(c.t, time.Minute, "the new member is behind", func() bool {
		return isBehind(c.runCLI(0, "group", "list"))
	})
	c.expectMatches("output", c.runUndoCommand(1), skipped)
}

// A StatefulSet keeps its revisions in ControllerRevisions.
func undoOfStatefulSet(c *testCase) {
	rolling := object{"type": "RollingUpdate"}
	c.runToSuccess(c.deploy(c.statefulSet("web:1", rolling)), c.deploy(c.statefulSet("web:2", rolling)),
		c.undo().with(object{"manifestName": "statefulSet web"}))
	c.expect("StatefulSet web web:1 x2", "Pods web:1 ready x2")
}
