package execute

import (
	"encoding/json"
	"io"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/cli-runtime/pkg/resource"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// configMapInfo parses a ConfigMap manifest into a resource.Info.
func configMapInfo(t *testing.T, text string) *resource.Info {
	t.Helper()
	object := &unstructured.Unstructured{}
	if err := json.Unmarshal([]byte(text), &object.Object); err != nil {
		t.Fatal(err)
	}
	kind := schema.GroupVersionKind{Version: "v1", Kind: "ConfigMap"}
	mapping := &meta.RESTMapping{Resource: kind.GroupVersion().WithResource("configmaps"), GroupVersionKind: kind,
		Scope: meta.RESTScopeNamespace}
	return &resource.Info{Object: object, Name: object.GetName(), Mapping: mapping}
}

// An empty last-applied annotation would make the next apply keep fields that were removed from the manifest.
func TestSplitByApplyMode_DoesNotModifyManifest(t *testing.T) {
	for _, manifest := range []string{configMap,
		`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"cm","annotations":{"a":"b"}}}`} {
		info := configMapInfo(t, manifest)
		want := info.Object.DeepCopyObject()
		if client, server := (&execution{}).splitByApplyMode([]*resource.Info{info}); len(client) != 1 ||
			len(server) != 0 {
			t.Fatalf("%d client-side, %d server-side", len(client), len(server))
		}
		if diff := cmp.Diff(want, info.Object); diff != "" {
			t.Error(diff)
		}
	}
}

func TestApply_CountsCreatedResources(t *testing.T) {
	t.Parallel()
	env := newTestEnv(t)
	for name, serverSide := range map[string]bool{"client": false, "server": true} {
		op := &linkv1.Operation{Operation: &linkv1.Operation_Apply{Apply: &linkv1.Apply{Namespace: env.agentNS,
			ServerSide: serverSide, Manifests: configMapManifest(name, "1")}}}
		for _, want := range []uint32{1, 0} {
			outcome := env.execute(t.Context(), op, io.Discard)
			if len(outcome.GetFailures()) > 0 || outcome.CreatedCount == nil || outcome.GetCreatedCount() != want {
				t.Errorf("%s: got %v, want %d created", name, outcome, want)
			}
		}
	}
}

// The API server drops an oversized last-applied annotation only for the field manager "kubectl".
func TestApply_OmitsOversizedLastAppliedForAnyManager(t *testing.T) {
	runInMemory(t, func(_ *testing.T, f *diagnoseFixture) {
		f.mustRun(apply(largeConfigMap(spinnakerAnnotations, "a", "b"), "--field-manager=spinnaker").op("default"))
	})
}
