package group

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/goleak"

	"github.com/fairlead/fairlead/bridge/internal/operations"
	"github.com/fairlead/fairlead/bridge/internal/plugin"
	"github.com/fairlead/fairlead/bridge/internal/store"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// world is a registry and a runner that are fakes: clusters that fail when they are asked to.
type world struct {
	accounts []plugin.Account
	starting bool // the bridge does not know all accounts yet
	rules    []Rule
	// changed and failing accounts of the fleet; releases of the brake.
	fleet, failing, released int
	// answers is what a member says instead of that all is well.
	answers func(member string, op *linkv1.Operation) (*linkv1.Outcome, string, error)

	// away is what a bridge that dies does to its operations; processes are the agents', "1" where none is named.
	processes map[string]string

	mu sync.Mutex
	// ledger has the ids of changes that agents know, journal what the database has.
	ledger  map[string]bool
	journal map[string]store.GroupChange
	parts   map[string]map[string]string
	told    map[string]store.GroupObject
	// changed are the members that had a change, in order; rehearsed those that were asked before.
	changed, rehearsed []string
}

// newWorld has accounts shop-00 and so on, and a group of all of them.
func newWorld(accounts int) *world {
	w := &world{processes: map[string]string{}, ledger: map[string]bool{}, journal: map[string]store.GroupChange{},
		parts: map[string]map[string]string{}, told: map[string]store.GroupObject{}, rules: []Rule{{Name: "shops",
			Accounts: []string{"shop-*"}, Waves: []Wave{{Members: 1}, {Share: 0.1}}}}}
	for i := range accounts {
		w.accounts = append(w.accounts, plugin.Account{Declared: &linkv1.Account{Name: fmt.Sprintf("shop-%02d", i)}})
	}
	return w
}

func (w *world) groups() *Groups {
	log, metrics := slog.New(slog.DiscardHandler), prometheus.NewRegistry()
	return New(Options{
		Accounts: w,
		Runner:   w,
		Rules:    func() []Rule { return w.rules },
		Brake:    NewBrake(w, func() int { return 20 }, metrics, log),
		Journal:  w,
		Told:     w,
		Sealer:   plain{},
		Processes: func(account string) []string {
			w.mu.Lock()
			defer w.mu.Unlock()
			return []string{cmp.Or(w.processes[account], "1")}
		},
		Bridge:  "bridge",
		Metrics: metrics,
		Log:     log,
	})
}

func (w *world) FailingAccounts(context.Context, time.Duration) (changed, failing int, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.fleet, w.failing, nil
}

func (w *world) ReleaseBrake(context.Context, string) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.fleet, w.failing, w.released = 0, 0, w.released+1
	return nil
}

func (w *world) List() ([]plugin.Account, bool) { return w.accounts, !w.starting }

func (w *world) Find(_ context.Context, name string) (plugin.Account, bool) {
	i := slices.IndexFunc(w.accounts, func(a plugin.Account) bool { return a.Declared.GetName() == name })
	if i < 0 {
		return plugin.Account{}, false
	}
	return w.accounts[i], true
}

func (w *world) HoldNew(context.Context, func([]plugin.Account) error) error { return nil }

func (w *world) Changed() <-chan struct{} { return nil }

// Run notes who was asked for what.
func (w *world) Run(ctx context.Context, member string, op *linkv1.Operation, mutation bool,
	output io.Writer) (*linkv1.Outcome, error) {
	w.mu.Lock()
	id := operations.IDOf(ctx) + " at " + w.processes[member]
	switch {
	case op.GetRehearsal() != nil:
		w.rehearsed = append(w.rehearsed, member)
	case mutation && !w.ledger[id]:
		w.changed, w.ledger[id] = append(w.changed, member), true
	}
	w.mu.Unlock()
	if w.answers != nil {
		if outcome, text, err := w.answers(member, op); outcome != nil || err != nil {
			_, _ = io.WriteString(output, text)
			return outcome, err
		}
	}
	return done(), nil
}

func done() *linkv1.Outcome { return &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE} }

// refuses is what an API server says that does not do something.
func refuses(reason, message string) *linkv1.Outcome {
	return &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE, Failures: []*linkv1.Failure{{
		Cause: linkv1.Failure_CAUSE_SERVER, Reason: reason, Message: message}}}
}

// run gives the group an operation, and returns what Clouddriver would read: standard output, and what failed.
func (w *world) run(t *testing.T, op *linkv1.Operation, mutation bool) (output, problem string) {
	t.Helper()
	var out bytes.Buffer
	outcome, err := w.groups().Run(t.Context(), "shops", op, mutation, &out)
	return out.String(), (&answer{outcome: outcome, err: err}).problem(op)
}

var apply = &linkv1.Operation{Operation: &linkv1.Operation_Apply{Apply: &linkv1.Apply{
	Manifests: []byte(`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"a"}}`)}}}

// absentError proves that nothing began.
type absentError struct{}

func (absentError) Error() string    { return "its agent is not connected" }
func (absentError) NotStarted() bool { return true }
