package viewsapi

import (
	"bytes"
	"encoding/json"
	"os"
	"reflect"
	"testing"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/testing/protocmp"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/bridge/internal/admin/inventory"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/cachefields"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/cats"
)

func TestReducedRows_HaveSameViewsAndLinks(t *testing.T) {
	options := cats.Options{AllApplicationRelationships: true}
	full, reduced := cats.NewInventory("a", options), cats.NewInventory("a", options)
	for _, object := range readRecordedObjects(t) {
		want := putAndDescribe(t, full, object)
		kind := (&unstructured.Unstructured{Object: object}).GroupVersionKind().GroupKind()
		cachefields.Reduced.Select(kind).Sent.Prune(object)
		if diff := cmp.Diff(want, putAndDescribe(t, reduced, object), protocmp.Transform(),
			cmp.Exporter(func(reflect.Type) bool { return true })); diff != "" {
			t.Errorf("%s %v (-full +reduced):\n%s", kind, object["metadata"], diff)
		}
	}
}

// putAndDescribe returns an object's links, its rows without their manifests, and what the console shows of it.
func putAndDescribe(t *testing.T, records *cats.Inventory, object map[string]any) (views []any) {
	key, err := cats.KeyOf(object)
	must.NoError(t, err)
	records.Delete(key)
	changes, _ := records.Put(object) // An ID that is too long has no row.
	for _, c := range changes {
		if views = append(views, c.String()); c.Kind != cats.PutRow {
			continue
		}
		var body map[string]any
		must.NoError(t, json.Unmarshal(c.Body, &body))
		unstructured.RemoveNestedField(body, "attributes", "manifest")
		row := store.RowBody{ID: body["id"].(string), Body: c.Body}
		if views = append(views, body); c.Key.Type.SpinnakerKind() != cats.Unclassified {
			views = append(views, decodeResource(row))
		}
		if _, isIndexed := inventory.ParseKind(string(c.Key.Type)); isIndexed {
			resource, m := inventory.Decode(c.Key, row)
			m.Status.Active = 0 // Only a Job's is read, which resource covers.
			views = append(views, resource, m)
		}
	}
	return views
}

// readRecordedObjects returns the objects of a whole cluster, real pods, and workloads in every state of health.
func readRecordedObjects(t *testing.T) (objects []map[string]any) {
	const root = "../../../../../"
	for _, file := range []string{"proto/cats/testdata/golden/2026.2/objects.jsonl",
		"integration/benchmarks/internal/recorded/testdata/pods.jsonl"} {
		content, err := os.ReadFile(root + file)
		must.NoError(t, err)
		for line := range bytes.Lines(content) {
			object := map[string]any{"apiVersion": "v1", "kind": "Pod"}
			must.NoError(t, json.Unmarshal(line, &object))
			objects = append(objects, object)
		}
	}
	content, err := os.ReadFile(root + "internal/health/testdata/corpus.yaml")
	must.NoError(t, err)
	var cases []struct{ Object map[string]any }
	must.NoError(t, yaml.Unmarshal(content, &cases))
	for _, c := range cases {
		objects = append(objects, c.Object)
	}
	return objects
}
