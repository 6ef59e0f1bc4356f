package redact

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/largeyaml"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestText_OmitsMessageIfEmbeddedManifestsAreTooLarge(t *testing.T) {
	for _, aliases := range []int{15, 5000} { // Only the sum of the smaller manifests is too large.
		embedded := strings.Replace(largeyaml.Aliases(aliases), "ConfigMap", "Secret", 1)
		manifest := fmt.Appendf(nil, `{"kind":"ConfigMap","data":{"a":%q,"b":%[1]q}}`, embedded)
		op := &linkv1.Operation{Operation: &linkv1.Operation_Apply{Apply: &linkv1.Apply{Manifests: manifest}}}

		got := Text(op, "the webhook denied the request: "+largeyaml.Secret)
		if strings.Contains(got, largeyaml.Secret) || !strings.Contains(got, "denied the request") {
			t.Errorf("with %d aliases, got %q", aliases, got)
		}
	}
}
