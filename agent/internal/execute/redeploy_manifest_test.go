package execute

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestLastAppliedManifest_DescribesOnlyLiveResource(t *testing.T) {
	const current = `{"apiVersion":"v1","kind":"ConfigMap",
"metadata":{"name":"a","namespace":"live","uid":"live","resourceVersion":"live"}}`
	want := &unstructured.Unstructured{}
	must.NoError(t, want.UnmarshalJSON([]byte(current)))

	for lastApplied, want := range map[string]*unstructured.Unstructured{
		strings.ReplaceAll(current, "live", "exported"):    want,
		strings.Replace(current, `"a"`, `"b"`, 1):          nil,
		strings.Replace(current, "ConfigMap", "Secret", 1): nil,
	} {
		live := &unstructured.Unstructured{}
		must.NoError(t, live.UnmarshalJSON([]byte(current)))
		live.SetAnnotations(map[string]string{corev1.LastAppliedConfigAnnotation: lastApplied})
		if diff := cmp.Diff(want, lastAppliedManifest(live)); diff != "" {
			t.Errorf("%s (- want, + got):\n%s", lastApplied, diff)
		}
	}
}

func TestRemoveGeneratedSelector_KeepsManualSelector(t *testing.T) {
	spec := map[string]any{"manualSelector": true, "selector": map[string]any{}}
	removeGeneratedSelector(map[string]any{"spec": spec})
	if spec["selector"] == nil {
		t.Error("the selector was removed")
	}
}

func TestDeployStrategyOf_FollowsAnnotations(t *testing.T) {
	for annotation, want := range map[string]deployStrategy{
		"replace": strategyReplace, "server-side-apply": strategyServerSideApply, "recreate": strategyApply,
	} {
		live := &unstructured.Unstructured{}
		live.SetAnnotations(map[string]string{"strategy.spinnaker.io/" + annotation: "true"})
		if got := deployStrategyOf(live); got != want {
			t.Errorf("%s: got the strategy %d, want %d", annotation, got, want)
		}
	}
}
