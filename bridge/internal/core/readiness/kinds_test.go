package readiness

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/internal/cachefields"
	"github.com/fairlead/fairlead/internal/health"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestAssess_AppliesBuiltInRulesOnlyAfterOptIn(t *testing.T) {
	var kinds []struct {
		APIVersion, Kind string
		Spec             map[string]any
		Cases            []struct {
			Name, Want, Reason     string
			Metadata, Spec, Status map[string]any
		}
	}
	content, err := os.ReadFile("testdata/kinds.yml")
	must.NoError(t, err)
	must.NoError(t, yaml.UnmarshalStrict(content, &kinds))
	policy := Policy{Rules: NewRules(Rule{APIGroup: "*", Kind: "*", Wait: true})}
	for _, kind := range kinds {
		for _, c := range kind.Cases {
			t.Run(kind.Kind+"/"+c.Name, func(t *testing.T) {
				if c.Metadata == nil {
					c.Metadata = map[string]any{"generation": 2}
				}
				if c.Spec == nil {
					c.Spec = kind.Spec
				}
				object := map[string]any{"apiVersion": kind.APIVersion, "kind": kind.Kind, "metadata": c.Metadata,
					"spec": c.Spec, "status": c.Status}
				got := policy.Assess(object, nil)
				if got.State.String() != c.Want || !strings.Contains(got.Reason, c.Reason) ||
					got.OverridesClouddriver != (got.State != health.Healthy) {
					t.Errorf("got %+v, want %s with %q", got, c.Want, c.Reason)
				}
				if got := (Policy{}).Assess(object, nil); got.State != health.Healthy || got.OverridesClouddriver {
					t.Errorf("without opting in: got %+v", got)
				}
				full := policy.Assess(cachedCopy(t, cachefields.Full, object), nil)
				reduced := policy.Assess(cachedCopy(t, cachefields.Reduced, object), nil)
				if reduced.Status != full.Status {
					t.Errorf("from a reduced row: got %+v, want %+v", reduced, full)
				}
			})
		}
	}
}

func cachedCopy(t *testing.T, mode cachefields.Mode, object map[string]any) (cached map[string]any) {
	t.Helper()
	content, err := json.Marshal(object)
	must.NoError(t, err)
	must.NoError(t, json.Unmarshal(content, &cached))
	mode.Select(schema.GroupKind{Group: typeOf(object).group}).Sent.Prune(cached)
	return cached
}

func TestNeedsWholeObject_OnlyForExpressions(t *testing.T) {
	expression, err := Compile("has(metadata.annotations.error)")
	must.NoError(t, err)
	policy := Policy{Rules: NewRules(
		Rule{APIGroup: "argoproj.io", Kind: "*", Wait: true},
		Rule{APIGroup: "*", Kind: "*", Wait: true, Failed: expression},
	)}
	for version, want := range map[string]bool{"example.com/v1": true, "argoproj.io/v1": false, "apps/v1": false} {
		if got := policy.NeedsWholeObject(map[string]any{"apiVersion": version, "kind": "Deployment"}); got != want {
			t.Errorf("%s: got %t, want %t", version, got, want)
		}
	}
}
