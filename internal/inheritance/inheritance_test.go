package inheritance

import (
	"slices"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func parse(t *testing.T, text string) *linkv1.Account {
	t.Helper()
	account := &linkv1.Account{}
	must.NoError(t, protojson.Unmarshal([]byte(text), account))
	return account
}

func TestApply_CompletesUnsetSettings(t *testing.T) {
	const everySetting = `{"environment": "e", "accountType": "t", "namespaces": ["a"], "kinds": ["pod"],
"customResources": [{"kubernetesKind": "A.b"}], "onlySpinnakerManaged": true, "metrics": true, "debug": true,
"namingStrategy": "n", "permissions": {"READ": {"roles": ["a"]}}, "requiredGroupMembership": ["a"],
"cachingPolicies": [{"kubernetesKind": "pod"}], "defaultNamespace": "shop",
"cacheAllApplicationRelationships": true, "rawResources": {"kindExpressions": ["a"]}}`
	const omissions = `{"omitNamespaces": ["a"], "omitKinds": ["pod"]}`

	for name, c := range map[string]struct {
		declared, source, want string
		explicit               []string
	}{
		"every setting": {declared: `{}`, source: everySetting, want: everySetting},
		"omissions":     {declared: `{}`, source: omissions, want: omissions},
		"only settings": {
			declared: `{"name": "prod", "cluster": ["uid:1"], "labels": {"a": "b"}}`,
			source:   `{"name": "other", "cluster": ["uid:2"], "dynamic": 1}`,
			want:     `{"name": "prod", "cluster": ["uid:1"], "labels": {"a": "b"}}`,
		},
		"explicit settings win, also if they are empty": {
			declared: `{"environment": "mine"}`,
			explicit: []string{"environment", "metrics", "permissions"},
			source:   `{"environment": "e", "metrics": true, "debug": true, "requiredGroupMembership": ["a"]}`,
			want:     `{"environment": "mine", "debug": true}`,
		},
		"an explicit list excludes its alternative": {
			declared: `{"namespaces": ["b"], "omitKinds": ["job"]}`,
			explicit: []string{"namespaces", "omitKinds"},
			source:   `{"omitNamespaces": ["a"], "kinds": ["pod"]}`,
			want:     `{"namespaces": ["b"], "omitKinds": ["job"]}`,
		},
		"a source with both lists": {
			declared: `{}`,
			source:   `{"namespaces": ["a"], "omitNamespaces": ["b"], "kinds": ["pod"], "omitKinds": ["job"]}`,
			want:     `{"namespaces": ["a"], "kinds": ["pod"]}`,
		},
		"earlier values are replaced, except by an unknown default namespace": {
			declared: everySetting,
			source:   `{}`,
			want:     `{"defaultNamespace": "shop"}`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			declared := parse(t, c.declared)
			declared.UnsetSettings = slices.DeleteFunc(Names(), func(name string) bool {
				return slices.Contains(c.explicit, name)
			})
			before := proto.CloneOf(declared)
			want := parse(t, c.want)
			want.UnsetSettings = declared.GetUnsetSettings()
			want.Inherited = parse(t, c.source)

			got := Apply(declared, parse(t, c.source))

			if !proto.Equal(got, want) {
				t.Errorf("got %v, want %v", got, want)
			}
			if again := Apply(got, got.GetInherited()); !proto.Equal(again, got) {
				t.Errorf("a second call returned %v, want %v", again, got)
			}
			if !proto.Equal(declared, before) {
				t.Errorf("the declaration was changed to %v", declared)
			}
		})
	}
}

func TestApply_KeepsDeclarationWithNothingToInherit(t *testing.T) {
	released := &linkv1.Account{Name: "prod"}
	if got := Apply(released, parse(t, `{"namespaces": ["a"]}`)); got != released {
		t.Errorf("without unset settings: got %v", got)
	}
	current := &linkv1.Account{Name: "prod", UnsetSettings: Names()}
	if got := Apply(current, nil); got != current {
		t.Errorf("without a source: got %v", got)
	}
}
