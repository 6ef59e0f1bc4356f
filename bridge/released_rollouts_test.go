package bridge_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// verifyRollouts checks that the bridge shows what recordRollouts stored, and can continue from there: it rolls back
// each rollout of v2, syncs a new member to the restored desired state, and deploys with the stored values.
func verifyRollouts(t *testing.T, b *bridgetest.Bridge, d *storetest.DB, install string) {
	// The database's clock is pinned while the bridge's clock runs, so v1 and v2 would appear to overlap. Move the
	// rollouts of v1 back by an hour.
	d.Exec(t, "UPDATE fairlead_group_change SET began = began - 3600000, seen = seen - 3600000 WHERE pipeline LIKE '%V1'")
	clusters := &bridgetest.FakeClusters{}
	readRecorded(t, install, "clusters.json", clusters)
	for _, s := range rolloutScenarios {
		connectFakeAgent(t, b, clusters.Handle, s.members()...)
		verifyValues(t, b, install, s.group)

		var recorded, current adminv1.ListRolloutsResponse
		readRecorded(t, install, s.group+"-rollout.json", &recorded)
		request := fmt.Sprintf(`{"group":%q,"id":%q}`, s.group, recorded.GetRollouts()[0].GetId())
		callAdmin(t, b, "ListRollouts", request, &current)
		checkPreserved(t, recorded.GetRollouts(), current.GetRollouts(), (*adminv1.Rollout).GetId, storedRolloutFields)
		for i, member := range s.members() {
			checkVersion(t, clusters, member, s.versions[i])
		}

		setCreationTime(clusters, s.group, "notes-v2", recorded.GetRollouts()[0].GetUpdated().AsTime())
		var response adminv1.RollBackRolloutResponse
		callAdmin(t, b, "RollBackRollout", request, &response)
		if rollback := response.GetRollout().GetRollback(); rollback.GetState() != "complete" {
			t.Errorf("the rollback of group %s is not complete: %v", s.group, rollback)
		}
		for _, member := range s.members() {
			checkVersion(t, clusters, member, "v1")
		}

		added := s.group + "-new"
		connectFakeAgent(t, b, clusters.Handle, added)
		callAdmin(t, b, "SyncGroup", fmt.Sprintf(`{"group":%q,"accounts":[%q]}`, s.group, added),
			&adminv1.SyncGroupResponse{})
		checkVersion(t, clusters, added, "v1")

		// A rollout's start is the pinned time minus its preflight, so v2 would appear to be newer than a slow v3.
		d.Exec(t, `UPDATE fairlead_group_change SET began = began - 1800000, seen = seen - 1800000
 WHERE grp = ? AND pipeline LIKE '%V2'`, s.group)
		if c := deployVersion(t, b, s.group, "v3"); c.ExitCode != 0 {
			t.Errorf("cannot deploy after the rollback: %+v", c)
		}
		for _, member := range s.members() {
			checkVersion(t, clusters, member, "v3")
		}
	}
}

// setCreationTime gives an object in a group's members the timestamp that an API server sets and the recorded fake
// clusters lack. A rollback needs it to delete an object whose creation the agent did not confirm.
func setCreationTime(clusters *bridgetest.FakeClusters, group, name string, created time.Time) {
	clusters.Edit(func(objects map[string]kube.Object) {
		for key, o := range objects {
			if strings.HasPrefix(key, group+"-") && o.Ref().Name == name {
				o.NestedObject("metadata")["creationTimestamp"] = created.Format(time.RFC3339)
			}
		}
	})
}

// verifyValues compares the per-cluster values of a group.
func verifyValues(t *testing.T, b *bridgetest.Bridge, install, group string) {
	var recorded, current adminv1.ListGroupValuesResponse
	readRecorded(t, install, group+"-values.json", &recorded)
	callAdmin(t, b, "ListGroupValues", fmt.Sprintf(`{"group":%q}`, group), &current)
	checkPreserved(t, recorded.GetValues(), current.GetValues(), func(v *adminv1.ListGroupValuesResponse_Value) string {
		return v.GetName() + "=" + v.GetValue()
	}, nil)
}

// storedRolloutFields returns a rollout without the times and the advice, which the bridge computes on each call.
func storedRolloutFields(r *adminv1.Rollout) proto.Message {
	r = proto.CloneOf(r)
	r.Started, r.Updated = nil, nil
	if r.GetRollback() != nil {
		r.Rollback.NextStep = ""
	}
	return r
}
