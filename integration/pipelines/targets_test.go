package pipelines

import (
	"fmt"
	"slices"

	"github.com/fairlead/fairlead/integration/internal/orca"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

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

	e = c.runToFailure(c.onReplicaSet("enableManifest", "second_newest"))
	c.expectMemberNamed(e, second)
	c.expectError(e, "(?s)nothing was changed.*web-v000 here, but the stage shows web-v001")
	c.expectVersions(canary, "2", "0", "1")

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

// sizedVersion returns the state of a ReplicaSet without traffic.
func sizedVersion(version, replicas int) []string {
	lines := []string{fmt.Sprintf("ReplicaSet web-v%03d web:%d x%d", version, version, replicas)}
	if replicas > 0 {
		lines = append(lines, fmt.Sprintf("Pods web:%d ready x%d", version, replicas))
	}
	return lines
}

// deployTwoSizes gives each member web-v000 with 3 replicas, and web-v001 with 2.
func (c *testCase) deployTwoSizes() {
	c.t.Helper()
	c.useOwnGroup(object{})
	c.runToSuccess(c.deploy(c.replicaSet("web:0").withSpec("replicas", 3)), c.deploy(c.replicaSet("web:1")))
}

// stopBeforeThird runs a stage that changes the first two members, and aborts it before the third.
func (c *testCase) stopBeforeThird(stage object) {
	c.t.Helper()
	c.useOwnGroup(object{"waves": []object{{"size": 2, "soak": "5m"}}})
	id := c.start(stage)
	awaitRollout(c, &orca.Execution{ID: id}, "soaks", func(r *adminv1.Rollout) bool {
		isSoaking := func(m *adminv1.Rollout_Member) bool { return m.GetState() == "soaking" }
		return len(r.GetWaves()) > 0 && slices.ContainsFunc(r.GetWaves()[0].GetMembers(), isSoaking)
	})
	c.runCLI(0, "group", "abort", c.account)
	c.awaitStatus(id, orca.Terminal)
	c.useOwnGroup(object{})
}

// After the first run, another version is the largest in the members that it has changed.
func targetAfterStoppedScale(c *testCase) {
	c.deployTwoSizes()
	stage := c.onReplicaSet("scaleManifest", "largest").with(object{"replicas": 1})
	c.stopBeforeThird(stage)
	c.runToSuccess(stage)
	c.expect(slices.Concat(sizedVersion(0, 1), sizedVersion(1, 2))...)
}

// A finalizer keeps the rollout from starting its second wave, until it is aborted.
func targetAfterStoppedDelete(c *testCase) {
	c.deployTwoSizes()
	c.runKubectl(third, "scale", "replicaset/web-v000", "--replicas=1")
	c.useOwnGroup(object{"waves": []object{{"size": 2}}})
	c.runKubectl(second, "patch", "replicaset/web-v000", "--type=merge",
		`--patch={"metadata":{"finalizers":["example.test/wait"]}}`)
	stage := c.onReplicaSet("deleteManifest", "largest")
	id := c.start(stage)
	c.runKubectl(canary, "wait", "--for=delete", "replicaset/web-v000", "--timeout=2m")
	c.runCLI(0, "group", "abort", c.account)
	c.runKubectl(second, "patch", "replicaset/web-v000", "--type=merge", `--patch={"metadata":{"finalizers":null}}`)
	c.awaitStatus(id, orca.Terminal)

	c.runToSuccess(stage)
	c.expectIn(canary, sizedVersion(1, 2)...)
	c.expectIn(second, sizedVersion(1, 2)...)
	c.expectIn(third, sizedVersion(0, 1)...)
}

// Only the canary has web-v001, so the other members' second newest version is web-v000.
func targetAfterFailedCanary(c *testCase) {
	c.useOwnGroup(object{"settle": "10s"})
	c.runToSuccess(c.deploy(c.replicaSet("web:0")))
	c.runToFailure(c.deploy(c.replicaSet(unreadyImage)))
	c.useOwnGroup(object{})
	c.runToSuccess(c.deploy(c.replicaSet("web:2")), c.onReplicaSet("deleteManifest", "second_newest"))
	c.expectIn(canary, slices.Concat(sizedVersion(0, 2), sizedVersion(2, 2))...)
	c.expectIn(second, sizedVersion(2, 2)...)
	c.expectIn(third, sizedVersion(2, 2)...)
}
