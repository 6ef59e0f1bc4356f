package diff

import (
	"maps"
	"slices"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
)

func TestCopyPipelineFields_KeepsAnnotationsThatClouddriverWrites(t *testing.T) {
	written := []string{"artifact.spinnaker.io/type", "future.spinnaker.io/id", "provenance.spinnaker.io/deployed-by"}
	others := []string{"caching.spinnaker.io/ignore", "example.com/a.spinnaker.io", "strategy.spinnaker.io/versioned"}
	var live kube.Object
	for _, name := range slices.Concat(written, others) {
		live = live.With("x", "metadata", "annotations", name)
	}

	manifest := kube.Object{}
	CopyPipelineFields(manifest, live, nil)
	if got := slices.Sorted(maps.Keys(manifest.NestedObject("metadata", "annotations"))); !slices.Equal(got, written) {
		t.Errorf("copied %q, want %q", got, written)
	}
}
