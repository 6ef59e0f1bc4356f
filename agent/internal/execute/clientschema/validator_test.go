package clientschema

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"

	openapiv2 "github.com/google/gnostic-models/openapiv2"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// Package execute compares the results with a real kubectl 1.22. These tests use a fake server for faults and sizes.

// newDocument returns a document in which a Widget's spec has one field, after otherKinds kinds of 256 KiB each.
func newDocument(t *testing.T, field string, otherKinds int) []byte {
	t.Helper()
	document, err := openapiv2.ParseDocument(fmt.Appendf(nil, `
swagger: "2.0"
info: {title: test, version: v1}
paths: {}
definitions:
  Other:
    x-kubernetes-group-version-kind: [{group: example.com, version: v1, kind: Other}]
  Spec:
    properties: {%s: {type: string}, parent: {$ref: "#/definitions/Spec"}}
  Widget:
    x-kubernetes-group-version-kind: [{group: example.com, version: v1, kind: Widget}]
    properties: {apiVersion: {type: string}, kind: {type: string}, spec: {$ref: "#/definitions/Spec"}}
`, field))
	must.NoError(t, err)

	parsed := document.GetDefinitions().GetAdditionalProperties()
	other := parsed[0].GetValue()
	other.Description = strings.Repeat("x", 256<<10)
	var definitions []*openapiv2.NamedSchema
	for i := range otherKinds {
		definitions = append(definitions, &openapiv2.NamedSchema{Name: fmt.Sprint("Other", i), Value: other})
	}
	document.Definitions.AdditionalProperties = append(definitions, parsed[1:]...)

	encoded, err := proto.Marshal(document)
	must.NoError(t, err)
	return encoded
}

func newWidget(field string) *unstructured.Unstructured {
	return &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "example.com/v1", "kind": "Widget", "spec": map[string]any{field: "value"},
	}}
}

type fakeServer struct {
	source    Source
	document  atomic.Pointer[[]byte]
	downloads atomic.Int32
}

func startFakeServer(t *testing.T, document []byte) *fakeServer {
	fake := &fakeServer{}
	fake.document.Store(&document)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		current := *fake.document.Load()
		etag := fmt.Sprintf(`"%x"`, sha256.Sum256(current))
		if r.Header.Get("If-None-Match") == etag {
			w.WriteHeader(http.StatusNotModified)
			return
		}
		fake.downloads.Add(1)
		w.Header().Set("ETag", etag)
		_, _ = w.Write(current)
	}))
	t.Cleanup(server.Close)
	fake.source = Source{Client: server.Client(), URL: server.URL}
	return fake
}

func (f *fakeServer) expectValid(t *testing.T, v *Validator, manifest *unstructured.Unstructured, want bool) {
	t.Helper()
	got, err := v.IsValid(t.Context(), f.source, manifest)
	must.NoError(t, err)
	if got != want {
		t.Errorf("IsValid(%v) = %t", manifest.Object, got)
	}
}

func TestValidator_DownloadsOncePerAccountAndDocument(t *testing.T) {
	server := startFakeServer(t, newDocument(t, "size", 0))
	pool := NewPool()
	validator := pool.NewValidator()
	server.expectValid(t, validator, newWidget("size"), true)
	server.expectValid(t, validator, newWidget("color"), false)

	server.document.Store(new(newDocument(t, "color", 0)))
	server.expectValid(t, validator, newWidget("color"), true)
	server.expectValid(t, pool.NewValidator(), newWidget("color"), true)

	if got := server.downloads.Load(); got != 3 {
		t.Errorf("got %d downloads, want 3", got)
	}
}

func TestValidator_AcceptsUnpublishedKind(t *testing.T) {
	manifest := newWidget("color")
	manifest.SetKind("Gadget")
	startFakeServer(t, newDocument(t, "size", 0)).expectValid(t, NewPool().NewValidator(), manifest, true)
}

func TestValidator_StreamsLargeDocument(t *testing.T) {
	document := newDocument(t, "size", 600)
	server := startFakeServer(t, document)

	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	server.expectValid(t, NewPool().NewValidator(), newWidget("color"), false)
	runtime.ReadMemStats(&after)

	allocated := after.TotalAlloc - before.TotalAlloc
	t.Logf("a document of %d MiB allocated %d MiB", len(document)>>20, allocated>>20)
	if allocated > 24<<20 {
		t.Error("the validation allocated more than 24 MiB")
	}
}

func TestExtractSchema_RejectsIncompleteDocument(t *testing.T) {
	complete := newDocument(t, "size", 0)
	documents := [][]byte{[]byte("<html>Sign in</html>"), []byte(`{"swagger":"2.0"}`)}
	for length := range complete {
		documents = append(documents, complete[:length])
	}

	for _, document := range documents {
		if _, err := extractSchema(bytes.NewReader(document), newWidget("size").GroupVersionKind()); err == nil {
			t.Errorf("no error for %q", document)
		}
	}
}

func TestParseDefinition_RejectsMalformedFields(t *testing.T) {
	field := func(number protowire.Number, value []byte) []byte {
		return protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), value)
	}
	malformed := []byte{0xff}
	for name, encoded := range map[string][]byte{
		"definition": malformed,
		"schema":     field(namedSchemaValueField, malformed),
		"extension":  field(namedSchemaValueField, field(schemaExtensionField, malformed)),
	} {
		if _, err := parseDefinition(encoded); err == nil {
			t.Errorf("no error for a malformed %s", name)
		}
	}
}

func TestSchemaCache_IsBounded(t *testing.T) {
	for _, entryBytes := range []int{1, 1 << 20} {
		pool := NewPool()
		entry := cacheEntry{schema: kindSchema{definitions: map[string][]byte{"": make([]byte, entryBytes)}}}
		for range 2 * maxCacheEntries {
			pool.cache.put(cacheKey{validator: pool.NewValidator()}, entry)
		}

		want := min(maxCacheEntries, maxCacheBytes/entryBytes)
		if got := len(pool.cache.entries); got != want {
			t.Errorf("got %d entries of %d bytes, want %d", got, entryBytes, want)
		}
	}
}
