package execute

import (
	"encoding/json"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/cli-runtime/pkg/resource"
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
