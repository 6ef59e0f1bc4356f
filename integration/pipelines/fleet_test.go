package pipelines

import (
	"encoding/base64"
	"fmt"
	"strings"
	"sync"
	"testing"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// TestFleet runs pipelines on groups that have values, chosen waves and automatic rollback. Each case has its own
// group.
func TestFleet(t *testing.T) {
	s := newSuite(t)
	s.labelAccounts(t)
	table := newResultTable(t, "group")
	var cases sync.WaitGroup
	for name, run := range map[string]func(*testCase){
		"values_diff_and_drift":      valuesDiffAndDrift,
		"rollback_in_second_wave":    rollbackInSecondWave,
		"reads_after_rollout":        readsAfterRollout,
		"new_member_gets_patch":      newMemberGetsPatch,
		"wave_matches_nobody":        waveMatchesNobody,
		"waves_overlap":              wavesOverlap,
		"unknown_placeholder":        unknownPlaceholder,
		"value_is_missing":           valueIsMissing,
		"value_has_wrong_type":       valueHasWrongType,
		"previous_state_has_expired": previousStateHasExpired,
	} {
		cases.Go(func() {
			t.Run(name, func(t *testing.T) {
				table.record(t, name, "group")
				run(s.newCase(t, defaultGroup, canary, second, third))
			})
		})
	}
	cases.Wait()
}

// memberValues are the host name and the replicas that valueSettings gives each cluster.
var memberValues = []struct {
	host     string
	replicas int
}{canary: {"shop.example.com", 2}, second: {"eu.example.com", 3}, third: {"ap.example.com", 1}}

// valueSettings returns group settings with defaults, an override by label and an override by name.
func (c *testCase) valueSettings(defaultHost string) object {
	return object{
		"substitute": true, "values": object{"host": defaultHost, "replicas": 2},
		"overrides": []object{
			{"labels": object{"region": "eu"}, "values": object{"host": "eu.example.com", "replicas": 3}},
			{"accounts": c.accounts(third), "values": object{"host": "ap.example.com", "replicas": 1}},
		},
	}
}

// shop returns a versioned ConfigMap with the cluster's host name, and a Deployment that mounts the ConfigMap.
func (c *testCase) shop(image string) []object {
	return []object{
		c.configMap("https://((fairlead.values.host))/((fairlead.labels.region))/((fairlead.account))"),
		c.deployment(image).withSpec("replicas", "((fairlead.values.replicas))").mountingConfigMap("settings"),
	}
}

// shopURL returns the content that the ConfigMap of shop must have in cluster n.
func (c *testCase) shopURL(n int, host string) string {
	return fmt.Sprintf("https://%s/%s/%s", host, []string{canary: "us", second: "eu", third: "ap"}[n],
		c.clusters[n].account)
}

// healthyShop returns the state of cluster n after the first deploy of shop, or a later one with the same values.
func (c *testCase) healthyShop(n int, image string) []string {
	return []string{
		"ConfigMap settings-v000 " + c.shopURL(n, memberValues[n].host),
		fmt.Sprintf("Deployment web %s mounts=settings-v000 x%d", image, memberValues[n].replicas),
		fmt.Sprintf("Pods %s ready x%d", image, memberValues[n].replicas),
	}
}

func valuesDiffAndDrift(c *testCase) {
	const oldPassword, newPassword = "first-password", "second-password"
	release := func(image, password string) []object {
		secret := c.manifest("v1", "Secret", "credentials").withStrategy("versioned", "false").
			with(object{"value": base64.StdEncoding.EncodeToString([]byte(password))}, "data")
		return append(c.shop(image), secret)
	}
	expectNoPassword := func(what, text string) {
		c.t.Helper()
		for _, password := range []string{oldPassword, newPassword} {
			if strings.Contains(text, password) ||
				strings.Contains(text, base64.StdEncoding.EncodeToString([]byte(password))) {
				c.t.Errorf("%s has the value of a Secret:\n%s", what, text)
			}
		}
	}
	c.useOwnGroup(c.valueSettings(memberValues[canary].host))
	c.runToSuccess(c.deploy(release("web:1", oldPassword)...))
	for _, n := range c.members {
		c.expectIn(n, append(c.healthyShop(n, "web:1"), "Secret credentials "+oldPassword)...)
	}
	c.logStates("after the first deploy")

	// The same deploy creates no version and changes nothing.
	before := c.snapshot(c.members...)
	c.runToSuccess(c.deploy(release("web:1", oldPassword)...))
	c.expectUntouched(before)

	c.runCLI(0, "diff", c.account, "-f", c.writeManifests(release("web:1", oldPassword)...))
	output := c.runCLI(1, "diff", c.account, "-f", c.writeManifests(release("web:2", newPassword)...))
	c.expectMatches("the diff", output, `3 clusters`, `image 1 → 2`, `credentials`)
	expectNoPassword("the diff", output)
	c.expectUntouched(before)

	// Only the first cluster has the default host name, but all clusters get the same version number.
	c.useOwnGroup(c.valueSettings("www.example.com"))
	e := c.runToSuccess(c.deploy(release("web:2", newPassword)...))
	for n, host := range []string{canary: "www.example.com", second: "eu.example.com", third: "ap.example.com"} {
		c.expectIn(n, "ConfigMap settings-v000 "+c.shopURL(n, memberValues[n].host),
			"ConfigMap settings-v001 "+c.shopURL(n, host), "Secret credentials "+newPassword,
			fmt.Sprintf("Deployment web web:2 mounts=settings-v001 x%d", memberValues[n].replicas),
			fmt.Sprintf("Pods web:2 ready x%d", memberValues[n].replicas))
	}
	c.t.Logf("task log:\n%s", e.TaskLog())
	r := awaitRollout(c, e, "exists", func(*adminv1.Rollout) bool { return true })
	summary := strings.Join(r.GetDiff().GetSummary(), "\n")
	c.expectMatches("the rollout's diff", summary, `3 clusters`, `image 1 → 2`, `credentials`)
	if strings.Count(summary, "image 1 → 2") != 1 || strings.Contains(e.TaskLog(), "image 1") {
		c.t.Errorf("want the image change once for all clusters, and not in the task log; got the diff:\n%s", summary)
	}
	expectNoPassword("the task log", e.TaskLog())
	expectNoPassword("the rollout", r.String())

	// A field that no manifest sets is not drift.
	c.runKubectl(third, "annotate", "deployment/web", "example.com/owner=someone")
	c.runCLI(0, "group", "drift", c.account)
	c.runKubectl(second, "set", "image", "deployment/web", "main=web:hotfix")
	before = c.snapshot(c.members...)
	output = c.runCLI(1, "group", "drift", c.account)
	c.expectMatches("the drift report", output, c.clusters[second].account, `image 2 → hotfix`)
	if strings.Contains(output, c.clusters[third].account) {
		c.t.Errorf("the drift report names a cluster that has no drift:\n%s", output)
	}
	c.expectUntouched(before)
}

// Orca waits for a stable manifest after the rollout, in a task of its own. The rollout has just verified every member,
// so those reads must not reach all of them again.
func readsAfterRollout(c *testCase) {
	c.useOwnGroup(object{})
	e := c.runToSuccess(c.deploy(c.deployment("web:1")))
	c.expect(healthyWeb("web:1")...)
	// The history is written in order, so it has the pipeline's reads when it has a later change.
	c.awaitHistory(c.runToSuccess(c.deploy(c.configMap("red"))), c.members...)
	operations, _ := c.awaitHistory(e, c.members...)
	ended := awaitRollout(c, e, "is complete", func(r *adminv1.Rollout) bool { return r.GetState() == "complete" }).
		GetUpdated().AsTime()
	reads := map[string]int{}
	for _, o := range operations {
		if o.GetReceived().AsTime().After(ended) {
			reads[o.GetAccount()]++
		}
	}
	c.t.Logf("reads after the rollout: %v", reads)
	if len(reads) == 0 || len(reads) == len(c.members) {
		c.t.Errorf("want reads that reach some members but not all, got %v", reads)
	}
}
