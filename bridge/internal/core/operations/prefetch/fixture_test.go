package prefetch_test

import (
	"context"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/healthcheck"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/kubectl"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/prefetch"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/testing/must"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// roundTrip is the fake time that every operation takes, so the elapsed time counts serial round trips exactly.
const roundTrip = 80 * time.Millisecond

// fakeStage plays the agent and the history for a stage of 20 manifests. Deploy and status reads use separate bridges.
type fakeStage struct {
	t          *testing.T
	prefetcher *prefetch.Prefetcher
	checker    *healthcheck.Checker
	objects    []kube.Ref
	account    string
	caller     call.Caller

	writeVersion           string
	versionErr, historyErr error
	maxOperations          uint32
	outcome                *linkv1.Outcome
	paddingBytes           int
	delay                  time.Duration
	// readyAt is when the ReplicaSets become ready.
	readyAt time.Time

	mu             sync.Mutex
	operationCount int
	start          time.Time
}

func withStage(t *testing.T, name string, test func(s *fakeStage)) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			s := &fakeStage{t: t, account: "prod", caller: call.Caller{User: "ann", Execution: "execution:stage:2"},
				outcome: &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE}, delay: roundTrip, start: time.Now()}
			for i := range 5 {
				for _, kind := range []string{"configMap", "secret", "service", "replicaSet"} {
					s.objects = append(s.objects, kube.Ref{Kind: kind, Namespace: "shop", Name: fmt.Sprint("app-", i)})
				}
			}

			opts := prefetch.Options{Runner: s, History: s,
				WriteVersion:  func(context.Context, string) (string, error) { return s.writeVersion, s.versionErr },
				MaxOperations: func(string) uint32 { return s.maxOperations }}
			s.prefetcher = prefetch.New(opts)
			s.checker = healthcheck.New(
				healthcheck.Options{Runner: s, Prefetcher: prefetch.New(opts), Metrics: prometheus.NewRegistry()})
			test(s)
		})
	})
}

func (s *fakeStage) Operations(_ context.Context, f store.OperationFilter) ([]store.Operation, error) {
	if f.Execution != "execution:stage" || f.Account != "prod" {
		return nil, nil
	}
	var writes []store.Operation
	for _, object := range s.objects {
		writes = append(writes, store.Operation{ObjectKeys: object.Key() + "\n"})
	}
	return writes, s.historyErr
}

func (s *fakeStage) Run(ctx context.Context, _ string, op *linkv1.Operation, _ call.Options,
	output io.Writer) (*linkv1.Outcome, error) {
	if op.GetCaller().GetUser() != s.caller.User || call.CallerOf(ctx) != s.caller {
		s.t.Errorf("%v does not run as %v", op, s.caller)
	}
	s.mu.Lock()
	s.operationCount++
	s.mu.Unlock()
	select {
	case <-time.After(s.delay):
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	typeFields := `"apiVersion":"v1","kind":"ConfigMap"`
	if op.GetGet().GetKind() == "replicaSet" {
		typeFields = `"apiVersion":"apps/v1","kind":"ReplicaSet"`
	}
	ready := 1
	if time.Now().Before(s.readyAt) {
		ready = 0
	}
	_, err := fmt.Fprintf(output, `{%s,"metadata":{"name":%q,"namespace":"shop","generation":1},%s"status":
		{"observedGeneration":1,"fullyLabeledReplicas":1,"readyReplicas":%d,"availableReplicas":%[4]d}}`,
		typeFields, op.GetGet().GetName(), strings.Repeat(" ", s.paddingBytes), ready)
	return s.outcome, err
}

func (s *fakeStage) callerContext() context.Context { return call.WithCaller(s.t.Context(), s.caller) }

func (s *fakeStage) parse(arguments string) *linkv1.Operation {
	op, _, err := kubectl.Parse(strings.Fields("-o json get "+arguments), nil)
	must.NoError(s.t, err)
	op.Caller = &linkv1.Caller{User: s.caller.User}
	return op
}

func (s *fakeStage) sendHint(versioned *bool) {
	hint := &clouddriverv1.DeployHint{Versioned: versioned}
	for _, object := range s.objects {
		metadata := map[string]any{"name": object.Name, "namespace": object.Namespace}
		if object.Kind == "replicaSet" {
			metadata["annotations"] = map[string]any{"strategy.spinnaker.io/versioned": "false",
				"strategy.spinnaker.io/use-source-capacity": "true"}
		}
		manifest, err := structpb.NewStruct(map[string]any{"kind": object.Kind, "metadata": metadata})
		must.NoError(s.t, err)
		hint.Manifests = append(hint.Manifests, manifest)
	}
	s.prefetcher.DeployTask(s.callerContext(), s.account, hint)
}

// expectResult makes a read of the deploy task, and checks whether the prefetcher serves it.
func (s *fakeStage) expectResult(arguments string, want bool) {
	s.t.Helper()
	ctx := s.callerContext()
	result := s.prefetcher.DeployTask(ctx, s.account, nil).Read(ctx, s.parse(arguments), nil)
	if got := result != nil; got != want {
		s.t.Errorf("get %s: has a result = %t, want %t", arguments, got, want)
	}
}

// poll reads statuses as Orca and the plugin do, and returns the objects that are still pending.
func (s *fakeStage) poll(objects []kube.Ref, holdTimeout time.Duration) (pending []kube.Ref) {
	for _, object := range objects {
		isPending := s.isPending(object, 0)
		if isPending && holdTimeout > 0 {
			isPending = s.isPending(object, holdTimeout)
		}
		if isPending {
			pending = append(pending, object)
		}
	}
	return pending
}

func (s *fakeStage) isPending(object kube.Ref, holdTimeout time.Duration) bool {
	var output strings.Builder
	op := s.parse(object.String() + " -n " + object.Namespace)
	_, health, err := s.checker.CheckHealth(s.callerContext(), s.account, op, holdTimeout, &output)
	must.NoError(s.t, err)
	if !strings.Contains(output.String(), object.Name) {
		s.t.Errorf("%s: got %s", object, &output)
	}
	return health != nil
}

// cost is what the agent has done.
type cost struct{ operations, roundTrips int }

// expectCost checks the cost since the last call or sleep.
func (s *fakeStage) expectCost(want cost) {
	s.t.Helper()
	got := cost{operations: s.operationCount, roundTrips: int(time.Since(s.start) / roundTrip)}
	if got != want {
		s.t.Errorf("got %+v, want %+v", got, want)
	}
	s.sleep(0)
}

func (s *fakeStage) sleep(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
	s.start = time.Now()
	s.operationCount = 0
}
