package group

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/goleak"

	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/bridge/internal/identity"
	"github.com/fairlead/fairlead/bridge/internal/kube"
	"github.com/fairlead/fairlead/bridge/internal/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/readiness"
	"github.com/fairlead/fairlead/bridge/internal/store"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fixture simulates a bridge's environment: the accounts, their clusters and the database.
type fixture struct {
	accounts []call.Account
	loading  bool // true while the bridge has not loaded all accounts
	specs    []groupspec.Spec
	// intercept can replace a member's response. If it returns neither an outcome nor an error, the fake cluster
	// responds.
	intercept func(member string, op *linkv1.Operation) (*linkv1.Outcome, string, error)
	// policies has the health settings of the members that do not use the defaults.
	policies map[string]readiness.Policy

	mu sync.Mutex
	fakeDatabase
	clusters map[string]*fakeCluster
	frozen   map[string]string
	// operations is the operation history, oldest first.
	operations []store.Operation
	// These are the counts that the circuit breaker reads, and the number of times that it was reset.
	changedAccounts, failingAccounts, breakerResets int
	// changed lists the members that received a change, in order, and dryRuns lists the members that received a dry
	// run.
	changed, dryRuns []string
}

// newFixture returns a fixture with the accounts shop-00, shop-01 and so on, and a group that contains all of them.
func newFixture(accounts int) *fixture {
	w := &fixture{
		specs: []groupspec.Spec{{Name: "shops", Accounts: []string{"shop-*"},
			Waves: []groupspec.Wave{{Accounts: 1}, {Share: 0.1}}}},
		clusters: map[string]*fakeCluster{}, frozen: map[string]string{},
		fakeDatabase: fakeDatabase{
			journal: map[string]*journalRow{}, parts: map[string][]store.LegacyMemberResult{},
			polls: map[string]time.Time{}, desired: map[[2]string]store.GroupObject{},
			previous: map[string]store.PreviousState{}, deliveries: map[string][]byte{},
		},
	}
	for range accounts {
		w.addMember()
	}
	return w
}

func (w *fixture) addMember() {
	name := fmt.Sprintf("shop-%02d", len(w.accounts))
	w.accounts = append(w.accounts, call.Account{Declaration: &linkv1.Account{Name: name}})
	w.clusters[name] = newFakeCluster()
}

// withFixture runs a test with a fake clock. The group has three members, one in each wave, and checks their health.
func withFixture(t *testing.T, test func(t *testing.T, w *fixture)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := newFixture(3)
		w.specs[0].Waves, w.specs[0].ReadinessTimeout = []groupspec.Wave{{Accounts: 1}, {Accounts: 2}}, time.Minute
		test(t, w)
		w.expectReasonCodes(t)
	})
}

// runWithFixture is like withFixture, but runs a subtest.
func runWithFixture(t *testing.T, name string, test func(t *testing.T, w *fixture)) {
	t.Helper()
	t.Run(name, func(t *testing.T) { withFixture(t, test) })
}

var allVisible = identity.FullVisibility()

var errCrashed = errors.New("the bridge has crashed")

// fakeBridge is one process's connection to the fixture. After a crash, it reaches neither members nor the database.
type fakeBridge struct {
	*fixture

	// crashAfter is the number of the call after whose effect the bridge crashes, or 0.
	calls, crashAfter int
	dead              bool
	cancel            func()
}

func (b *fakeBridge) countCall() {
	if b.calls++; b.calls == b.crashAfter {
		b.crash()
	}
}

func (b *fakeBridge) crash() {
	b.dead = true
	b.cancel()
}

func (b *fakeBridge) crashErr() error {
	if b.dead {
		return errCrashed
	}
	return nil
}

// newCrashableBridge returns a bridge, and a context that is canceled when the bridge crashes.
func (w *fixture) newCrashableBridge(t *testing.T) (*fakeBridge, context.Context) {
	ctx, cancel := context.WithCancel(t.Context())
	t.Cleanup(cancel)
	return &fakeBridge{fixture: w, cancel: cancel}, ctx
}

// groups starts a new bridge.
func (w *fixture) groups() *Groups { return (&fakeBridge{fixture: w}).groups() }

func (b *fakeBridge) groups() *Groups {
	return b.groupsWithMetrics(prometheus.NewRegistry())
}

func (b *fakeBridge) groupsWithMetrics(metrics *prometheus.Registry) *Groups {
	log := slog.New(slog.DiscardHandler)
	return New(Options{
		Directory: &registry.Directory{
			Accounts: b,
			Specs:    b.currentSpecs,
		},
		Members: member.PoolOptions{
			Runner: b,
			AgentProcessIDs: func(account string) (processes []string) {
				b.withLock(func() { processes = strings.Fields(b.clusters[account].process) })
				return processes
			},
			AgentCapabilities: func(account string) (levels []link.Capability) {
				b.withLock(func() { levels = b.clusters[account].capabilities })
				return levels
			},
		},
		Breaker:      registry.NewCircuitBreaker(b, func() int { return 20 }, metrics, log),
		Journal:      b,
		DesiredState: b,
		Audit:        b,
		Encrypter:    noopEncrypter{},
		TaskLeases:   fakeTaskLeases{},
		DescribeFreeze: func(name string) (freeze string) {
			b.withLock(func() { freeze = b.frozen[name] })
			return freeze
		},
		HealthPolicy: func(account string) readiness.Policy { return b.policies[account] },
		BridgeName:   "bridge",
		Metrics:      metrics,
		Log:          log,
	})
}

func (w *fixture) withLock(fn func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	fn()
}

func (w *fixture) CountFailingAccounts(context.Context, time.Duration) (changed, failing int, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.changedAccounts, w.failingAccounts, nil
}

func (w *fixture) ResetCircuitBreaker(context.Context, string) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.changedAccounts, w.failingAccounts, w.breakerResets = 0, 0, w.breakerResets+1
	return nil
}

// currentSpecs returns a copy, so that a test can change a group while a rollout runs.
func (w *fixture) currentSpecs() (specs []groupspec.Spec) {
	w.withLock(func() { specs = slices.Clone(w.specs) })
	return specs
}

func (w *fixture) List() (accounts []call.Account, complete bool) {
	w.withLock(func() { accounts, complete = slices.Clone(w.accounts), !w.loading })
	return accounts, complete
}

func (w *fixture) IsComplete() bool { return !w.loading }

func (w *fixture) Find(_ context.Context, name string) (call.Account, bool) {
	accounts, _ := w.List()
	i := slices.IndexFunc(accounts, func(a call.Account) bool { return a.Declaration.GetName() == name })
	if i < 0 {
		return call.Account{}, false
	}
	return accounts[i], true
}

func (w *fixture) BlockNewAccounts(context.Context, func([]call.Account) error) error { return nil }

func (w *fixture) ListChanges(uint64) call.AccountChanges { panic("rollouts do not list changes") }

func (w *fixture) Changed() <-chan struct{} { return nil }

// Run sends an operation to a member's agent.
func (b *fakeBridge) Run(ctx context.Context, member string, op *linkv1.Operation, opts call.Options,
	output io.Writer) (outcome *linkv1.Outcome, err error) {
	if outcome, err = b.admit(ctx, member, op, opts); outcome != nil || err != nil {
		return outcome, err
	}
	var text string
	if b.intercept != nil {
		outcome, text, err = b.intercept(member, op)
	}
	if outcome == nil && err == nil {
		outcome = b.outageOutcome(ctx, member)
	}
	if outcome == nil && err == nil {
		err = b.awaitVersion(ctx, member, op.GetGet())
	}
	b.withLock(func() {
		if outcome == nil && err == nil {
			outcome, text = b.clusters[member].run(op)
		}
		if b.countCall(); b.dead {
			outcome, err = nil, errCrashed
		}
	})
	_, _ = io.WriteString(output, text)
	return outcome, err
}

// admit records an operation. It returns an outcome or an error if the agent does not run it.
func (b *fakeBridge) admit(ctx context.Context, member string, op *linkv1.Operation,
	opts call.Options) (outcome *linkv1.Outcome, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch c, id := b.clusters[member], opts.OperationID; {
	case b.dead || ctx.Err() != nil:
		err = cmp.Or(b.crashErr(), ctx.Err())
	case c.disconnected:
		err = disconnectedError{}
	case op.GetRehearsal() != nil:
		b.dryRuns = append(b.dryRuns, member)
	case opts.IsMutation && id != "" && c.ledger[id]:
		outcome = &linkv1.Outcome{State: linkv1.Outcome_STATE_RESULT_LOST}
	case opts.IsMutation:
		b.changed, c.ledger[id] = append(b.changed, member), true
	}
	return outcome, err
}

// awaitVersion delays a Get that waits for another resourceVersion.
func (w *fixture) awaitVersion(ctx context.Context, member string, get *linkv1.Get) error {
	w.mu.Lock()
	version, updated := fmt.Sprint(w.clusters[member].version), w.clusters[member].updated
	w.mu.Unlock()
	if get.GetWaitAfterVersion() != version {
		return nil
	}
	select {
	case <-updated:
	case <-time.After(time.Duration(get.GetWaitMs()) * time.Millisecond):
	case <-ctx.Done():
	}
	return ctx.Err()
}

func doneOutcome() *linkv1.Outcome { return &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE} }

// serverError returns the outcome of a request that the API server rejected.
func serverError(reason, message string) *linkv1.Outcome {
	code := map[string]uint32{"Forbidden": 403, "NotFound": 404, "AlreadyExists": 409, "Invalid": 422}[reason]
	return &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE, Failures: []*linkv1.Failure{{
		Cause: linkv1.Failure_CAUSE_SERVER, Reason: reason, Message: message, Code: cmp.Or(code, 500)}}}
}

// run runs an operation on the group, and returns its standard output and its error message.
func (w *fixture) run(t *testing.T, op *linkv1.Operation, mutation bool) (output, problem string) {
	t.Helper()
	return runOn(t.Context(), w.groups(), op, mutation)
}

func runOn(ctx context.Context, g *Groups, op *linkv1.Operation, mutation bool) (output, problem string) {
	return runWithOptions(ctx, g, op, call.Options{IsMutation: mutation})
}

// fromOldPlugin has the options of a change from a plugin that sends single commands.
var fromOldPlugin = resumable(call.Resumption{SendToken: func(string) {}})

func resumable(r call.Resumption) call.Options { return call.Options{IsMutation: true, Resumption: r} }

func runWithOptions(ctx context.Context, g *Groups, op *linkv1.Operation, opts call.Options) (output, problem string) {
	defer time.Sleep(time.Millisecond) // The journal orders rollouts by the millisecond.
	var out bytes.Buffer
	outcome, err := g.Run(ctx, "shops", op, opts, &out)
	return out.String(), (&member.Result{Outcome: outcome, Err: err}).ErrorMessage(op)
}

// rollOut runs a stage and returns its error message.
func (w *fixture) rollOut(t *testing.T, s *stage) string {
	defer time.Sleep(time.Millisecond) // The journal orders rollouts by the millisecond.
	result, err := s.call(t.Context(), w.groups())
	if err != nil {
		return "the call failed: " + err.Error()
	}
	return result.GetError()
}

// mustRollOut runs a stage and fails the test unless the stage succeeds.
func (w *fixture) mustRollOut(t *testing.T, s *stage) {
	t.Helper()
	if problem := w.rollOut(t, s); problem != "" {
		t.Fatalf("the stage failed: %s", problem)
	}
}

// start runs a stage in the background for ten seconds. The channel receives its error message.
func (w *fixture) start(t *testing.T, s *stage) <-chan string {
	ended := make(chan string, 1)
	go func() { ended <- w.rollOut(t, s) }()
	time.Sleep(10 * time.Second)
	return ended
}

// edit changes a member's cluster directly.
func (w *fixture) edit(member string, change func(*fakeCluster)) {
	w.withLock(func() {
		change(w.clusters[member])
		w.clusters[member].bumpVersion()
	})
}

func (w *fixture) freeze(name string) { w.withLock(func() { w.frozen[name] = "frozen" }) }

func (w *fixture) setBehavior(member, image string) {
	w.edit(member, func(c *fakeCluster) { c.behavior = image })
}

func (w *fixture) setConnected(member string, connected bool) {
	w.edit(member, func(c *fakeCluster) { c.disconnected = !connected })
}

// kubectl runs commands on a member's own account, or on every member for "*".
func (w *fixture) kubectl(member string, commands ...command) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for name, c := range w.clusters {
		if member != "*" && member != name {
			continue
		}
		writes := c.writes
		for _, command := range commands {
			if outcome, _ := c.run(command.op()); len(outcome.GetFailures()) > 0 {
				panic(outcome.String())
			}
		}
		c.writes = writes
	}
}

// expect compares a field of one object in all members with a list. "-" means that the object is missing.
func (w *fixture) expect(t *testing.T, key, want string, field func(kube.Object) any) {
	t.Helper()
	w.mu.Lock()
	defer w.mu.Unlock()
	var got []string
	for _, name := range registry.AccountNames(w.accounts) {
		value := "-"
		if o := w.clusters[name].objects[key]; o != nil {
			value = fmt.Sprint(field(o))
		}
		got = append(got, value)
	}
	if strings.Join(got, " ") != want {
		t.Errorf("%s: got %v, want [%s]", key, got, want)
	}
}

func imageField(o kube.Object) any { return o.NestedObject("spec", "template")["image"] }

func argsField(o kube.Object) any { return o.NestedObject("spec", "template")["args"] }

func replicasField(o kube.Object) any { return o.NestedObject("spec")["replicas"] }

func dataField(o kube.Object) any { return o.NestedObject("data")["a"] }

func expectText(t *testing.T, got string, wants ...string) {
	t.Helper()
	for _, want := range wants {
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

var applyOp = &linkv1.Operation{Operation: &linkv1.Operation_Apply{Apply: &linkv1.Apply{
	Manifests: []byte(`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"a"}}`)}}}

// disconnectedError is an error that guarantees that the operation did not start.
type disconnectedError struct{}

func (disconnectedError) Error() string { return "its agent is not connected" }

func (disconnectedError) NotStarted() bool { return true }

// rejectDryRuns makes a member reject every dry run.
func (w *fixture) rejectDryRuns(rejecting string) {
	w.intercept = func(member string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
		if member == rejecting && op.GetRehearsal() != nil {
			return serverError("Forbidden", "exceeded quota"), "", nil
		}
		return nil, "", nil
	}
}

// failQueries makes the named queries, or all queries, fail for a time.
func (w *fixture) failQueries(outage time.Duration, f fault, queries ...string) {
	until := time.Now().Add(outage)
	w.withLock(func() {
		w.fault = func(query string) fault {
			if time.Now().Before(until) && (len(queries) == 0 || slices.Contains(queries, query)) {
				return f
			}
			return noFault
		}
	})
}
