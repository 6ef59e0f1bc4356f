package kube

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"reflect"
	"strings"
	"testing"
)

const jsonSample = `{"kind":"Deployment", "n":[0,-1,2.50,1e3,true,false,null,[],{}],` + "\n\t" +
	`"metadata":{"annotations":{"a":"{\"b\":1}\n","c\\n":"\\\"\u00e9\/<&>","d":"é\ud800"}},"n2":{"k":1,"k":2}}`

// compareWithStandardLibrary fails unless Decode and appendJSON agree with encoding/json. It reports whether
// Decode accepted the input.
func compareWithStandardLibrary(t *testing.T, content []byte) bool {
	t.Helper()
	got, gotErr := Decode(content)
	decoder := json.NewDecoder(bytes.NewReader(content))
	decoder.UseNumber()
	var want Object
	if err := decoder.Decode(&want); (err == nil) != (gotErr == nil) || !reflect.DeepEqual(got, want) {
		t.Fatalf("%q: decoded %v, want %v (%v)", content, got, want, err)
	}
	value := []any{got, Object(nil), []any(nil), got.Labels()}
	if marshaled, err := json.Marshal(value); err != nil || !bytes.Equal(appendJSON(nil, value), marshaled) {
		t.Fatalf("%q: encoded %s, want %s (%v)", content, appendJSON(nil, value), marshaled, err)
	}
	return gotErr == nil
}

func TestJSON_AgreesWithStandardLibraryAfterEveryEdit(t *testing.T) {
	if !compareWithStandardLibrary(t, []byte(jsonSample)) {
		t.Fatal("the sample was not decoded")
	}
	for i := range len(jsonSample) {
		compareWithStandardLibrary(t, []byte(jsonSample[:i]))
		for _, text := range append(strings.Split(`{}[]",:\ 0-.enu<`, ""), "", "\x00", "\x7f", "\xff", "\n") {
			compareWithStandardLibrary(t, []byte(jsonSample[:i]+text+jsonSample[i:]))
			compareWithStandardLibrary(t, []byte(jsonSample[:i]+text+jsonSample[i+1:]))
		}
	}
}

func TestDecode_AcceptsDeepObject(t *testing.T) {
	const depth = 200
	if _, err := Decode([]byte(strings.Repeat(`{"a":`, depth) + "1" + strings.Repeat("}", depth))); err != nil {
		t.Error(err)
	}
}

func TestFingerprint_HashesWhatStandardLibraryEncodes(t *testing.T) {
	hash := func(value any) string {
		content, err := json.Marshal(value)
		if err != nil {
			t.Fatal(err)
		}
		sum := sha256.Sum256(content)
		return hex.EncodeToString(sum[:12])
	}
	for _, spec := range []string{`null`, `1`, `{}`, `{"template":null}`, `{"replicas":2,"template":` + jsonSample + `}`} {
		o, err := Decode([]byte(`{"apiVersion":"apps/v1","kind":"Deployment","spec":` + spec + `}`))
		if err != nil {
			t.Fatal(err)
		}
		got := o.Fingerprint()
		if got.ContentHash != hash(withoutReplicas(o.NestedObject("spec"))) ||
			got.PodTemplateHash != hash(o.NestedObject("spec")["template"]) ||
			got.FullHash != hash([]any{o.ComparableContent(), Object{}, Object{}, nil}) {
			t.Errorf("spec %s: the hashes of %+v differ from those of stored fingerprints", spec, got)
		}
	}
}

func TestContentFingerprint_MatchesFingerprint(t *testing.T) {
	for _, kind := range []string{"Deployment", "DaemonSet", "ConfigMap"} {
		o, err := Decode([]byte(`{"apiVersion":"apps/v1","kind":"` + kind + `","metadata":{"uid":"u"},"data":{"a":"1"},` +
			`"spec":{"replicas":2,"template":` + jsonSample + `}}`))
		if err != nil {
			t.Fatal(err)
		}
		got, want := o.ContentFingerprint(), o.Fingerprint()
		got.PodTemplateHash, got.FullHash = want.PodTemplateHash, want.FullHash
		if got != want || got.ContentHash == "" {
			t.Errorf("%s: got %+v, want %+v", kind, got, want)
		}
	}
}
