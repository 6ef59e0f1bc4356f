package bridge_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Each of these groups has three members and one piece of work that the next release must finish.
const (
	// waitingGroup has an automatic rollback of v2 that waits for its second member.
	waitingGroup = "pier"
	// behindGroup has a third member that was disconnected during the rollout of v2.
	behindGroup = "quay"
	// checkpointGroup has a rollout whose Clouddriver stopped after the first wave.
	checkpointGroup = "yard"

	checkpointTask, checkpointRollout = "task-yard", "rollout-yard"
	// checkpoint is opaque to the bridge. The fake plugin stores the manifest that it deploys.
	checkpoint = `{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"crane","namespace":"town"},` +
		`"data":{"size":"größe"}}`

	unfinishedFile = "unfinished-clusters.json"
)

// recordUnfinishedWork leaves a waiting rollback, a member that is behind and a checkpoint in the database.
func recordUnfinishedWork(t *testing.T, b *bridgetest.Bridge, folder string) {
	clusters := &bridgetest.FakeClusters{}
	recordWaitingRollback(t, b, clusters)
	recordMemberBehind(t, b, clusters)
	recordCheckpoint(t, b, clusters)
	clusters.Edit(func(map[string]kube.Object) { writeJSON(t, filepath.Join(folder, unfinishedFile), clusters) })
}

// createGroup creates a group with one member in each wave, and with the values that checkVersion expects.
func createGroup(t *testing.T, b *bridgetest.Bridge, name, settings string) {
	definition := fmt.Sprintf(`{"name":%q,"accounts":["%[1]s-*"],"waves":[{"size":1,"soak":"0s"},2],%s,`+
		`"substitute":true,"values":{"size":2,"debug":false,"city":"Köln"},`+
		`"overrides":[{"accounts":["%[1]s-2"],"values":{"size":7}}]}`, name, settings)
	callAdmin(t, b, "SetGroup", fmt.Sprintf(`{"definition":%q}`, definition), &adminv1.SetGroupResponse{})
	callAdmin(t, b, "ReleaseGroups", "{}", &adminv1.ReleaseGroupsResponse{})
}

func requireDeploy(t *testing.T, b *bridgetest.Bridge, group, version string, exitCode int32) {
	t.Helper()
	if c := deployVersion(t, b, group, version); c.ExitCode != exitCode {
		t.Fatalf("deploy %s to %s: want exit code %d: %+v", version, group, exitCode, c)
	}
}

func recordWaitingRollback(t *testing.T, b *bridgetest.Bridge, clusters *bridgetest.FakeClusters) {
	second := connectFakeAgent(t, b, clusters.Handle, "pier-2")
	connectFakeAgent(t, b, func(start *linkv1.Start) (string, *linkv1.Failure) {
		output, failure := clusters.Handle(start)
		if failure.GetReason() == "Forbidden" { // The last wave fails.
			second.Disconnect()
		}
		return output, failure
	}, "pier-1", "pier-3")
	createGroup(t, b, waitingGroup, `"autoRollback":true`)
	requireDeploy(t, b, waitingGroup, "v1", 0)
	clusters.Deny("apply pier-3")
	requireDeploy(t, b, waitingGroup, "v2", 1)
	checkWaitingRollback(t, b, clusters)
}

func recordMemberBehind(t *testing.T, b *bridgetest.Bridge, clusters *bridgetest.FakeClusters) {
	connectFakeAgent(t, b, clusters.Handle, "quay-1", "quay-2")
	third := connectFakeAgent(t, b, clusters.Handle, "quay-3")
	createGroup(t, b, behindGroup, `"skipAbsent":true,"awaitAbsent":"1s"`)
	requireDeploy(t, b, behindGroup, "v1", 0)
	third.Disconnect()
	requireDeploy(t, b, behindGroup, "v2", 0)
	waitForMembersBehind(t, b, behindGroup, "quay-3")
}

func recordCheckpoint(t *testing.T, b *bridgetest.Bridge, clusters *bridgetest.FakeClusters) {
	connectFakeAgent(t, b, clusters.Handle, "yard-1", "yard-2", "yard-3")
	createGroup(t, b, checkpointGroup, `"autoRollback":true`)
	plugin := b.PluginClient()
	saved, err := plugin.SaveTask(t.Context(), connect.NewRequest(&clouddriverv1.SaveTaskRequest{
		Task: checkpointTask, Holder: "first-clouddriver", Rollout: checkpointRollout, Checkpoint: []byte(checkpoint),
	}))
	if err != nil || !saved.Msg.GetResumable() {
		t.Fatalf("cannot save the checkpoint: %v, %v", saved, err)
	}
	end := driveRollout(t, b, &clouddriverv1.SyncTasksResponse_Claim{
		Task: checkpointTask, Rollout: checkpointRollout, Checkpoint: []byte(checkpoint),
	}, 2)
	if end.GetPlan().GetWave() != 2 || clusters.Get("yard-1", "crane") == nil {
		t.Fatalf("the rollout did not reach its second wave: %v", end)
	}
}

// driveRollout is a fake plugin that plans each member of checkpointGroup to apply the manifest in a checkpoint. It
// returns the frame with the result, or the one that asks for the plans of stopWave.
func driveRollout(t *testing.T, b *bridgetest.Bridge, task *clouddriverv1.SyncTasksResponse_Claim,
	stopWave uint32) (last *clouddriverv1.RolloutResponse) {
	t.Helper()
	plugin := b.PluginClient()
	request := &clouddriverv1.RolloutRequest{
		Id: task.GetRollout(), Task: task.GetTask(), AgeMs: task.GetAgeMs(), Recorded: task.GetRecorded(),
		Account: checkpointGroup, Operation: "KubernetesDeployManifestOperation", User: "ada",
		Commands: []*clouddriverv1.RolloutRequest_Command{
			{Arguments: strings.Fields("apply -o json -f -"), Stdin: task.GetCheckpoint()},
		},
	}
	for _, member := range []string{"yard-1", "yard-2", "yard-3"} {
		request.Plans = append(request.Plans, &clouddriverv1.RolloutRequest_Plan{Member: member, Commands: []uint32{0}})
	}
	for {
		stream, err := plugin.Rollout(t.Context(), connect.NewRequest(request))
		must.NoError(t, err)
		for stream.Receive() {
			last = stream.Msg()
			request.Recorded = request.GetRecorded() || last.GetRecorded()
		}
		must.NoError(t, stream.Err())
		must.NoError(t, stream.Close())
		if request.PlannedWave = last.GetPlan().GetWave(); last.GetPlan() == nil || request.PlannedWave == stopWave {
			return last
		}
	}
}
