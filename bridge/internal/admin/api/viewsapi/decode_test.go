package viewsapi

import (
	"bytes"
	"encoding/json"
	"os"
	"reflect"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/admin/inventory"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/cats"
)

// Both decoders must read a row that Clouddriver wrote like the same row with integers, as an agent writes them.
//
// Clouddriver 2026.2.3 wrote testdata/clouddriver-rows.jsonl under "testenv up --stock", for a Deployment and for a
// CronJob with an active Job of 1.0E7 completions. The query was SELECT JSON_OBJECT('id', id, 'body', body).
func TestDecode_ReadsRowsThatClouddriverWrote(t *testing.T) {
	const golden = "../../../../../proto/cats/testdata/golden/"
	for _, file := range []string{golden + "1.38/everything.jsonl", golden + "2026.2/everything.jsonl",
		"testdata/clouddriver-rows.jsonl"} {
		content, err := os.ReadFile(file)
		must.NoError(t, err)
		checked := 0
		for line := range bytes.Lines(content) {
			var row struct{ ID, Body string }
			must.NoError(t, json.Unmarshal(line, &row))
			_, key, err := cats.ParseID(row.ID)
			if _, isIndexed := inventory.ParseKind(string(key.Type)); err == nil && isIndexed {
				checked++
				checkDecoders(t, key, store.RowBody{ID: row.ID, Body: []byte(row.Body)})
			}
		}
		if checked == 0 {
			t.Errorf("%s has no workloads", file)
		}
	}
}

func checkDecoders(t *testing.T, key cats.Key, row store.RowBody) {
	t.Helper()
	var body any
	must.NoError(t, json.Unmarshal(row.Body, &body))
	content, err := json.Marshal(body)
	must.NoError(t, err)
	withIntegers := store.RowBody{ID: row.ID, Body: content}

	got, gotManifest := inventory.Decode(key, row)
	want, wantManifest := inventory.Decode(key, withIntegers)
	if got.Created.IsZero() || !reflect.DeepEqual(got, want) || !reflect.DeepEqual(gotManifest, wantManifest) {
		t.Errorf("inventory:\ngot  %+v\nwant %+v", got, want)
	}
	if got, want := decodeResource(row), decodeResource(withIntegers); got.GetCreated() == nil ||
		!proto.Equal(got, want) {
		t.Errorf("application view:\ngot  %v\nwant %v", got, want)
	}
}
