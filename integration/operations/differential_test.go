package operations

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// minCases is the minimum number of cases that the suite must compare.
const minCases = 400

func TestCommands_MatchKubectl(t *testing.T) {
	c := newFixture(t)
	addLoggingNode(t, c.admin(t))
	t.Run("match the output and effects of kubectl", c.testCases)
	t.Run("stream a list of many objects", c.testLargeListStreams)
	t.Run("stream a long log", c.testLongLogStreams)
}

func (c *fixture) testCases(t *testing.T) {
	files := readCases(t, "testdata/cases")
	var compared atomic.Int64
	t.Run("cases", func(t *testing.T) {
		for name, steps := range files {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				c.runSteps(t, name, steps, &compared)
			})
		}
	})
	t.Logf("%d cases compared with kubectl", compared.Load())
	if n := compared.Load(); n < minCases && !t.Failed() {
		t.Errorf("%d cases are fewer than %d", n, minCases)
	}
}

// runSteps runs the steps of a case file in order, each on both sides.
func (c *fixture) runSteps(t *testing.T, name string, steps []step, compared *atomic.Int64) {
	namespaces := c.createNamespaces(t, name)
	for _, s := range steps {
		if s.account == "" {
			s.account = c.Clusters[0].Account
		}
		switch {
		case s.isCase():
			compared.Add(1)
			c.compare(t, s, namespaces)
		case s.name == "metrics":
			serveMetrics(t, c.admin(t))
		case s.name == "webhook":
			serveHangingWebhook(t, c.admin(t))
		case s.name == "soon" || s.name == "refusing":
			c.retryKubectlStep(t, s, namespaces)
		default:
			c.runKubectlStep(t, s, namespaces)
		}
	}
}

// createNamespaces creates one namespace for kubectl and one for Fairlead.
func (c *fixture) createNamespaces(t *testing.T, name string) [2]string {
	t.Helper()
	namespaces := [2]string{"stock" + name, "agent" + name}
	for _, namespace := range namespaces {
		c.admin(t)("", "create", "namespace", namespace)
		t.Cleanup(func() { c.admin(t)("", "delete", "namespace", "--wait=false", namespace) })
	}
	return namespaces
}

// admin returns a function that runs kubectl as administrator and fails the test on an error.
func (c *fixture) admin(t *testing.T) func(stdin string, arguments ...string) {
	return func(stdin string, arguments ...string) {
		t.Helper()
		// must work during cleanup, after t.Context ends
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		out, err := c.kubectl(ctx, c.Clusters[0].Account, arguments, stdin)
		if err != nil || out.exit != 0 {
			t.Fatalf("kubectl %s: %v %s", strings.Join(arguments, " "), err, out.stderr)
		}
	}
}

type runner func(ctx context.Context, account string, arguments []string, stdin string) (commandResult, error)

// runBothSides runs a step on both sides concurrently.
func (c *fixture) runBothSides(ctx context.Context, s step, namespaces [2]string,
	runners [2]runner) (out [2]commandResult, err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	var group errgroup.Group
	for i, run := range runners {
		group.Go(func() error {
			arguments, stdin := s.forSide(namespaces[i])
			if !s.isCase() {
				arguments = append([]string{"--namespace=" + namespaces[i]}, arguments...)
			}
			var err error
			out[i], err = run(ctx, s.account, arguments, stdin)
			return err
		})
	}
	return out, group.Wait()
}

// compare runs a case through kubectl and through Fairlead, and compares the results.
func (c *fixture) compare(t *testing.T, s step, namespaces [2]string) {
	t.Helper()
	if s.wantWarning != "" {
		arguments, stdin := s.forSide(namespaces[1])
		out, err := c.execute(t.Context(), s.account, arguments, stdin)
		if err != nil || out.exit != 0 || !strings.Contains(out.stderr, s.wantWarning) {
			t.Errorf("%s: %v, exit code %d, want it to be done with %q:\n%s", s, err, out.exit, s.wantWarning, out.stderr)
		}
		return
	}
	if s.wantRejection != "" {
		arguments, stdin := s.forSide(namespaces[1])
		out, err := c.execute(t.Context(), s.account, arguments, stdin)
		if err != nil || out.exit != 1 || out.stdout != "" || !strings.Contains(out.stderr, s.wantRejection) {
			t.Errorf("%s: %v, exit code %d, want it to be refused with %q:\n%s%s", s, err, out.exit, s.wantRejection,
				out.stdout, out.stderr)
		}
		return
	}
	out, err := c.runBothSides(t.Context(), s, namespaces, [2]runner{c.kubectl, c.execute})
	if err != nil {
		t.Errorf("%s: %v", s, err)
		return
	}
	if d := diffResults(s, out, namespaces); d != "" {
		t.Errorf("%s\n%s", s, d)
	}
}

// runKubectlStep runs a "given" or "then" step through kubectl on both sides.
func (c *fixture) runKubectlStep(t *testing.T, s step, namespaces [2]string) {
	t.Helper()
	out, err := c.runBothSides(t.Context(), s, namespaces, [2]runner{c.kubectl, c.kubectl})
	if err != nil {
		t.Fatalf("%s: %v", s, err)
	}
	if s.name == "then" {
		if d := diffResults(s, out, namespaces); d != "" {
			t.Errorf("%s: kubectl %s\n%s", s, strings.Join(s.arguments, " "), d)
		}
		return
	}
	for _, o := range out {
		if o.exit != 0 {
			t.Fatalf("%s: kubectl %s: %s", s, strings.Join(s.arguments, " "), o.stderr)
		}
	}
}

func (c *fixture) retryKubectlStep(t *testing.T, s step, namespaces [2]string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		out, err := c.runBothSides(ctx, s, namespaces, [2]runner{c.kubectl, c.kubectl})
		if err != nil {
			return err
		}
		if s.name == "refusing" {
			if out[0].exit == 0 || out[1].exit == 0 {
				return fmt.Errorf("%s: it still succeeds", s)
			}
			return nil
		}
		if d := diffResults(s, out, namespaces); d != "" {
			return fmt.Errorf("%s: kubectl %s\n%s", s, strings.Join(s.arguments, " "), d)
		}
		return nil
	}))
}

// rbacFixPattern matches the line that Fairlead adds to kubectl's message about a missing permission.
var rbacFixPattern = regexp.MustCompile(`Fix: grant that user the permission; .*\n$`)

// diffResults describes how the second result differs from the first. It returns "" if they match.
func diffResults(s step, out [2]commandResult, namespaces [2]string) string {
	var all strings.Builder
	if strings.Contains(out[0].stderr, `is forbidden: User "`) {
		out[1].stderr = rbacFixPattern.ReplaceAllString(out[1].stderr, "")
	}
	if out[0].exit != out[1].exit {
		fmt.Fprintf(&all, "exit code %d, kubectl's is %d\n", out[1].exit, out[0].exit)
	}
	if s.wantStderr != nil {
		if !strings.Contains(out[1].stderr, *s.wantStderr) || *s.wantStderr == "" && out[1].stderr != "" {
			fmt.Fprintf(&all, "standard error is %q, want %q in it (kubectl: %q)\n", out[1].stderr, *s.wantStderr,
				out[0].stderr)
		}
	} else if d := cmp.Diff(maskText(out[0].stderr, namespaces[0]), maskText(out[1].stderr, namespaces[1])); d != "" {
		fmt.Fprintf(&all, "standard error (- kubectl, + ours):\n%s", d)
	}
	var values [2]any
	for i := range values {
		var err error
		if values[i], err = maskOutput(out[i].stdout, namespaces[i], s); err != nil {
			return all.String() + err.Error()
		}
	}
	if d := cmp.Diff(values[0], values[1]); d != "" {
		fmt.Fprintf(&all, "standard output (- kubectl, + ours):\n%s", d)
	}
	return all.String()
}
