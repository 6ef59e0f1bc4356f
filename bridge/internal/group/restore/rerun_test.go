package restore

import (
	"maps"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
)

func TestClaimsByMember_OmitsDefaultNamespacesOfOtherMembers(t *testing.T) {
	web := func(namespace string) plan.Ref {
		return plan.Ref{Kind: "Deployment", Namespace: namespace, Name: "web"}
	}
	planned := web("").Key()
	detail := &journal.Detail{
		ClaimedObjects: map[string]string{"untracked": "", planned: "", web("a").Key(): "", web("b").Key(): ""},
		Members: map[string]*journal.MemberDetail{
			"canary": {Objects: map[string]journal.TrackedObject{planned: {Ref: web("a")}}},
			"other":  {Objects: map[string]journal.TrackedObject{planned: {Ref: web("b")}}},
		},
	}
	got := claimsByMember(detail, map[string]bool{"canary": true})["canary"]
	if want := map[string]string{"untracked": "", planned: "", web("a").Key(): ""}; !maps.Equal(got, want) {
		t.Errorf("got claims %v, want %v", got, want)
	}
}
