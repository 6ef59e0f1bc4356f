package execute

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/safeyaml"
	"github.com/fairlead/fairlead/internal/testing/largeyaml"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// The execution has no cluster, because the rejection must precede every request.
func TestExecution_RejectsExpandingYAML(t *testing.T) {
	content := []byte(largeyaml.Aliases(5000))
	r := &execution{}
	for verb, err := range map[string]error{
		"apply":   r.apply(&linkv1.Apply{Manifests: content}),
		"create":  r.create(&linkv1.Create{Manifests: content}),
		"replace": r.replace(&linkv1.Replace{Manifests: content}),
		"patch":   r.patch(&linkv1.Patch{Patch: content}),
	} {
		if !safeyaml.IsRejection(err) || strings.Contains(err.Error(), largeyaml.Secret) {
			t.Errorf("%s: got %.200v, want a rejection without the secret", verb, err)
		}
	}
}
