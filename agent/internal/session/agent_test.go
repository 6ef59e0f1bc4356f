package session

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/internal/cluster"
	"github.com/fairlead/fairlead/internal/testing/logbuffer"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// fakeBackend holds the scripted behavior of a fake cluster and a fake executor.
type fakeBackend struct {
	sink     chan cluster.Sink
	policies chan *linkv1.CachePolicy
	fetch    func(ctx context.Context, t cats.Type, keys []cats.Key,
		each func(cats.Key, map[string]any, error) error) error
	run func(ctx context.Context, op *linkv1.Operation, output io.Writer) *linkv1.Outcome
	// standbyCalls receives the arguments of SetStandby. listDuration is the result of ListDuration.
	standbyCalls chan bool
	listDuration time.Duration
	// catchUpErr is the result of CatchUp, and listFailures is the result of Relist.
	catchUpErr   error
	listFailures []*linkv1.ListFailure
}

type fakeCluster struct{ *fakeBackend }

func (s fakeCluster) Run(ctx context.Context, sink cluster.Sink) error {
	s.sink <- sink
	<-ctx.Done()
	return nil
}

func (s fakeCluster) Fetch(ctx context.Context, t cats.Type, keys []cats.Key,
	each func(cats.Key, map[string]any, error) error) error {
	return s.fetch(ctx, t, keys, each)
}

func (s fakeCluster) SetCachePolicy(policy *linkv1.CachePolicy) {
	if s.policies != nil {
		s.policies <- policy
	}
}

func (fakeCluster) SetOtherReplicaCaches(bool) {}

func (s fakeCluster) Relist(context.Context, cats.Type) []*linkv1.ListFailure { return s.listFailures }

func (s fakeCluster) SetStandby(standby bool) {
	if s.standbyCalls != nil {
		s.standbyCalls <- standby
	}
}

func (s fakeCluster) ListDuration() (time.Duration, bool) { return s.listDuration, s.listDuration != 0 }

func (s fakeCluster) CatchUp(context.Context, cats.Type, time.Time) error { return s.catchUpErr }

func (fakeCluster) Status() cluster.Status { return cluster.Status{} }

type fakeExecutor struct{ *fakeBackend }

func (s fakeExecutor) Run(ctx context.Context, op *linkv1.Operation, output io.Writer) *linkv1.Outcome {
	return s.run(ctx, op, output)
}

// testAgent is a running session with one account, "a".
type testAgent struct {
	*Session
	*fakeBackend

	t    *testing.T
	log  *logbuffer.Buffer
	stop context.CancelFunc
	done chan error
}

func startAgent(t *testing.T, address string, edit func(*Config, *fakeBackend)) *testAgent {
	t.Helper()
	a := &testAgent{t: t, log: &logbuffer.Buffer{}, done: make(chan error, 1),
		fakeBackend: &fakeBackend{sink: make(chan cluster.Sink, 1)}}
	cfg := Config{Address: address, Plaintext: true, NoProxy: true, EnrollmentToken: func() (string, error) {
		return "flt_of_the_test", nil
	},
		Backoff: Backoff{MaxReconnectDelay: time.Millisecond, BaseDelay: time.Millisecond,
			MaxDelay: 5 * time.Millisecond, Multiplier: 2},
		AgentInfo: &linkv1.Agent{Instance: "instance", Name: "agent"},
		Log:       slog.New(slog.NewTextHandler(a.log, &slog.HandlerOptions{Level: slog.LevelDebug}))}
	if edit != nil {
		edit(&cfg, a.fakeBackend)
	}
	var err error
	a.Session, err = New(cfg,
		[]Account{{Declaration: &linkv1.Account{Name: "a"}, Inventory: cats.NewInventory("a", cats.Options{}),
			Cluster: fakeCluster{a.fakeBackend}, Executor: fakeExecutor{a.fakeBackend}}})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.WithoutCancel(t.Context()))
	a.stop = stop
	go func() { a.done <- a.Run(ctx) }()
	t.Cleanup(func() {
		a.shutdown()
		if strings.Contains(a.log.String(), "flt_of_the_test") || strings.Contains(a.log.String(), "secret-") {
			t.Error("a secret is in the log")
		}
		if t.Failed() {
			t.Log(a.log.String())
		}
	})
	return a
}

func (a *testAgent) shutdown() {
	a.t.Helper()
	a.stop()
	err := must.Receive(a.t, waitTimeout, "the agent to stop", a.done)
	if err != nil {
		a.t.Error(err)
	}
	a.done <- err
}

func newPod(name, note string) map[string]any {
	return map[string]any{"apiVersion": "v1", "kind": "Pod", "metadata": map[string]any{"name": name, "namespace": "n",
		"uid": name, "annotations": map[string]any{"note": note}}}
}

var errBroken = errors.New("broken on purpose")
