package kubejson

import (
	"bytes"
	"os"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/fairlead/fairlead/internal/cachefields"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/cats"
)

// A row's hash must not depend on whether its pod was watched or fetched.
func FuzzCanonicalPodMatchesDecodedPod(f *testing.F) {
	pods, err := os.ReadFile("../../../../integration/benchmarks/internal/recorded/testdata/pods.jsonl")
	must.NoError(f, err)
	for pod := range bytes.Lines(pods) {
		f.Add(pod)
	}
	for _, value := range []string{
		`null`, `{ }`, `[ ]`, `"n"`, `{"a":null}`, ` { "b" : [ null , {} , true ] , "a" : false } `,
		`{"a":1,"b":2,"a":null,"\u0062":3}`, `{"a b":1,"a":2,"a\n":3,"é":4,"":5}`,
		`[-0,1.0,1e3,1e-7,9223372036854775808]`, `"\u0026\/\"\\\b\ud83d\ude00\ud83d"`, "{\"\xff\":\"\xc3\"}",
		strings.Repeat(`{"z":null,"a":[`, 20) + strings.Repeat(`]}`, 20),
		`{"a":1,}`, `[1,]`, `{"a"}`, `{"a":`, `"\x"`, "\"long text\n\"", `1e999`,
	} {
		f.Add([]byte(`{"spec":` + value + `,"status":{"z":` + value + `,"a":1}}`))
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		for _, mode := range []cachefields.Mode{cachefields.Full, cachefields.Reduced} {
			assertWatchedMatchesFetched(t, raw, podKind, mode.Select(podKind.GroupKind()))
		}
	})
}

// assertWatchedMatchesFetched returns the JSON that is sent for a resource.
func assertWatchedMatchesFetched(t *testing.T, raw []byte, kind schema.GroupVersionKind,
	fields cachefields.Selection) string {
	t.Helper()
	_, wantErr := DecodeItem(raw, kind, fields.Decoded)
	fetched, _ := DecodeItem(raw, kind, fields.Sent)
	want, _ := cats.AppendCanonicalJSON(nil, fetched)
	WithInventoryObject(raw, kind, fields.Decoded, func(watched map[string]any, err error) {
		if (err == nil) != (wantErr == nil) {
			t.Fatalf("got error %v, want %v", err, wantErr)
		}
		if err != nil {
			return
		}
		if _, ok := watched["spec"].(cats.CanonicalJSON); kind == podKind && !ok && fetched["spec"] != nil {
			t.Errorf("the spec is a %T", watched["spec"])
		}
		fields.Sent.Prune(watched)
		if got, _ := cats.AppendCanonicalJSON(nil, watched); !bytes.Equal(got, want) {
			t.Errorf("watched %s\nfetched %s", got, want)
		}
	})
	return string(want)
}
