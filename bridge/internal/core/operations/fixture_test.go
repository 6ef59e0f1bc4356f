package operations

import (
	"context"
	"io"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/session/directory"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/logbuffer"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// waitTimeout limits every wait for a condition.
const waitTimeout = 30 * time.Second

// fixture is a router with a real registry, history and database. Tests play the agents by sending frames on their
// streams.
type fixture struct {
	*Router

	t         *testing.T
	db        *storetest.DB
	store     *store.Store
	registry  *accounts.Registry
	directory *directory.Directory
	log       *logbuffer.Buffer
}

type allowAll struct{}

func (allowAll) AgentKey() identity.AgentKey { return identity.AgentKey{} }
func (allowAll) ManagerPatterns() []string   { return nil }
func (allowAll) TeamPatterns() []string      { return nil }
func (allowAll) DenialReason(string) string  { return "" }

func (allowAll) Subject() string { return "everyone" }

// newFixture returns a fixture with the accounts "a" and "b".
func newFixture(t *testing.T, d *storetest.DB, agentWaitTimeout time.Duration) *fixture {
	t.Helper()
	w := &fixture{t: t, db: d, store: d.Open(t), log: &logbuffer.Buffer{}}
	w.directory = directory.New(directory.Options{Store: w.store, BridgeName: "bridge", Version: "1",
		Log: w.log.Logger()})
	w.registry = accounts.New(accounts.Options{Store: w.store, Directory: w.directory,
		ApplicationsTable: "cats_v1_applications", ClustersTable: "cats_v1_clusters", Log: w.log.Logger()})
	history := NewHistory(w.store, "bridge", time.Hour, w.log.Logger())
	var err error
	if w.Router, err = New(Config{AgentWaitTimeout: agentWaitTimeout, Accounts: w.registry, History: history,
		Log: w.log.Logger()}); err != nil {
		t.Fatal(err)
	}
	runInBackground(t, w.directory.Run, w.registry.Run, history.Run, w.RunTimers)
	must.Eventually(t, waitTimeout, "the registry is complete", w.registry.IsComplete)
	if _, err := w.registry.Declare(t.Context(), &linkv1.Agent{Name: "agent"}, allowAll{}, nil,
		[]*linkv1.Account{{Name: "a"}, {Name: "b"}}); err != nil {
		t.Fatal(err)
	}
	return w
}

// runInBackground runs the components until stop is called or the test ends.
func runInBackground(t *testing.T, components ...func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
	var wg sync.WaitGroup
	for _, run := range components {
		wg.Go(func() {
			if err := run(ctx); err != nil {
				t.Error(err)
			}
		})
	}
	stop = func() {
		cancel()
		wg.Wait()
	}
	t.Cleanup(stop)
	return stop
}

// fakeAgent plays the agent on one session's stream.
type fakeAgent struct {
	*Stream

	t *testing.T
}

func (w *fixture) connect(session, instance string, names ...string) fakeAgent {
	w.t.Helper()
	a := fakeAgent{w.OpenStream(session, instance, link.Current), w.t}
	a.AgentName = "agent"
	w.directory.AddSession(session, &linkv1.Agent{Name: "agent", Instance: instance}, identity.Identity{},
		func(string) {})
	for _, name := range names {
		w.AddRoute(session, name, true)
		w.directory.AddSessionAccount(session, name)
	}
	return a
}

// nextFrame waits for the next frame.
func (a fakeAgent) nextFrame(what string) *linkv1.OperationDown {
	a.t.Helper()
	timeout := time.After(waitTimeout)
	for {
		if f := a.NextFrame(); f != nil {
			return f
		}
		select {
		case <-a.FrameReady:
		case <-timeout:
			a.t.Fatalf("timed out waiting for %s", what)
		}
	}
}

func (a fakeAgent) expectStart(what string) (id string, start *linkv1.Start) {
	a.t.Helper()
	f := a.nextFrame(what)
	if f.GetStart() == nil {
		a.t.Fatalf("got %v instead of %s", f, what)
	}
	return f.GetId(), f.GetStart()
}

func (a fakeAgent) send(frame *linkv1.OperationUp) {
	a.t.Helper()
	if err := a.HandleFrame(frame); err != nil {
		a.t.Fatal(err)
	}
}

func (a fakeAgent) sendOutput(id string, offset int, data []byte) {
	a.t.Helper()
	a.send(&linkv1.OperationUp{Id: id,
		Frame: &linkv1.OperationUp_Output{Output: &linkv1.Output{Offset: uint64(offset), Data: data}}})
}

func (a fakeAgent) sendOutcome(id string, o *linkv1.Outcome) {
	a.t.Helper()
	a.send(&linkv1.OperationUp{Id: id, Frame: &linkv1.OperationUp_Outcome{Outcome: o}})
	if f := a.nextFrame("received"); f.GetId() != id || f.GetReceived() == nil {
		a.t.Errorf("after the outcome of %s: %v", id, f)
	}
}

func newGet(name string) *linkv1.Operation {
	return &linkv1.Operation{Operation: &linkv1.Operation_Get{Get: &linkv1.Get{Kind: "pod", Namespace: "n",
		Name: name}}}
}

func doneOutcome() *linkv1.Outcome {
	return &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE, DurationMs: 5}
}

// runResult holds the return values of Run.
type runResult struct {
	outcome *linkv1.Outcome
	err     error
}

// runAsync runs an operation in a new goroutine.
func (w *fixture) runAsync(ctx context.Context, account string, op *linkv1.Operation, opts call.Options,
	output io.Writer) <-chan runResult {
	ended := make(chan runResult, 1)
	go func() {
		outcome, err := w.Run(ctx, account, op, opts, output)
		ended <- runResult{outcome, err}
	}()
	return ended
}

// asRead and asMutation are the options of ordinary operations.
var asRead, asMutation = call.Options{}, call.Options{IsMutation: true}
