package decision

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/testing/protocmp"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestPolicy_DoesNotOverrideDeclaration(t *testing.T) {
	declared := &linkv1.Account{Name: "a",
		CustomResources: []*linkv1.CustomResource{{KubernetesKind: "A.example.com", DeployPriority: "1"}},
		CachingPolicies: []*linkv1.CachingPolicy{{KubernetesKind: "pod", MaxEntriesPerAgent: 1}}}
	before := proto.CloneOf(declared)
	got := Policy{
		Cache: &linkv1.CachePolicy{OnlySpinnakerManaged: true,
			CachingPolicies: []*linkv1.CachingPolicy{{KubernetesKind: "pod", MaxEntriesPerAgent: 2},
				{KubernetesKind: "job", MaxEntriesPerAgent: 3}}},
		CustomResources: []*linkv1.CustomResource{{KubernetesKind: "A.example.com", DeployPriority: "2"},
			{KubernetesKind: "B.example.com", SpinnakerKind: "serverGroups"}},
	}.applyTo(declared)
	want := &linkv1.Account{Name: "a", OnlySpinnakerManaged: true,
		CustomResources: []*linkv1.CustomResource{{KubernetesKind: "A.example.com", DeployPriority: "1"},
			{KubernetesKind: "B.example.com", SpinnakerKind: "serverGroups"}},
		CachingPolicies: []*linkv1.CachingPolicy{{KubernetesKind: "pod", MaxEntriesPerAgent: 1},
			{KubernetesKind: "job", MaxEntriesPerAgent: 3}}}
	if diff := cmp.Diff(want, got, protocmp.Transform()); diff != "" {
		t.Error(diff)
	}
	if !proto.Equal(declared, before) {
		t.Error("the agent's declaration was changed")
	}
	if (Policy{Cache: &linkv1.CachePolicy{All: true}}).applyTo(declared) != declared {
		t.Error("a policy that adds nothing copied the declaration")
	}
}
