package parity

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/fairlead/fairlead/internal/cachefields"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/cats"
)

// objectVersion identifies the state of an object: by its resource version in a full row, and by a hash of its content
// in a reduced row.
type objectVersion struct{ resource, reduced string }

// rowVersion returns the version that an account's row must have.
func (s *suite) rowVersion(account string, v objectVersion) string {
	if s.hasFullRows || strings.HasSuffix(account, "-stock") {
		return v.resource
	}
	return v.reduced
}

func readVersion(body []byte) (string, error) {
	var row struct {
		Attributes struct{ Manifest unstructured.Unstructured }
	}
	if err := json.Unmarshal(body, &row); err != nil {
		return "", err
	}
	return cmp.Or(row.Attributes.Manifest.GetResourceVersion(), hashManifest(&row.Attributes.Manifest)), nil
}

func hashReduced(object map[string]any) string {
	manifest := (&unstructured.Unstructured{Object: object}).DeepCopy()
	cachefields.Reduced.Select(manifest.GroupVersionKind().GroupKind()).Sent.Prune(manifest.Object)
	return hashManifest(manifest)
}

func hashManifest(manifest *unstructured.Unstructured) string {
	if len(manifest.GetAnnotations()) == 0 {
		manifest.SetAnnotations(nil) // Every row has the field.
	}
	text, _ := cats.AppendCanonicalJSON(nil, manifest.Object) // A decoded value always encodes.
	return fmt.Sprintf("%.8x", sha256.Sum256(text))
}

// testFullRows switches the running agent to full rows, compares the views, and switches back.
func testFullRows(t *testing.T, s *suite) {
	switchTo := func(fields cachefields.Mode) {
		must.NoError(t, s.SetCacheFields(0, string(fields)))
		s.hasFullRows = fields == cachefields.Full
		s.awaitSettled(t, true)
	}
	defer switchTo(cachefields.Reduced)
	switchTo(cachefields.Full)
	s.compareSample(t, "full rows")
}
