package pipelines

// deployImages deploys each image to the case's account.
func (c *testCase) deployImages(images ...string) {
	c.t.Helper()
	var stages []object
	for _, image := range images {
		stages = append(stages, c.deploy(c.deployment(image)))
	}
	c.runToSuccess(stages...)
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
	for range 2 { // A repeated undo has the same target.
		c.runToSuccess(c.undo())
		c.expect(healthyWeb("web:1")...)
	}
}

func undoAfterMissedRelease(c *testCase) {
	c.useOwnGroup(object{})
	c.deployImages("web:1")
	c.useOwnGroup(object{"accounts": c.accounts(canary, second)})
	c.deployImages("web:2")
	c.useOwnGroup(object{})
	c.deployImages("web:3")
	e := c.runToFailure(c.undo())
	c.expectMemberNamed(e, third)
	c.expectError(e, "(?s)nothing was changed.*no revision has the pod template")
	c.expect(healthyWeb("web:3")...)
}

// A StatefulSet keeps its revisions in ControllerRevisions.
func undoOfStatefulSet(c *testCase) {
	rolling := object{"type": "RollingUpdate"}
	c.runToSuccess(c.deploy(c.statefulSet("web:1", rolling)), c.deploy(c.statefulSet("web:2", rolling)),
		c.undo().with(object{"manifestName": "statefulSet web"}))
	c.expect("StatefulSet web web:1 x2", "Pods web:1 ready x2")
}
