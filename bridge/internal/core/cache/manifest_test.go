package cache

import (
	"bufio"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/fairlead/fairlead/proto/cats"
)

// TestValidateBody_AcceptsRealObjects reads the objects of two recorded clusters.
func TestValidateBody_AcceptsRealObjects(t *testing.T) {
	files, err := filepath.Glob(
		filepath.Join("..", "..", "..", "..", "proto", "cats", "testdata", "golden", "*", "objects.jsonl"),
	)
	if err != nil || len(files) < 2 {
		t.Fatal(files, err)
	}
	rows := 0
	for _, file := range files {
		f, err := os.Open(file)
		if err != nil {
			t.Fatal(err)
		}
		inventory := cats.NewInventory("a", cats.Options{AllApplicationRelationships: true})
		lines := bufio.NewScanner(f)
		lines.Buffer(nil, 1<<20)
		for lines.Scan() {
			var object map[string]any
			if err := json.Unmarshal(lines.Bytes(), &object); err != nil {
				t.Fatal(err)
			}
			changes, err := inventory.Put(object)
			if err != nil {
				continue // the ID is too long
			}
			for _, c := range changes {
				if c.Kind != cats.PutRow {
					continue
				}
				rows++
				id, err := c.Key.ID("a")
				if err != nil {
					t.Fatal(err)
				}
				if err := validateBody("a", c.Key, id, c.Body); err != nil {
					t.Errorf("%s: %v\n%.300s", c.Key, err, c.Body)
				}
			}
		}
		if err := lines.Err(); err != nil {
			t.Error(err)
		}
		_ = f.Close()
	}
	if rows < 500 {
		t.Errorf("only %d rows", rows)
	}
}

// KubernetesManifest.getSpecAsMap (Clouddriver 1.27 to 2026.3) treats a spec that is not a map as missing, and
// getStatus returns any value.
func TestReadManifest_AllowsAnySpecInCustomResources(t *testing.T) {
	for _, c := range []struct {
		apiVersion, kind, fields string
		valid                    bool
	}{
		{"example.com/v1", "Route", `"spec":[{"id":"home"}]`, true},
		{"example.com/v1", "Route", `"spec":{"uri":"x"},"status":"Ready"`, true},
		{"example.com/v1", "Route", `"spec":7,"status":true`, true},
		{"apps/v1", "Deployment", `"spec":{},"status":null`, true},
		{"apps/v1", "Deployment", `"spec":[]`, false},
		{"v1", "Pod", `"status":"Ready"`, false},
	} {
		key := cats.Key{Type: cats.TypeOf(c.apiVersion, c.kind), Scope: "web", Name: "listed"}
		r := newJSONReader([]byte(`{"apiVersion":"` + c.apiVersion + `","kind":"` + c.kind +
			`","metadata":{"name":"listed","namespace":"web"},` + c.fields + `}`))
		if err := r.readManifest(key); (err == nil) != c.valid {
			t.Errorf("%s %s: %v", c.kind, c.fields, err)
		}
	}
}
