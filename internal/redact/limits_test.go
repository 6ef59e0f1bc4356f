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

func TestValueFilter_OmitsMessageIfValuesExceedLimits(t *testing.T) {
	for name, c := range map[string]struct{ value, want string }{
		"ordinary": {"line", "unexpected"},
		"lines":    {strings.Repeat("line\n", maxManifestValueLines), "too large"},
		"bytes":    {strings.Repeat("x", maxManifestValueBytes), "too large"},
	} {
		manifest := fmt.Appendf(nil, `{"kind":"ConfigMap","data":{"a":%q,"b":"hunter22"}}`, c.value)
		op := &linkv1.Operation{Operation: &linkv1.Operation_Apply{Apply: &linkv1.Apply{Manifests: manifest}}}

		got := NewValueFilter(op)("unexpected hunter22")
		if strings.Contains(got, "hunter22") || !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q and no value", name, got, c.want)
		}
	}
}
