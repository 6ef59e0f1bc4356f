package dynamictarget

import (
	"maps"
	"strconv"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
)

// These results stand for a member without a target.
const nothing, refused = "nothing", "refused"

// parseVersions parses a list of NAME[:REPLICAS[:CREATED]]. By default, names are in the order of their creation.
func parseVersions(list string) (versions []Version) {
	for text := range strings.FieldsSeq(list) {
		parts := strings.Split(text, ":")
		v := Version{Name: parts[0], Number: noNumber, CreatedAt: parts[0], Replicas: 2}
		if len(parts) > 1 {
			v.Replicas, _ = strconv.ParseInt(parts[1], 10, 64)
		}
		if len(parts) > 2 {
			v.CreatedAt = parts[2]
		}
		versions = append(versions, v)
	}
	return versions
}

// expectTargets resolves a stage in members that are named by their versions, and compares each member's result.
func expectTargets(t *testing.T, s Stage, criteria Criteria, shown string, want map[string]string) {
	t.Helper()
	s.Criteria, s.Shown = criteria, kube.Ref{Kind: "replicaSet", Name: shown}
	members := map[string][]Version{}
	for list := range want {
		members[list] = parseVersions(list)
	}

	r := s.Resolve(members, nil)
	got := map[string]string{}
	for member := range members {
		switch {
		case r.Refusals[member] != "":
			got[member] = refused
		case r.Targets[member] == "":
			got[member] = nothing
		default:
			got[member] = r.Targets[member]
		}
	}
	if !maps.Equal(got, want) {
		t.Errorf("%s %s (%d replicas): got %v, want %v", s.actionName(), criteria, s.Replicas, got, want)
	}
}

func scaleTo(replicas int64) Stage { return Stage{Action: history.Scale, Replicas: replicas} }

func TestResolve_RetiresEachMembersPreviousVersionButNeverItsLatest(t *testing.T) {
	for _, s := range []Stage{{Action: history.Disable}, {Action: history.Delete}, scaleTo(0), scaleTo(1)} {
		expectTargets(t, s, SecondNewest, "1",
			map[string]string{"0 1 2": "1", "0 2": "0", "2": nothing, "0 1": refused})
		expectTargets(t, s, Oldest, "0", map[string]string{"0 1 2": "0", "1 2": "1", "2": nothing, "0": refused})
		expectTargets(t, s, Newest, "2", map[string]string{"0 1 2": "2", "0 1": nothing})
	}
}

func TestResolve_RefusesMembersThatLackVersionThatStageNeeds(t *testing.T) {
	for _, s := range []Stage{{Action: history.Enable}, {Action: history.Modify}, scaleTo(2)} {
		expectTargets(t, s, SecondNewest, "1",
			map[string]string{"0 1 2": "1", "0 2": refused, "2": refused, "0 1": "1"})
		expectTargets(t, s, Oldest, "0", map[string]string{"0 1 2": "0", "1 2": "1", "2": refused})
		expectTargets(t, s, Newest, "2", map[string]string{"0 1 2": "2", "0 1": refused})
	}
}

func TestResolve_KeepsLastRunningVersionUnlessAllMembersLoseIt(t *testing.T) {
	for _, s := range []Stage{{Action: history.Disable}, {Action: history.Delete}, scaleTo(0)} {
		expectTargets(t, s, Newest, "1", map[string]string{"0 1": "1", "1": refused, "0:0 1": refused, "1:0": "1"})
		for _, criteria := range []Criteria{Newest, Oldest, Largest, Smallest} {
			expectTargets(t, s, criteria, "0", map[string]string{"0:1": "0", "0:2": "0"})
		}
	}
}

func TestResolve_ScalesUpIfAnyMemberGrows(t *testing.T) {
	expectTargets(t, scaleTo(5), Newest, "2", map[string]string{"2:6": "2", "2:1": "2", "1": refused})
}

func TestResolve_ComparesSizesWithinEachMember(t *testing.T) {
	const first, second, equal, only = "0:5 1:1 2:3", "0:1 1:5 2:3", "0 1 2", "2"
	expectTargets(t, Stage{Action: history.Modify}, Largest, "0",
		map[string]string{first: "0", second: "1", equal: "2", only: "2"})
	expectTargets(t, Stage{Action: history.Disable}, Largest, "0",
		map[string]string{first: "0", second: "1", equal: "2", only: nothing})
	expectTargets(t, Stage{Action: history.Delete}, Smallest, "1",
		map[string]string{first: "1", second: "0", equal: "0", only: nothing})
}

func TestResolve_OrdersVersionsByFirstCreationInGroup(t *testing.T) {
	expectTargets(t, Stage{Action: history.Disable}, SecondNewest, "1", map[string]string{"1:2:7 2": "1", "1 2": "1"})
}

func TestResolve_RefusesUnknownVersion(t *testing.T) {
	expectTargets(t, Stage{Action: history.Delete}, Oldest, "0", map[string]string{"1 2": refused})
}
