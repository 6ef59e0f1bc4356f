package inherit

import (
	"slices"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/fairlead/fairlead/internal/inheritance"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func parse(t *testing.T, text string) *linkv1.Account {
	t.Helper()
	account := &linkv1.Account{}
	must.NoError(t, protojson.Unmarshal([]byte(text), account))
	return account
}

func TestChanges_CoversEveryDeclaredField(t *testing.T) {
	notSettings := []string{"name", "cluster", "formerCluster", "dynamic", "labels", "zone",
		"clusterUnverified", "approvedCluster", "movedFrom", "unsetSettings", "inherited", "clusterMark", "copyMarks"}
	changed := parse(t, `{"environment": "e", "accountType": "t", "namespaces": ["a"], "omitNamespaces": ["a"],
"kinds": ["pod"], "omitKinds": ["pod"], "customResources": [{"kubernetesKind": "A.b"}], "onlySpinnakerManaged": true,
"metrics": true, "debug": true, "namingStrategy": "n", "permissions": {"READ": {"roles": ["a"]}},
"requiredGroupMembership": ["a"], "cachingPolicies": [{"kubernetesKind": "pod"}], "defaultNamespace": "other",
"cacheAllApplicationRelationships": true, "rawResources": {"kindExpressions": ["a"]}}`).ProtoReflect()

	fields := changed.Descriptor().Fields()
	for i := range fields.Len() {
		field := fields.Get(i)
		if slices.Contains(notSettings, field.JSONName()) {
			continue
		}
		if !changed.Has(field) {
			t.Fatalf("field %s is neither a setting nor listed as irrelevant", field.Name())
		}
		to := &linkv1.Account{DefaultNamespace: "shop"}
		to.ProtoReflect().Set(field, changed.Get(field))
		if got := Changes(&linkv1.Account{DefaultNamespace: "shop"}, to); len(got) != 1 {
			t.Errorf("changing %s: got %v, want one change", field.Name(), got)
		}
	}
}

func TestChanges_IgnoresEquivalentSpellings(t *testing.T) {
	from := parse(t, `{"name": "prod", "environment": "prod", "namingStrategy": "kubernetesAnnotations",
"namespaces": ["b", "a"], "kinds": ["Pod", "deployment"], "requiredGroupMembership": ["Ops"], "rawResources": {},
"customResources": [{"kubernetesKind": "A.b", "spinnakerKind": "unclassified", "deployPriority": "100"}]}`)
	to := parse(t, `{"name": "prod", "namespaces": ["a", "b"], "kinds": ["Deployment", "pod"],
"permissions": {"READ": {"roles": ["ops"]}, "WRITE": {"roles": ["ops"]}},
"customResources": [{"kubernetesKind": "A.b"}]}`)
	if got := Changes(from, to); len(got) > 0 {
		t.Errorf("got %v, want no change", got)
	}
}

func TestNames_AreAllInherited(t *testing.T) {
	if got, want := inheritance.Names(), Names(); !slices.Equal(got, want) {
		t.Errorf("inherited settings: got %v, want the compared settings %v", got, want)
	}
}
