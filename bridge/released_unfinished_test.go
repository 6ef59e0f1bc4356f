package bridge_test

import (
	"connectrpc.com/connect"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

// verifyUnfinishedWork checks that the bridge shows what recordUnfinishedWork left, and finishes it.
func verifyUnfinishedWork(t *testing.T, b *bridgetest.Bridge, install string) {
	clusters := &bridgetest.FakeClusters{}
	readRecorded(t, install, unfinishedFile, clusters)
	verifyCheckpoint(t, b, clusters)
	verifyWaitingRollback(t, b, clusters)
	verifyMemberBehind(t, b, clusters)
}

// verifyCheckpoint claims the task as another Clouddriver, and completes its rollout from the checkpoint.
func verifyCheckpoint(t *testing.T, b *bridgetest.Bridge, clusters *bridgetest.FakeClusters) {
	connectFakeAgent(t, b, clusters.Handle, "yard-1", "yard-2", "yard-3")
	plugin := b.PluginClient()
	response, err := plugin.SyncTasks(t.Context(),
		connect.NewRequest(&clouddriverv1.SyncTasksRequest{Holder: "second-clouddriver", Claim: true}))
	must.NoError(t, err)
	claimed := response.Msg.GetClaimed()
	if len(claimed) != 1 || claimed[0].GetTask() != checkpointTask || claimed[0].GetRollout() != checkpointRollout ||
		!claimed[0].GetRecorded() || string(claimed[0].GetCheckpoint()) != checkpoint {
		t.Fatalf("claimed %v, want the recorded task with its checkpoint", claimed)
	}
	revision := func() any { return clusters.Get("yard-1", "crane").NestedObject("metadata")["resourceVersion"] }
	before := revision()
	if end := driveRollout(t, b, claimed[0], 0); end.GetResult() == nil || end.GetResult().GetError() != "" {
		t.Errorf("the resumed rollout ended with %v", end)
	}
	if clusters.Get("yard-2", "crane") == nil || clusters.Get("yard-3", "crane") == nil {
		t.Error("the resumed rollout did not reach the remaining members")
	}
	if revision() != before {
		t.Error("the resumed rollout repeated its first wave")
	}
}

// verifyWaitingRollback reconnects the member, and expects the rollback to resume without a command.
func verifyWaitingRollback(t *testing.T, b *bridgetest.Bridge, clusters *bridgetest.FakeClusters) {
	checkWaitingRollback(t, b, clusters)
	connectFakeAgent(t, b, clusters.Handle, "pier-1", "pier-2", "pier-3")
	b.WaitFor("the waiting rollback is complete", func() bool {
		return lastRollback(t, b, waitingGroup).GetState() == "complete"
	})
	for _, member := range []string{"pier-1", "pier-2", "pier-3"} {
		checkVersion(t, clusters, member, "v1")
	}
}

func checkWaitingRollback(t *testing.T, b *bridgetest.Bridge, clusters *bridgetest.FakeClusters) {
	t.Helper()
	if r := lastRollback(t, b, waitingGroup); r.GetState() != "incomplete" ||
		!strings.Contains(r.GetSummary(), "1 waiting") {
		t.Errorf("got the rollback %v, want one that waits for a member", r)
	}
	checkVersion(t, clusters, "pier-1", "v1")
	checkVersion(t, clusters, "pier-2", "v2")
}

// lastRollback returns the rollback of a group's most recent rollout that has one.
func lastRollback(t *testing.T, b *bridgetest.Bridge, group string) *adminv1.Rollback {
	t.Helper()
	var list adminv1.ListRolloutsResponse
	callAdmin(t, b, "ListRollouts", fmt.Sprintf(`{"group":%q}`, group), &list)
	for _, r := range list.GetRollouts() {
		if r.GetRollback() != nil {
			return r.GetRollback()
		}
	}
	return nil
}

// verifyMemberBehind checks that the member is behind until a user syncs it.
func verifyMemberBehind(t *testing.T, b *bridgetest.Bridge, clusters *bridgetest.FakeClusters) {
	connectFakeAgent(t, b, clusters.Handle, "quay-1", "quay-2", "quay-3")
	waitForMembersBehind(t, b, behindGroup, "quay-3")
	checkVersion(t, clusters, "quay-3", "v1")
	callAdmin(t, b, "SyncGroup", fmt.Sprintf(`{"group":%q,"accounts":["quay-3"]}`, behindGroup),
		&adminv1.SyncGroupResponse{})
	checkVersion(t, clusters, "quay-3", "v2")
	waitForMembersBehind(t, b, behindGroup)
}

func waitForMembersBehind(t *testing.T, b *bridgetest.Bridge, group string, want ...string) {
	t.Helper()
	b.WaitFor(fmt.Sprintf("exactly the members %q of group %s are behind", want, group), func() bool {
		var list adminv1.ListGroupsResponse
		callAdmin(t, b, "ListGroups", "{}", &list)
		return slices.ContainsFunc(list.GetGroups(), func(g *adminv1.Group) bool {
			return g.GetName() == group && slices.Equal(membersBehind(g), want)
		})
	})
}

// membersBehind returns the sorted members of a group that are behind, and marks those that may also be current.
func membersBehind(g *adminv1.Group) (members []string) {
	for _, behind := range g.GetBehind() {
		for _, account := range behind.GetAccounts() {
			if behind.GetUnknown() {
				account += " (unknown)"
			}
			members = append(members, account)
		}
	}
	slices.Sort(members)
	return members
}
