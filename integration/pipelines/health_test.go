package pipelines

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/integration/internal/orca"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

const (
	// failAfter is the limit for cases that are meant to fail.
	failAfter = "3s"
	// webPod matches the name of a pod of the Deployment "web".
	webPod = `\bweb-\w+-\w{5}\b`
)

// TestHealth runs pipelines whose resources are not healthy, on an agent account and on a group.
func TestHealth(t *testing.T) {
	s := newSuite(t)
	s.applyHealthPolicy(t)
	runs := map[string]func(*testCase){
		"reason_while_waiting": reasonWhileWaiting, "job_with_bad_image": jobWithBadImage,
		"older_revision": olderRevisionDoesNotFail, "recovered_restart": recoveredRestartDoesNotFail,
		"autoscaler": autoscalerWaitDoesNotFail, "invalid_annotation": invalidAnnotationDeploysNothing,
		"account_policy": accountPolicyFailsStage, "log_lines": logLinesStayInStage,
		"custom_resource_ready": customResourceBecomesReady, "custom_resource_stalled": customResourceStalls,
		"custom_resource_rule": customResourceFollowsRule, "custom_resource_default": customResourceHasNoOptIn,
		"history_by_execution": historyByExecution, "rerun": rerunGetsTheFullLimit,
	}
	for _, cause := range failureCauses() {
		runs[cause.name] = cause.run
	}
	table := newResultTable(t, "agent", "group")
	slots := make(chan struct{}, *maxConcurrentCases)
	var cases sync.WaitGroup
	start := func(name, kind string, run func(*testCase), account string, members ...int) {
		cases.Go(func() {
			t.Run(name+"/"+kind, func(t *testing.T) {
				slots <- struct{}{}
				defer func() { <-slots }()
				table.record(t, name, kind)
				run(s.newCase(t, account, members...))
			})
		})
	}
	for name, run := range runs {
		start(name, "agent", run, s.clusters[third].account, third)
		start(name, "group", run, defaultGroup, canary, second, third)
	}
	start("equal_reasons", "group", equalReasonsAreFolded, defaultGroup, canary, second, third)
	cases.Wait()
}

// applyHealthPolicy changes the configuration of the running bridge until the test ends. The account of the second
// cluster gets a policy with failAfter and log lines, and the widgets of ruleGroup get a rule.
func (s *suite) applyHealthPolicy(t *testing.T) {
	t.Helper()
	file := filepath.Join(s.env.Dir(), "bridge-0", "fairlead-bridge.yml")
	original, err := os.ReadFile(file)
	must.NoError(t, err)
	config := object{}
	must.NoError(t, yaml.Unmarshal(original, &config))
	config["accounts"] = object{"policies": []object{{
		"accounts": []string{s.clusters[second].account}, "health": object{"failAfter": failAfter, "logLines": 5},
	}}}
	var rules []object
	for _, account := range []string{s.clusters[third].account, defaultGroup} {
		rules = append(rules, object{
			"apiGroup": ruleGroup(account), "kind": "Widget", "wait": true,
			"healthy": "status.phase == 'Up'", "failed": "status.phase == 'Broken'",
		})
	}
	config["health"] = object{"rules": rules}
	changed, err := yaml.Marshal(config)
	must.NoError(t, err)

	reload := func(content []byte) {
		awaitLogLine(t, s.env.Bridges[0].Log, "policies reloaded", func() {
			must.NoError(t, os.WriteFile(file, content, 0o600))
		})
	}
	t.Cleanup(func() { reload(original) })
	reload(changed)
}

// awaitLogLine runs an action, and waits until a log file has one more occurrence of text than before.
func awaitLogLine(t *testing.T, file, text string, action func()) {
	t.Helper()
	count := func() int {
		log, err := os.ReadFile(file)
		must.NoError(t, err)
		return strings.Count(string(log), text)
	}
	before := count()
	action()
	must.Eventually(t, *caseTimeout, fmt.Sprintf("%s has %q", file, text), func() bool { return count() > before })
}

func (o object) withAnnotation(name, value string) object {
	return o.with(object{name: value}, "metadata", "annotations")
}

func (o object) failingAfter(limit string) object {
	return o.withAnnotation("fairlead.io/fail-after", limit)
}

// withContainer sets fields of a workload's only container.
func (o object) withContainer(fields object) object {
	o.at("spec", "template", "spec")["containers"].([]object)[0].with(fields)
	return o
}

// lastMember returns the member in which a group case fails, if the members can differ.
func (c *testCase) lastMember() int { return c.members[len(c.members)-1] }

func (c *testCase) earlierMembers() []int { return c.members[:len(c.members)-1] }

// manifestStatus is the status of a resource in Clouddriver's response.
type manifestStatus struct {
	Stable, Failed struct {
		State   bool
		Message string
	}
}

// readStatus returns Clouddriver's status of a resource in the namespace of the case, such as "deployment web".
func (c *testCase) readStatus(ctx context.Context, rest *testenv.REST, account, name string) (manifestStatus, error) {
	var manifest struct{ Status manifestStatus }
	path := "/manifests/" + account + "/" + c.namespace + "/" + strings.ReplaceAll(name, " ", "%20")
	err := rest.Get(ctx, path+"?includeEvents=false", &manifest)
	return manifest.Status, err
}

// awaitDetails waits until the details of a running pipeline's first stage match a pattern. These are its context or,
// for a group, the view of Deck's Rollout tab.
func (c *testCase) awaitDetails(id, pattern string) {
	c.t.Helper()
	matcher := regexp.MustCompile(pattern)
	e, err := c.orca.Wait(c.ctx, id, func(e *orca.Execution) bool {
		var raw struct {
			Application string
			Stages      []struct {
				ID      string
				Context json.RawMessage
			}
		}
		if e.Finished() || c.orca.REST.Get(c.ctx, "/pipelines/"+id, &raw) != nil || len(raw.Stages) == 0 {
			return e.Finished()
		}
		details := raw.Stages[0].Context
		view := "/manifests/" + c.account + "/" + raw.Application + "/fairlead-rollout_" + id + "_" + raw.Stages[0].ID
		return (!c.isGroup() || c.newClient().Get(c.ctx, view, &details) == nil) && matcher.Match(details)
	})
	if err != nil || e.Finished() {
		c.t.Fatalf("want a running stage whose details match %q, got %v: %v", pattern, e, err)
	}
}

// awaitState waits until the namespace in cluster n has all of the lines, among others.
func (c *testCase) awaitState(n int, lines ...string) {
	c.t.Helper()
	must.NoError(c.t, testenv.Wait(c.ctx, func(ctx context.Context) error {
		state, err := c.readState(ctx, n)
		all := strings.Join(append(state.resources, state.pods...), "\n") + "\n"
		for _, line := range lines {
			if err == nil && !strings.Contains(all, line+"\n") {
				err = fmt.Errorf("cluster %s does not have %q:\n%s", c.clusters[n].account, line, all)
			}
		}
		return err
	}))
}
