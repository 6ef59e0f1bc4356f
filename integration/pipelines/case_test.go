package pipelines

import (
	"context"
	"crypto/rand"
	"flag"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/fairlead/fairlead/integration/internal/orca"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

var (
	caseTimeout = flag.Duration("case-timeout", 5*time.Minute, "how long one case may take")
	// Cases mostly wait for Orca's next poll, so the limit does not depend on the number of cores as -parallel does.
	maxConcurrentCases = flag.Int("concurrent-cases", 12, "how many cases run at the same time")
)

// testCase is one case on one account, in its own namespace.
type testCase struct {
	*suite

	t         *testing.T
	ctx       context.Context
	account   string
	namespace string
	// members are the indexes of the clusters that the account deploys to.
	members []int
	// apiGroup, if set, replaces the API group that widgetGroup derives from the namespace.
	apiGroup string
}

func (s *suite) newCase(t *testing.T, account string, members ...int) *testCase {
	t.Helper()
	c := &testCase{suite: s, t: t, ctx: must.Context(t, *caseTimeout), account: account, members: members}
	c.useNewNamespace()
	c.createNamespace(c.namespace, members...)
	return c
}

// useNewNamespace switches the case to a namespace that does not exist yet.
func (c *testCase) useNewNamespace() {
	c.namespace = "case-" + strings.ToLower(rand.Text()[:8])
	c.t.Logf("account %s, namespace %s", c.account, c.namespace)
}

func (c *testCase) createNamespace(name string, clusters ...int) {
	c.t.Helper()
	for _, n := range clusters {
		_, err := c.clusters[n].kube.CoreV1().Namespaces().Create(c.ctx,
			&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name}}, metav1.CreateOptions{})
		must.NoError(c.t, err)
	}
}

func (c *testCase) isGroup() bool { return len(c.members) > 1 }

// openGate lets the pods of gated workloads run in the given clusters.
func (c *testCase) openGate(clusters ...int) {
	c.t.Helper()
	for _, n := range clusters {
		c.labelNode(n, c.namespace, "open")
	}
}

// labelNode sets a label on one node of cluster n.
func (c *testCase) labelNode(n int, name, value string) {
	c.t.Helper()
	nodes := c.clusters[n].kube.CoreV1().Nodes()
	list, err := nodes.List(c.ctx, metav1.ListOptions{})
	must.NoError(c.t, err)
	_, err = nodes.Patch(c.ctx, list.Items[0].Name, types.MergePatchType,
		fmt.Appendf(nil, `{"metadata":{"labels":{%q:%q}}}`, name, value), metav1.PatchOptions{})
	must.NoError(c.t, err)
}

// start starts a pipeline and returns the ID of its execution. The pipeline is canceled if it outlives the case.
func (c *testCase) start(stages ...object) string {
	c.t.Helper()
	var plain []map[string]any
	for _, stage := range stages {
		plain = append(plain, stage)
	}
	id, err := c.orca.Start(c.ctx, application, c.t.Name(), plain...)
	must.NoError(c.t, err)
	c.t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
		defer cancel()
		e, err := c.orca.Get(ctx, id)
		if err == nil && !e.Finished() {
			err = c.orca.Cancel(ctx, id)
		}
		if err != nil {
			c.t.Errorf("cannot cancel execution %s: %v", id, err)
		}
	})
	return id
}

// awaitStatus waits for an execution to finish, and stops the case unless it has the wanted status.
func (c *testCase) awaitStatus(id, want string) *orca.Execution {
	c.t.Helper()
	e, err := c.orca.Wait(c.ctx, id, (*orca.Execution).Finished)
	must.NoError(c.t, err)
	if e.Status != want {
		c.t.Fatalf("want status %s, got %s", want, e)
	}
	return e
}

// runToSuccess runs a pipeline that must succeed.
func (c *testCase) runToSuccess(stages ...object) *orca.Execution {
	c.t.Helper()
	return c.awaitStatus(c.start(stages...), orca.Succeeded)
}

// runToFailure runs a pipeline with one stage that must fail.
func (c *testCase) runToFailure(stage object) *orca.Execution {
	c.t.Helper()
	return c.awaitStatus(c.start(stage), orca.Terminal)
}

// startBlocked starts a pipeline with one stage that deploys a gated Deployment. It returns when the canary has a
// pending pod with the image and Orca is polling the Clouddriver task.
func (c *testCase) startBlocked(stage object, image string) string {
	c.t.Helper()
	id := c.start(stage)
	e, err := c.orca.Wait(c.ctx, id, func(e *orca.Execution) bool {
		return e.Finished() || e.Stage(0).Context.LastTask.ID != ""
	})
	must.NoError(c.t, err)
	if e.Finished() {
		c.t.Fatalf("want a running pipeline, got %s", e)
	}
	must.NoError(c.t, testenv.Wait(c.ctx, func(ctx context.Context) error {
		state, err := c.readState(ctx, canary)
		if err == nil && !slices.ContainsFunc(state.pods, func(line string) bool {
			return strings.HasPrefix(line, "Pods "+image+" unready")
		}) {
			err = fmt.Errorf("the canary has no pending pod with image %s: %q", image, state.pods)
		}
		return err
	}))
	return id
}

func (c *testCase) cancel(id string) *orca.Execution {
	c.t.Helper()
	must.NoError(c.t, c.orca.Cancel(c.ctx, id))
	return c.awaitStatus(id, orca.Canceled)
}

// awaitTask waits until the Clouddriver task of the first stage has ended. After that, the stage changes no cluster.
// The requests have no execution ID, so they do not count as polls by Orca.
func (c *testCase) awaitTask(e *orca.Execution) *testenv.Task {
	c.t.Helper()
	id := e.Stage(0).Context.LastTask.ID
	if id == "" {
		c.t.Fatalf("the stage has no Clouddriver task: %s", e)
	}
	task, err := c.newClient().WaitTask(c.ctx, id)
	if err != nil {
		c.t.Fatalf("the Clouddriver task did not end although the pipeline is %s: %v", e.Status, err)
	}
	return task
}

// expectError asserts that the error of an execution matches a case-insensitive regular expression.
func (c *testCase) expectError(e *orca.Execution, pattern string) {
	c.t.Helper()
	if !regexp.MustCompile("(?i)" + pattern).MatchString(e.ErrorText()) {
		c.t.Errorf("want an error that matches %q, got %s", pattern, e)
	}
}

// expectMemberNamed asserts that the error of a group's execution names the account of cluster n.
func (c *testCase) expectMemberNamed(e *orca.Execution, n int) {
	c.t.Helper()
	if c.isGroup() {
		c.expectError(e, `\b`+c.clusters[n].account+`([^-\w]|$)`)
	}
}

// jobName returns the name of the Job that the first stage reports.
func (c *testCase) jobName(e *orca.Execution) string {
	c.t.Helper()
	names := e.Stage(0).Context.Jobs[c.namespace]
	if len(names) != 1 {
		c.t.Fatalf("want one Job, got %q in %s", names, e)
	}
	return strings.TrimPrefix(names[0], "job ")
}
