package pipelines

// releaseTo sets the members of the case's own group, and deploys a ReplicaSet that gets traffic.
func (c *testCase) releaseTo(image string, clusters ...int) {
	c.t.Helper()
	c.useOwnGroup(object{"accounts": c.accounts(clusters...)})
	c.runToSuccess(c.deploy(c.service()), c.deployWithTraffic("none", c.replicaSet(image)))
}

// expectVersions asserts the ReplicaSets of cluster n. Version N has the name web-v00N and the image web:N.
func (c *testCase) expectVersions(n int, enabled string, disabled ...string) {
	c.t.Helper()
	lines := []string{"Service front", "ReplicaSet web-v00" + enabled + " web:" + enabled + " traffic x2",
		"Pods web:" + enabled + " ready traffic x2"}
	for _, version := range disabled {
		lines = append(lines, "ReplicaSet web-v00"+version+" web:"+version+" x2", "Pods web:"+version+" ready x2")
	}
	c.expectIn(n, lines...)
}

func targetAfterMissedRelease(c *testCase) {
	c.releaseTo("web:0", canary, second)
	c.releaseTo("web:1", canary)
	c.runToSuccess(c.onReplicaSet("disableManifest", "second_newest"))
	c.releaseTo("web:2", canary, second)
	e := c.runToSuccess(c.onReplicaSet("disableManifest", "second_newest"))
	c.expectMatches("the task log", e.TaskLog(), "is replicaSet web-v000 in "+c.clusters[second].account, "2 of 2")
	c.expectVersions(canary, "2", "0", "1")
	c.expectVersions(second, "2", "0")

	c.runToSuccess(c.onReplicaSet("enableManifest", "second_newest"), c.onReplicaSet("disableManifest", "newest"))
	c.expectVersions(canary, "1", "0", "2")
	c.expectVersions(second, "0", "2")

	c.runToSuccess(c.deployWithTraffic("highlander", c.replicaSet("web:3")))
	c.expectVersions(canary, "3")
	c.expectVersions(second, "3")
}

func targetInNewMember(c *testCase) {
	c.releaseTo("web:0", second)
	c.releaseTo("web:1", canary, second)
	e := c.runToSuccess(c.onReplicaSet("disableManifest", "second_newest"))
	c.expectMatches("the task log", e.TaskLog(), "nothing to change in "+c.clusters[canary].account, "1 of 2")

	e = c.runToFailure(c.onReplicaSet("enableManifest", "second_newest"))
	c.expectMemberNamed(e, canary)
	c.expectError(e, "(?s)nothing was changed.*no second newest version.*member accounts")
	c.expectVersions(second, "1", "0")

	c.runToSuccess(c.onReplicaSet("scaleManifest", "second_newest").with(object{"replicas": 0}),
		c.onReplicaSet("deleteManifest", "oldest"))
	c.expectVersions(canary, "1")
	c.expectVersions(second, "1")
}

// Only the canary has the newest version, as after a stopped rollout. The other member must keep serving.
func targetAfterPartialRelease(c *testCase) {
	c.releaseTo("web:0", canary, second)
	c.releaseTo("web:1", canary)
	c.useOwnGroup(object{"accounts": c.accounts(canary, second)})
	e := c.runToFailure(c.onReplicaSet("disableManifest", "second_newest"))
	c.expectMemberNamed(e, second)
	c.expectError(e, "(?s)nothing was changed.*web-v001 is missing")

	c.runToSuccess(c.onReplicaSet("deleteManifest", "newest"))
	c.expectVersions(canary, "0")
	c.expectVersions(second, "0")
}

func targetBySize(c *testCase) {
	c.runToSuccess(c.deploy(c.replicaSet("web:0")), c.deploy(c.replicaSet("web:1").withSpec("replicas", 3)),
		c.onManifest("scaleManifest", "replicaSet web-v000").with(object{"replicas": 4}).on(c.clusters[third].account),
		c.onReplicaSet("patchManifest", "largest").with(object{
			"source": "text", "options": object{"mergeStrategy": "strategic"},
			"patchBody": []object{{"spec": object{"replicas": 5}}},
		}),
		c.onReplicaSet("deleteManifest", "smallest"))
	for n, version := range []string{canary: "1", second: "1", third: "0"} {
		c.expectIn(n, "ReplicaSet web-v00"+version+" web:"+version+" x5", "Pods web:"+version+" ready x5")
	}
}
