package problems

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

const (
	// detectionTimeout is the time in which a fault must be visible.
	detectionTimeout = time.Minute
	// clearingTimeout allows for an agent's longest retry delay, which is two minutes.
	clearingTimeout = 150 * time.Second
	// maxConcurrentRows keeps the number of problems below the limit at which the list only counts them.
	maxConcurrentRows = 10
)

// fault is a row that is ready to run.
type fault struct {
	inject, repair func()
	// subject is the name that the problem must contain. The default is account.
	subject string
	// account is the target of the row's pipelines. The default is the account of the row's agent, or mainAccount.
	account string
	// isBridgeDown is true if faultyBridge cannot show its status until the repair.
	isBridgeDown bool
}

// testCase is one run of a row.
type testCase struct {
	*installation

	t *testing.T
	// id makes the row's names unique. The names do not hint at the fault, because the cause is matched in the text.
	id      string
	account string
}

// runner runs rows in one installation.
type runner struct {
	in      *installation
	started atomic.Int32
	// reported has the wording of the problems that have already failed the test because they did not clear.
	reported map[string]bool
}

// runTogether runs the rows that -run selects, and then expects an installation without problems. Unlike t.Parallel,
// it is not limited by the number of cores.
func (r *runner) runTogether(t *testing.T, rows ...row) {
	before := r.started.Load()
	var group errgroup.Group
	group.SetLimit(maxConcurrentRows)
	for _, row := range rows {
		group.Go(func() error {
			t.Run(row.name, func(t *testing.T) {
				id := fmt.Sprintf("%02d", r.started.Add(1))
				(&testCase{installation: r.in, t: t, id: id, account: mainAccount}).runRow(row)
			})
			return nil
		})
	}
	_ = group.Wait()
	if r.started.Load() > before {
		r.expectNoProblems(t, clearingTimeout)
	}
}

func (r *runner) expectNoProblems(t *testing.T, timeout time.Duration) {
	var remaining []*adminv1.Finding
	if err := poll(timeout, func(ctx context.Context) error {
		found, err := r.in.checkAbsent(ctx, func(f *adminv1.Finding) bool { return !r.reported[wording(f.GetText())] })
		if ctx.Err() == nil {
			remaining = found
		}
		return err
	}); err != nil {
		t.Errorf("the installation has no fault, but %v", err)
	}
	for _, f := range remaining {
		r.reported[wording(f.GetText())] = true
	}
}

// checkAbsent returns the findings that match in any bridge's status, and an error unless there are none.
func (in *installation) checkAbsent(ctx context.Context,
	matches func(*adminv1.Finding) bool) (found []*adminv1.Finding, err error) {
	for _, bridge := range in.env.Bridges {
		findings, err := listProblems(ctx, bridge)
		if err != nil {
			return nil, err
		}
		found = append(found, slices.DeleteFunc(findings, func(f *adminv1.Finding) bool { return !matches(f) })...)
	}
	if len(found) > 0 {
		return found, fmt.Errorf("the bridges list:%s", describe(found...))
	}
	return nil, nil
}

func (c *testCase) runRow(row row) {
	f := row.prepare(c)
	account := cmp.Or(f.account, c.account)
	want := problem{code: row.code, subject: cmp.Or(f.subject, account), cause: row.cause}
	isClear := func(ctx context.Context) error {
		_, err := c.checkAbsent(ctx, func(f *adminv1.Finding) bool {
			return strings.Contains(f.GetText(), want.subject) ||
				want.subject == faultyBridge && f.GetReasonCode() == string(want.code)
		})
		return err
	}
	await(c.t, clearingTimeout, isClear)

	f.inject()
	// Later rows need a working installation, even if this one fails.
	repair := once(f.repair)
	defer repair()
	if row.code == "" {
		c.expectDeploy(account)
		c.t.Log("a pipeline succeeded despite the fault")
	} else {
		bridges := c.env.Bridges
		if f.isBridgeDown {
			bridges = bridges[:faultyReplica]
		}
		c.expectProblem(want, bridges)
	}

	repair()
	repairedAt := time.Now()
	if err := poll(clearingTimeout, isClear); err != nil {
		c.t.Fatalf("the problem did not clear %v", err)
	}
	c.t.Logf("cleared after %.0f s", time.Since(repairedAt).Seconds())
	c.expectDeploy(account)
}

func (c *testCase) expectDeploy(account string) {
	c.t.Helper()
	c.awaitListed(c.t, account)
	must.NoError(c.t, c.deploy(c.t.Context(), account, newService("web-"+c.id)))
}

// expectProblem waits until the CLI and the console of each bridge show a problem, and then checks the other views.
func (c *testCase) expectProblem(want problem, bridges []testenv.Bridge) {
	injectedAt := time.Now()
	found := make([]*adminv1.Finding, len(bridges))
	var group errgroup.Group
	for n, bridge := range bridges {
		name, want := fmt.Sprint("bridge-", n), want
		if want.subject == name {
			want.subject = "" // A bridge does not name itself.
		}
		group.Go(func() error {
			return poll(detectionTimeout, func(ctx context.Context) error {
				findings, err := listProblems(ctx, bridge)
				if err != nil {
					return err
				}
				if found[n], err = want.findIn(name, findings); err != nil {
					return err
				}
				return c.checkShown(ctx, bridge, want, found[n])
			})
		})
	}
	if err := group.Wait(); err != nil {
		c.t.Errorf("not detected %v", err)
		return
	}
	c.t.Logf("detected after %.0f s:%s", time.Since(injectedAt).Seconds(), describe(found[0]))
	if err := poll(detectionTimeout, func(ctx context.Context) error {
		return cmp.Or(c.checkGauge(ctx, found[0]), checkDoctor(ctx, c.env.Bridges[0], want, found[0]))
	}); err != nil {
		c.t.Errorf("the views disagree %v", err)
	}
}

// once is like sync.OnceFunc, which would turn a call of t.Fatal into a panic.
func once(action func()) func() {
	var done sync.Once
	return func() { done.Do(action) }
}
