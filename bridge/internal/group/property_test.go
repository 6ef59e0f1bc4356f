package group

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/kubectl"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/bridge/internal/group/revert"
	"github.com/fairlead/fairlead/bridge/internal/group/syncer"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/seed"
	"github.com/fairlead/fairlead/internal/testing/stagetest"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	defaultSequenceCount = 60
	// fakeReadinessTimeout is how long a crashing release takes to fail.
	fakeReadinessTimeout = 10 * time.Second
	// fakeRollbackTime is long enough for the bridge to find and finish an automatic rollback.
	fakeRollbackTime = time.Minute
)

// TestStages_KeepProperties runs the property test without processes: the code of this package with a fake clock, fake
// clusters, a fake database and a fake plugin. integration/convergence runs the same sequences on real API servers.
func TestStages_KeepProperties(t *testing.T) {
	for _, n := range seed.Consecutive(t, defaultSequenceCount) {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			t.Parallel()
			rerun := seed.Only(n) + " go test -count=1 ./bridge/internal/group -run TestStages_KeepProperties"
			synctest.Test(t, func(t *testing.T) {
				env := newFakeEnvironment(t)
				stagetest.Run(t, env, n, rerun)
				env.fixture.expectReasonCodes(t)
			})
		})
	}
}

// fakeEnvironment implements stagetest.Environment with one bridge and three fake clusters.
type fakeEnvironment struct {
	t       *testing.T
	ctx     context.Context
	fixture *fixture
	bridge  *Groups
	servers []*fakeAPIServer
}

func newFakeEnvironment(t *testing.T) *fakeEnvironment {
	e := &fakeEnvironment{t: t, ctx: call.WithCaller(t.Context(), call.Caller{User: "ada"}), fixture: newFixture(3)}
	accounts := e.Accounts()
	for range accounts {
		e.servers = append(e.servers, newFakeAPIServer())
	}
	e.fixture.intercept = func(account string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
		outcome, output := e.servers[slices.Index(accounts, account)].execute(op)
		return outcome, output, nil
	}
	e.bridge = e.fixture.groups()

	var rollbacks sync.WaitGroup
	rollbacks.Go(func() {
		if err := e.bridge.Reverter.Run(t.Context()); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(rollbacks.Wait)
	return e
}

func (*fakeEnvironment) Name() string { return "shops" }

func (e *fakeEnvironment) Accounts() []string { return registry.AccountNames(e.fixture.accounts) }

func (e *fakeEnvironment) SetGroup(group stagetest.Group) {
	spec := groupspec.Spec{Name: e.Name(), AutoRollback: group.AutoRollback, SkipDisconnected: true,
		ReadinessTimeout: fakeReadinessTimeout}
	for i, n := range group.Members {
		spec.Accounts = append(spec.Accounts, e.Accounts()[n])
		spec.Waves = append(spec.Waves, groupspec.Wave{Accounts: i + 1, Soak: group.Soak})
	}
	e.fixture.withLock(func() { e.fixture.specs = []groupspec.Spec{spec} })
}

func (*fakeEnvironment) CanDisconnect(int) bool { return true }

func (e *fakeEnvironment) SetConnected(cluster int, isConnected bool) {
	e.fixture.setConnected(e.Accounts()[cluster], isConnected)
}

func (e *fakeEnvironment) Rollout(request *clouddriverv1.RolloutRequest) (frames []*clouddriverv1.RolloutResponse) {
	time.Sleep(fakeLatency)
	ctx := call.WithCaller(e.t.Context(), call.Caller{
		User: request.GetUser(), Execution: request.GetExecution(), Application: request.GetApplication(),
	})
	var mu sync.Mutex
	must.NoError(e.t, e.bridge.Rollout(ctx, proto.CloneOf(request), func(frame *clouddriverv1.RolloutResponse) {
		mu.Lock()
		defer mu.Unlock()
		frames = append(frames, frame)
	}))
	return frames
}

func (e *fakeEnvironment) Read(planning *clouddriverv1.Planning, arguments []string) ([]byte, error) {
	op, _, err := kubectl.Parse(arguments, nil)
	must.NoError(e.t, err)
	var output bytes.Buffer
	var result member.Result
	if planning == nil {
		result.Outcome, result.Err = e.bridge.Run(e.ctx, e.Name(), op, call.Options{}, &output)
	} else {
		result.Outcome, _, result.Err = e.bridge.PlanningRead(e.ctx, e.Name(), planning, op, &output)
	}
	if !result.OK() {
		return nil, errors.New(result.ErrorMessage(op))
	}
	return output.Bytes(), nil
}

func (e *fakeEnvironment) Abort(rolloutID string) {
	_, err := e.bridge.Supervisor.Abort(e.ctx, e.Name(), rolloutID, "ada")
	must.NoError(e.t, err)
}

func (*fakeEnvironment) AwaitRollback(string) { time.Sleep(fakeRollbackTime) }

func (e *fakeEnvironment) RollBack(rolloutID string) error {
	time.Sleep(fakeLatency)
	status, err := e.bridge.Reverter.RollBack(e.ctx, allVisible, e.Name(), revert.RollbackOptions{RolloutID: rolloutID})
	if err != nil {
		return err
	}
	if status.Rollback.State != rollback.Complete {
		return errors.New(status.Rollback.Message())
	}
	return nil
}

func (e *fakeEnvironment) Sync() error {
	time.Sleep(fakeLatency)
	result, err := e.bridge.Syncer.Sync(e.ctx, allVisible, syncer.Request{Group: e.Name()})
	if err != nil {
		return err
	}
	if result.Error != "" {
		return errors.New(result.Error)
	}
	for _, account := range result.Accounts {
		for _, o := range account.OutOfSyncObjects {
			if o.Problem != "" {
				return fmt.Errorf("%s: %s: %s", account.Account, o.Key, o.Problem)
			}
		}
	}
	return nil
}

func (e *fakeEnvironment) Drift() stagetest.Drift {
	report, err := e.bridge.Comparer.Drift(e.ctx, allVisible, e.Name(), nil)
	must.NoError(e.t, err)
	return stagetest.Drift{HasChanges: report.HasChanges, IsIncomplete: report.Incomplete}
}

func (e *fakeEnvironment) List(cluster int, kind string) (items []unstructured.Unstructured, _ error) {
	server := e.servers[cluster]
	server.mu.Lock()
	defer server.mu.Unlock()
	for _, o := range server.list(kind, "") {
		items = append(items, unstructured.Unstructured{Object: forOutput(o, false)})
	}
	return items, nil
}

func (e *fakeEnvironment) Create(cluster int, manifest string) error {
	return e.writeDirectly(cluster, &linkv1.Operation{Operation: &linkv1.Operation_Create{
		Create: &linkv1.Create{Manifests: []byte(manifest)},
	}})
}

func (e *fakeEnvironment) Patch(cluster int, patch stagetest.Patch) error {
	op := &linkv1.Patch{Kind: patch.Kind, Name: patch.Name, Patch: []byte(patch.Body), FieldManager: patch.Manager}
	if patch.IsScale {
		op.FieldManager += scaleSuffix
	}
	return e.writeDirectly(cluster, &linkv1.Operation{Operation: &linkv1.Operation_Patch{Patch: op}})
}

func (e *fakeEnvironment) writeDirectly(cluster int, op *linkv1.Operation) error {
	if outcome, _ := e.servers[cluster].execute(op); len(outcome.GetFailures()) > 0 {
		return errors.New(outcome.String())
	}
	return nil
}
