package core

import (
	"testing"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestAllowsDefaultKind_FollowsKindsAndOmitKinds(t *testing.T) {
	for account, want := range map[*linkv1.Account]bool{
		{}:                                       true,
		{Kinds: []string{"configMap", "Job"}}:    true,
		{OmitKinds: []string{"pod"}}:             true,
		{Kinds: []string{"configMap", "secret"}}: false,
		{Kinds: []string{"deploy"}, OmitKinds: []string{"Deployment"}}: false,
	} {
		if got := allowsDefaultKind(account); got != want {
			t.Errorf("%v: got %v, want %v", account, got, want)
		}
	}
}
