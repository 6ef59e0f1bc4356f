package cluster

import (
	"testing"

	authorizationv1 "k8s.io/api/authorization/v1"
)

func TestPermission_IsGrantedOnlyIfEveryFieldMatches(t *testing.T) {
	rule := authorizationv1.ResourceRule{Verbs: []string{"patch"}, APIGroups: []string{"apps"},
		Resources: []string{"deployments", "*/scale"}}
	for p, want := range map[permission]bool{
		{verb: "patch", group: "apps", resource: "deployments"}:                        true,
		{verb: "delete", group: "apps", resource: "deployments"}:                       false,
		{verb: "patch", group: "example.com", resource: "deployments"}:                 false,
		{verb: "patch", group: "apps", resource: "replicasets"}:                        false,
		{verb: "patch", group: "apps", resource: "replicasets", subresource: "scale"}:  true,
		{verb: "patch", group: "apps", resource: "deployments", subresource: "status"}: false,
	} {
		if p.isGrantedBy(rule) != want {
			t.Errorf("%s: got %t", p, !want)
		}
	}
}
