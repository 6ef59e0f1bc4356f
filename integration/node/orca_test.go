package node

import (
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/integration/internal/orca"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

var (
	runs     = flag.Int("runs", 1, "how often TestOrca deploys each workload to each target")
	raceRuns = flag.Int("race-runs", 20, "how often TestOrca deploys crash-1s to each single account")
)

// These are the targets of a stage.
const (
	builtInTarget = "built-in"
	agentTarget   = "agent"
	groupTarget   = "group"
)

const (
	application = "shop"
	// rollbackGroup differs from the group named groupTarget only in autoRollback.
	rollbackGroup = "group-with-rollback"
	// builtInTimeout ends the stage of a failing workload on a built-in account, which does not fail early.
	builtInTimeout = time.Minute
)

// stageRun is one run of a workload on a target.
type stageRun struct {
	workload

	target string
	number int
}

func (r stageRun) testName() string { return fmt.Sprintf("%s/%s/%d", r.Name, r.target, r.number) }

// TestOrca_ComparesAccounts prints a Markdown table. A built-in account's results for failing workloads are only
// reported.
func TestOrca_ComparesAccounts(t *testing.T) {
	s := newOrcaSuite(t)
	workloads := loadWorkloads(t, func(w workload) bool { return w.isIn("orca") || w.isIn("race") })
	var results report
	runConcurrently(t, planRuns(workloads), func(t *testing.T, r stageRun) {
		members, account := s.env.Clusters[:1], s.env.Clusters[0].Account
		switch {
		case r.target == builtInTarget:
			account = members[0].StockAccount
		case r.target == groupTarget && r.RollsBack > 0:
			members, account = s.env.Clusters, rollbackGroup
		case r.target == groupTarget:
			members, account = s.env.Clusters, groupTarget
		}
		c := s.newCase(t, r.workload, members)
		v := c.deployWithOrca(account)
		results.add(r, v, c.cause(v))
		switch {
		case r.target == groupTarget:
			c.expectRollout(v)
		case r.Reason == "", r.target == agentTarget && !(r.NeedsSoak && v.green):
			c.expectReason(v)
		}
	})
	fmt.Print(results.markdown(workloads))
}

// planRuns alternates between the targets, so that all of them run under the same load.
func planRuns(workloads []workload) (planned []stageRun) {
	for number := 1; number <= max(*runs, *raceRuns); number++ {
		for _, w := range slices.Backward(workloads) { // The healthy workloads take longest.
			for _, target := range []string{groupTarget, agentTarget, builtInTarget} {
				limit := *runs
				if w.isIn("race") && target != groupTarget {
					limit = *raceRuns
				}
				if number <= limit {
					planned = append(planned, stageRun{w, target, number})
				}
			}
		}
	}
	return planned
}

func newOrcaSuite(t *testing.T) *suite {
	s := newSuite(t, testenv.Options{Cluster: testenv.NodeCluster, Clusters: 3, Stock: true, Orca: true,
		Configure: func(config object) {
			// No stage reads the cache, and a caching cycle of a built-in account runs kubectl for every namespace.
			for _, account := range config["kubernetes"].(object)["accounts"].([]any) {
				account.(object)["cacheThreads"] = 0
			}
		}})
	s.createGroup(t, groupTarget, s.env.Clusters, workload{})
	s.createGroup(t, rollbackGroup, s.env.Clusters, workload{RollsBack: 1})
	s.awaitAccounts(t, groupTarget, rollbackGroup)
	return s
}

func (s *suite) awaitAccounts(t *testing.T, names ...string) {
	must.NoError(t, orca.AwaitAccess(must.Context(t, caseTimeout), s.env.RESTAs(testenv.DeveloperUser), application,
		names...))
}

// deployWithOrca runs a pipeline with one Deploy (Manifest) or Run Job stage.
func (c *testCase) deployWithOrca(account string) verdict {
	stage := object{"type": "deployManifest", "manifests": []any{c.resource}, "moniker": object{"app": application}}
	if c.Kind == "Job" {
		stage = object{"type": "runJobManifest", "alias": "runJob", "manifest": c.resource,
			"application": application, "credentials": account}
	}
	stage["account"], stage["cloudProvider"], stage["source"] = account, "kubernetes", "text"
	if account == c.members[0].StockAccount && c.Reason != "" {
		stage["stageTimeoutMs"] = builtInTimeout.Milliseconds()
	}
	client := orca.NewClient(c.env)
	return c.observe(func() (bool, string) {
		id, err := client.Start(c.ctx, application, c.id, stage)
		must.NoError(c.t, err)
		e, err := client.Wait(c.ctx, id, (*orca.Execution).Finished)
		must.NoError(c.t, err)
		return e.Status == orca.Succeeded, e.ErrorText()
	})
}
