package kubejson

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"
	"testing"
	"testing/iotest"

	"k8s.io/apimachinery/pkg/runtime/schema"
	kjson "sigs.k8s.io/json"

	"github.com/fairlead/fairlead/internal/cachefields"
	"github.com/fairlead/fairlead/internal/testing/seed"
)

var (
	all        = cachefields.Everything()
	fullPod    = cachefields.Full.Select(podKind.GroupKind()).Decoded
	fullSecret = cachefields.Full.Select(schema.GroupKind{Kind: "Secret"}).Decoded
)

// edgeCaseDocuments holds valid and invalid JSON that a decoder might get wrong.
var edgeCaseDocuments = []string{
	`{}`, ` {"a" : [ ] , "b":{ } }` + "\n", `{"a":1,"a":{"b":2},"a":"last"}`,
	`{"metadata":{"x":1},"metadata":{"managedFields":1,"y":2}}`,
	`{"n":[0,-0,1,-1,10,9223372036854775807,9223372036854775808,-9223372036854775809,1.0,1e3,1E-3,1.5e+2,0.1,123456789012345678901234567890]}`,
	`{"s":["","\u0000","\ud83d\ude00","\ud83d","\ude00x","é","日本","\"\\\/\b\f\n\r\t","` + strings.Repeat("long ", 40) +
		`","` + "\xff\xfe" + `","a` + "\x7f" + `"]}`,
	`{"k\u0065y":1,"key":2,"` + "\xff" + `":3,"":4}`,
	`{"w":[true,false,null],"deep":` + strings.Repeat(`[`, 200) + strings.Repeat(`]`, 200) + `}`,
	`null`, `[]`, `"x"`, `1`, ``, ` `, `{`, `{"a"`, `{"a":`, `{"a":1`, `{"a":1,`, `{"a":1,}`, `{,}`, `{"a":[1,]}`,
	`{"a":[,]}`, `{a:1}`, `{"a":tru}`, `{"a":nul`, `{"a":truex}`,
	`{"a":01}`, `{"a":1.}`, `{"a":.5}`, `{"a":+1}`, `{"a":-}`, `{"a":1e}`, `{"a":1e+}`, `{"a":--1}`, `{"a":1-1}`,
	`{"a":1e999}`, `{"a":"` + "\n" + `"}`, `{"a":"\x"}`, `{"a":"\u12g4"}`, `{"a":"\u123`, `{"a":"x`,
	`{"a":1}}`, `{"a":1} {"b":2}`, `{"a":1}x`, "\ufeff{}", `{"a":NaN}`, `{"a":1]`, `{"a":[1}`, `{"a" 1}`,
	`{"a":1 "b":2}`, `{"a":[1 2]}`,
}

// assertMatchesClientGo checks that text decodes as it does with client-go.
func assertMatchesClientGo(t *testing.T, text string) {
	t.Helper()
	var want map[string]any
	wantErr := kjson.UnmarshalCaseSensitivePreserveInts([]byte(text), &want)
	got, err := decodeObject([]byte(text), all)
	switch {
	case (err == nil) != (wantErr == nil && want != nil):
		t.Errorf("%.200q: error %v, client-go's %v", text, err, wantErr)
	case err == nil && !reflect.DeepEqual(got, want):
		t.Errorf("%.200q: %#v, client-go's %#v", text, got, want)
	}
	// The result must not depend on how the input is split into reads.
	valid := json.Valid([]byte(text))
	for name, source := range map[string]io.Reader{"whole": strings.NewReader(text),
		"bytewise": iotest.OneByteReader(strings.NewReader(text)),
		"halves":   iotest.HalfReader(strings.NewReader(text))} {
		r := &jsonReader{source: source}
		raw, err := r.readValue()
		if valid && (err != nil || string(raw) != strings.Trim(text, " \n\t\r")) {
			t.Errorf("%.200q, %s: value %.200q, %v", text, name, raw, err)
		}
		if err == nil && !json.Valid(raw) {
			t.Errorf("%.200q, %s: %.200q is not valid JSON", text, name, raw)
		}
	}
}

func TestDecoder_MatchesClientGo(t *testing.T) {
	for _, text := range edgeCaseDocuments {
		assertMatchesClientGo(t, text)
	}
	for _, depth := range []int{maxDepth - 1, maxDepth, maxDepth + 1} {
		assertMatchesClientGo(t, `{"a":`+strings.Repeat(`[`, depth-1)+strings.Repeat(`]`, depth-1)+`}`)
		assertMatchesClientGo(t, strings.Repeat(`{"a":`, depth)+"1"+strings.Repeat(`}`, depth))
	}
}

func TestErrTooDeep_NamesTheLimit(t *testing.T) {
	for _, nested := range []string{`{"a":`, `[`} {
		text := []byte(`{"a":` + strings.Repeat(nested, maxDepth))
		_, decodeErr := decodeObject(text, all)
		_, skipErr := objectLimits.SkipValue(text, 0, 1)
		for _, err := range []error{decodeErr, skipErr} {
			if !errors.Is(err, ErrTooDeep) || !strings.Contains(err.Error(), fmt.Sprint(maxDepth)) {
				t.Errorf("nested %s: got %v, want ErrTooDeep with the limit", nested, err)
			}
		}
	}
}

// Interned strings of one object must not appear in another, and eviction must not lose strings.
func TestDecoder_DoesNotLeakStateBetweenObjects(t *testing.T) {
	random := seed.Rand(t)
	retained, wantRetained := map[string]any{}, map[string]any{}
	for n := range 3 * internTableSize {
		text := fmt.Sprintf(`{"k%d":"v%d","l":["v%d",{"same":"same","k%d":%d}]}`, n, n, random.IntN(n+1),
			random.IntN(n+1), n)
		var want map[string]any
		if err := kjson.UnmarshalCaseSensitivePreserveInts([]byte(text), &want); err != nil {
			t.Fatal(err)
		}
		raw := []byte(text)
		got, err := decodeObject(raw, all)
		clear(raw) // The result must not alias the input.
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("%s: %v, %v", text, got, err)
		}
		if n%100 == 0 {
			retained[text], wantRetained[text] = got, want
		}
		withPooledObject([]byte(text), all, false, func(pooled map[string]any, err error) {
			if err != nil || !reflect.DeepEqual(pooled, want) {
				t.Fatalf("%s decodes with pooling to %v, %v", text, pooled, err)
			}
			pooled["l"].([]any)[0] = "changed"
		})
	}
	if !reflect.DeepEqual(retained, wantRetained) {
		t.Error("retained objects were modified")
	}
}

// Pooled decoding must handle maps and lists of any size, invalid input, and nested calls.
func TestWithPooledObject_IsValidDuringCallback(t *testing.T) {
	sizes := []int{0, 1, smallMapSize - 1, smallMapSize, smallMapSize + 1, 3, maxRetainedCapacity + 1, 2}
	for _, members := range sizes {
		for _, broken := range []string{"", "!"} {
			var text strings.Builder
			text.WriteString(`{"m":{"a":"b"`)
			for n := range members {
				fmt.Fprintf(&text, `,"k%d":[%d,{},[]]`, n, n)
			}
			text.WriteString(`},"l":[[1],[],[{}]]` + broken + `}`)
			var want map[string]any
			wantErr := kjson.UnmarshalCaseSensitivePreserveInts([]byte(text.String()), &want)
			withPooledObject([]byte(text.String()), all, false, func(object map[string]any, err error) {
				if (err == nil) != (wantErr == nil) || err == nil && !reflect.DeepEqual(object, want) {
					t.Errorf("%d members: %v, error %v", members, object, err)
				}
				withPooledObject([]byte(`{"other":[{"x":1}]}`), all, false, func(map[string]any, error) {})
				if err == nil && !reflect.DeepEqual(object, want) {
					t.Errorf("%d members: the object changed during a nested call", members)
				}
			})
		}
	}
}

func TestDecoder_SkipsSecretDataAndManagedFields(t *testing.T) {
	const text = `{"data":{"a":"x"},"stringData":{"b":"y"},"d\u0061ta":1,"spec":{"data":1,"metadata":{"managedFields":1}},"metadata":{"managedFields":[{}],"name":"n","data":2}}`
	for _, c := range []struct {
		mask *cachefields.Mask
		want string
	}{
		{all, `{"data":1,"metadata":{"data":2,"managedFields":[{}],"name":"n"},"spec":{"data":1,"metadata":{"managedFields":1}},"stringData":{"b":"y"}}`},
		{fullPod, `{"data":1,"metadata":{"data":2,"name":"n"},"spec":{"data":1,"metadata":{"managedFields":1}},"stringData":{"b":"y"}}`},
		{fullSecret, `{"metadata":{"data":2,"name":"n"},"spec":{"data":1,"metadata":{"managedFields":1}}}`},
	} {
		object, err := decodeObject([]byte(text), c.mask)
		if err != nil {
			t.Fatal(err)
		}
		if got, _ := json.Marshal(object); string(got) != c.want {
			t.Errorf("got %s, want %s", got, c.want)
		}
	}
}

func FuzzJSONIsReadAsClientGoReadsIt(f *testing.F) {
	for _, text := range edgeCaseDocuments {
		f.Add(text)
	}
	f.Fuzz(assertMatchesClientGo)
}

func TestDecodeItem_NamesInvalidCharacter(t *testing.T) {
	_, err := DecodeItem([]byte(`{"a":<}`), schema.GroupVersionKind{}, all)
	if err == nil || !strings.Contains(err.Error(), `invalid character "<"`) {
		t.Errorf("got %v, want an error that names the character", err)
	}
}
