package readiness

import (
	"os"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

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
			})
		}
	}
}
