package convergence

import (
	"context"
	"errors"
	"fmt"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/stagetest"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	"github.com/fairlead/fairlead/testenv"
)

// realEnvironment implements stagetest.Environment with a lane.
type realEnvironment struct {
	scope

	admin    adminClient
	clusters clusterClient
}

func runStageSequence(ctx context.Context, t *testing.T, l *lane, n uint64) {
	ctx, cancel := context.WithTimeout(ctx, sequenceTimeout)
	t.Cleanup(cancel)
	sc := scope{t: t, ctx: ctx, env: l.env, lane: l, name: fmt.Sprint(stagePrefix, n)}
	e := &realEnvironment{scope: sc, clusters: clusterClient{sc},
		admin: adminClient{scope: sc, checksHealth: true, skipsDisconnected: true, createdGroups: map[string]bool{}}}

	e.admin.resetLane(false, func(int, []byte) {})
	for cluster := range clusterCount {
		e.clusters.createNamespace(cluster)
		t.Cleanup(func() { e.deleteWorkloads(cluster) })
	}
	stagetest.Run(t, e, n, rerunCommand(stagePrefix, n))
}

func (e *realEnvironment) deleteWorkloads(cluster int) {
	for _, k := range []kind{autoscaler, deployment, replicaSet} {
		must.NoError(e.t,
			e.clusters.resource(cluster, k).DeleteCollection(e.ctx, metav1.DeleteOptions{}, metav1.ListOptions{}))
	}
}

func (e *realEnvironment) Name() string { return e.name }

func (e *realEnvironment) Accounts() []string { return e.lane.accounts[:] }

func (e *realEnvironment) SetGroup(group stagetest.Group) {
	e.admin.autoRollback = group.AutoRollback
	e.admin.soak = group.Soak
	e.admin.setGroup(e.name, group.Members...)
}

// CanDisconnect excludes the canary, whose agent all lanes share.
func (*realEnvironment) CanDisconnect(cluster int) bool { return cluster == follower }

func (e *realEnvironment) SetConnected(_ int, isConnected bool) {
	if isConnected {
		e.admin.startAgent()
	} else {
		e.admin.killAgent()
	}
}

func (e *realEnvironment) Rollout(request *clouddriverv1.RolloutRequest) (frames []*clouddriverv1.RolloutResponse) {
	stream, err := e.env.plugin.Rollout(e.ctx, newPluginRequest(e.env, request))
	must.NoError(e.t, err)
	for stream.Receive() {
		frames = append(frames, stream.Msg())
	}
	must.NoError(e.t, errors.Join(stream.Err(), stream.Close()))
	return frames
}

func (e *realEnvironment) Read(planning *clouddriverv1.Planning, arguments []string) ([]byte, error) {
	return execute(e.scope,
		&clouddriverv1.ExecuteRequest{Account: e.name, User: "pipeline", Arguments: arguments, Planning: planning})
}

func (e *realEnvironment) Abort(rolloutID string) {
	callAdmin(e.scope, e.env.admin.AbortRollouts, &adminv1.AbortRolloutsRequest{Group: e.name, Id: rolloutID})
}

func (e *realEnvironment) AwaitRollback(rolloutID string) { e.admin.awaitRollback(rolloutID) }

func (e *realEnvironment) RollBack(rolloutID string) error {
	return e.admin.runCLI(&adminv1.RollBackRolloutResponse{}, "group rollback --yes "+e.name+" "+rolloutID)
}

func (e *realEnvironment) Sync() error {
	return e.admin.runCLI(&adminv1.SyncGroupResponse{}, "group sync "+e.name)
}

func (e *realEnvironment) Drift() stagetest.Drift {
	diff := callAdmin(e.scope, e.env.admin.GetGroupDrift, &adminv1.GetGroupDriftRequest{Group: e.name}).GetDiff()
	return stagetest.Drift{HasChanges: diff.GetHasChanges(), IsIncomplete: diff.GetIncomplete()}
}

// List waits for deletions that are in progress.
func (e *realEnvironment) List(cluster int, k string) (items []unstructured.Unstructured, err error) {
	err = testenv.Wait(e.ctx, func(ctx context.Context) error {
		list, err := e.clusters.resource(cluster, kind(k)).List(ctx, metav1.ListOptions{})
		if err != nil {
			return err
		}
		items = list.Items
		for _, item := range items {
			if item.GetDeletionTimestamp() != nil {
				return errors.New(item.GetName() + " is terminating")
			}
		}
		return nil
	})
	return items, err
}

func (e *realEnvironment) Create(cluster int, text string) error {
	object := manifest(text).decode()
	_, err := e.clusters.resource(cluster, kind(object.GetKind())).Create(e.ctx, object, metav1.CreateOptions{})
	return err
}

func (e *realEnvironment) Patch(cluster int, patch stagetest.Patch) error {
	var subresources []string
	if patch.IsScale {
		subresources = []string{"scale"}
	}
	_, err := e.clusters.resource(cluster, kind(patch.Kind)).Patch(e.ctx, patch.Name, types.StrategicMergePatchType,
		[]byte(patch.Body), metav1.PatchOptions{FieldManager: patch.Manager}, subresources...)
	return err
}
