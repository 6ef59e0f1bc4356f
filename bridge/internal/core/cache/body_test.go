package cache

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/fairlead/fairlead/proto/cats"
)

const validBody = `{"attributes":{"apiVersion":"apps/v1","fullResourceName":"replicaSet r","kind":"replicaSet","manifest":{"apiVersion":"apps/v1","kind":"ReplicaSet","metadata":{"name":"r","namespace":"n","labels":{"a":"\ud83d\ude00"},"ownerReferences":[{"kind":"Deployment","name":"d"} , {}],"creationTimestamp":null},"a":["}",{"\"":1e3}]},"moniker":{},"name":"r","namespace":"n"},"id":"kubernetes.v2:infrastructure:replicaSet:a:n:r","relationships":{"pod":[],"deployment":["kubernetes.v2:infrastructure:deployment:a:n:d"]},"ttlSeconds":-1}`

var validKey = cats.Key{Type: "replicaSet", Scope: "n", Name: "r"}

func TestValidateBody_AcceptsWhitespaceAndEscapes(t *testing.T) {
	var spaced bytes.Buffer
	if err := json.Indent(&spaced, []byte(validBody), "\t", "\r\n  "); err != nil {
		t.Fatal(err)
	}
	for _, body := range []string{validBody, " " + spaced.String() + "\n", strings.Replace(validBody, `"id"`,
		`"\u0069d"`, 1)} {
		if err := validateBody("a", validKey, "kubernetes.v2:infrastructure:replicaSet:a:n:r", []byte(body)); err != nil {
			t.Errorf("%s: %v", body, err)
		}
	}
}

func TestValidateBody_AcceptsNullInOptionalFields(t *testing.T) {
	id, _ := validKey.ID("a")
	body := strings.NewReplacer(`"moniker":{}`, `"moniker":{"sequence":null}`, `"labels":`, `"labels":null,"a":`,
		`"ownerReferences":`, `"ownerReferences":null,"b":`).Replace(validBody)
	if err := validateBody("a", validKey, id, []byte(body)); err != nil {
		t.Error(err)
	}
}

// A rejection is logged and sent to the agent, so it must not include the decoder's message.
func TestValidateBody_DoesNotQuoteMalformedValues(t *testing.T) {
	id, _ := validKey.ID("a")
	for _, padding := range []int{0, maxFieldNameBytes} { // Only a large body is read token by token.
		body := strings.Replace(validBody, `1e3`, `{"hunter2":x}`, 1) + strings.Repeat(" ", padding)
		err := validateBody("a", validKey, id, []byte(body))
		if !errors.Is(err, errInvalidJSON) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("got %v, want errInvalidJSON without the body's content", err)
		}
	}
}

// FuzzCheckBody searches for bodies that crash validateBody, and for accepted bodies that encoding/json reads
// differently.
func FuzzCheckBody(f *testing.F) {
	f.Add([]byte(validBody))
	f.Add([]byte(`{"attributes":{"name":"r"},"id":"x","relationships":{},"ttlSeconds":600}`))
	f.Add([]byte(`{"a":{"b":[1,2,{"c":"\\\""}]},"d":null,"e":-1.5e+7}`))
	f.Add([]byte("{}"))
	f.Add([]byte(` { "" : [ ] } `))
	f.Fuzz(func(t *testing.T, body []byte) {
		id, _ := validKey.ID("a")
		err := validateBody("a", validKey, id, body)
		if err != nil {
			return
		}
		var decoded struct {
			Attributes struct {
				Kind, Name, Namespace string
			} `json:"attributes"`
			ID            string              `json:"id"`
			Relationships map[string][]string `json:"relationships"`
		}
		if err := json.Unmarshal(body, &decoded); err != nil {
			t.Fatalf("accepted, but: %v", err)
		}
		if decoded.ID != id || decoded.Attributes.Kind != "replicaSet" || decoded.Attributes.Name != "r" ||
			decoded.Attributes.Namespace != "n" {
			t.Errorf("accepted as another row: %+v", decoded)
		}
	})
}

// FuzzReader verifies that jsonReader and encoding/json accept the same inputs, and read the same object members.
func FuzzReader(f *testing.F) {
	for _, seed := range []string{
		validBody, `{"a":{"b":[1,2,{"c":"\\\""}]},"d":null,"e":-1.5e+7}`, ` { "\u0000" : [ ] , "x":true} `,
		`"\ud83d\ude00 \\ud800 \u00e9 größe 漢字 plain text of some length"`,
		`"\ud83d\ud83d"`, `"\udc00"`, `[01]`, `[-]`, `[1.]`, `[1e]`, `[1E-07,0,-0.0]`, `{"a":1,}`, `[1,]`, `{"a"}`,
		`{a:1}`, `nul`, `tru`, `falsee`, "\"\x7f\"", "\"\x1f\"", "\"\xff\"",
		"\"\xed\xa0\x80\"", `"1234567\n"`, `"12345678`, `{"a":1,"\u0061":2}`, "[1]\x00", `"\x"`, `"\u12"`,
		`"\ud83d\u12"`,
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		r := newJSONReader(data)
		err := cmp.Or(validateText(data), r.skipValue())
		if err == nil {
			err = r.expectEOF()
		}
		valid := json.Valid(data) && utf8.Valid(data)
		switch {
		case err == nil && !valid:
			t.Fatal("accepted invalid JSON or UTF-8")
		case err == nil && hasUnpairedSurrogate(data):
			t.Fatal("accepted an unpaired surrogate")
		case errors.Is(err, errUnpairedSurrogate) && valid && !hasUnpairedSurrogate(data):
			t.Fatal("rejected a valid surrogate pair")
		case err != nil && valid && !hasUnpairedSurrogate(data) && len(data) < maxJSONDepth:
			t.Fatalf("rejected valid JSON: %v", err)
		case err != nil:
			return
		}
		compareMembers(t, data)
	})
}

// compareMembers verifies that jsonReader and encoding/json read the same members from an object.
func compareMembers(t *testing.T, object []byte) {
	t.Helper()
	got := map[string]json.RawMessage{}
	r := newJSONReader(object)
	err := r.readObject(func(name []byte) error {
		member := string(name)
		start := r.pos
		err := r.skipValue()
		got[member] = bytes.TrimLeft(object[start:r.pos], ": \t\r\n")
		return err
	})
	if err != nil {
		return // not an object, or it has a duplicate field
	}
	want := map[string]json.RawMessage{}
	if err := json.Unmarshal(object, &want); err != nil {
		t.Fatalf("read, but: %v", err)
	}
	if len(got) != len(want) {
		t.Fatalf("%d members, want %d", len(got), len(want))
	}
	for name, value := range want {
		if !bytes.Equal(got[name], value) {
			t.Errorf("%q is %s, want %s", name, got[name], value)
		}
	}
}

// hasUnpairedSurrogate reports whether valid JSON contains an unpaired surrogate, which Go decodes as U+FFFD.
func hasUnpairedSurrogate(data []byte) bool {
	return strings.Count(decodedStrings(data), "\uFFFD") > strings.Count(string(data),
		"\uFFFD")+strings.Count(strings.ToLower(string(data)), `\ufffd`)
}

// decodedStrings returns the concatenation of all decoded strings in valid JSON.
func decodedStrings(data []byte) string {
	var text strings.Builder
	for tokens := json.NewDecoder(bytes.NewReader(data)); ; {
		token, err := tokens.Token()
		if err != nil {
			return text.String()
		}
		if s, ok := token.(string); ok {
			text.WriteString(s)
		}
	}
}

func TestJSONReader_EnforcesLimits(t *testing.T) {
	for name, c := range map[string]struct {
		body string
		want error
	}{
		"maximum depth": {strings.Repeat("[", maxJSONDepth) + strings.Repeat("]", maxJSONDepth), nil},
		"too deep": {strings.Repeat(`{"a":`, maxJSONDepth+1) + "1" + strings.Repeat("}", maxJSONDepth+1),
			errTooDeep},
		"far too deep":      {strings.Repeat("[", 1<<20), errTooDeep},
		"many siblings":     {"[" + strings.Repeat("[],", 2*maxJSONDepth) + "{}]", nil},
		"longest number":    {strings.Repeat("1", maxNumberLength), nil},
		"number too long":   {"[0." + strings.Repeat("1", maxNumberLength) + "]", errNumberTooLong},
		"a long exponent":   {"1e" + strings.Repeat("0", maxNumberLength), errNumberTooLong},
		"longest name":      {`{"` + strings.Repeat("n", maxFieldNameBytes) + `":1}`, nil},
		"name too long":     {`{"a":[{"` + strings.Repeat("n", maxFieldNameBytes+1) + `":1}]}`, errNameTooLong},
		"long string value": {`"` + strings.Repeat("n", maxFieldNameBytes+1) + `"`, nil},
	} {
		r := newJSONReader([]byte(c.body))
		if err := r.skipValue(); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
	}
}

func TestJSONReader_RejectsLongNumberAtEveryOffset(t *testing.T) {
	number := "-1." + strings.Repeat("1", maxNumberLength-5) + "e+1"
	for offset := range maxNumberLength {
		r := newJSONReader([]byte("[" + strings.Repeat(" ", offset) + number + "]"))
		if err := r.skipValue(); !errors.Is(err, errNumberTooLong) {
			t.Errorf("offset %d: %v, want %v", offset, err, errNumberTooLong)
		}
	}
}

func TestJSONReader_RejectsDuplicateFields(t *testing.T) {
	for _, count := range []int{1, 12, 13, 500} {
		object := "{"
		for i := range count {
			object += fmt.Sprintf(`"n%d":0,`, i)
		}
		for _, duplicate := range []string{`"n0"`, fmt.Sprintf(`"n%d"`, count-1), `"\u006e0"`} {
			r := newJSONReader([]byte(object + duplicate + ":0}"))
			if err := r.readObject(func([]byte) error {
				return r.skipValue()
			}); err == nil || !strings.Contains(err.Error(), "duplicate field") {
				t.Errorf("%s after %d names: %v", duplicate, count, err)
			}
		}
	}
}

func BenchmarkCheckBody(b *testing.B) {
	// The body resembles a pod of 4 KiB: field names, short strings and an annotation.
	container := `,{"env":[{"name":"HOME","value":"/home/web"}],"image":"registry.example.com/team/web:1.2.3","imagePullPolicy":"IfNotPresent","ports":[{"containerPort":8080,"protocol":"TCP"}],"resources":{"limits":{"cpu":"1","memory":"512Mi"}}}`
	body := []byte(strings.Replace(validBody, `"a":["}",`, `"x":"`+strings.Repeat("abcdefgh", 100)+`","a":["}"`+
		strings.Repeat(container, 10)+",", 1))
	id, _ := validKey.ID("a")
	b.SetBytes(int64(len(body)))
	b.ReportAllocs()
	for b.Loop() {
		if err := validateBody("a", validKey, id, body); err != nil {
			b.Fatal(err)
		}
	}
}
