package embedded

import (
	"maps"
	"net/http"
	"slices"
	"strings"

	openapi "github.com/google/gnostic-models/openapiv2"
	"google.golang.org/protobuf/proto"
)

// swaggerMediaType is the only format in which kubectl reads OpenAPI v2.
const swaggerMediaType = "application/com.github.proto-openapi.spec.v2.v1.0+protobuf"

// serveSwagger serves one OpenAPI v2 document for all kinds. kubectl reads it if the kind of a manifest is missing from
// OpenAPI v3.
func (c *Cluster) serveSwagger(w http.ResponseWriter) {
	paths, all := jsonObject{}, schemaSet{}
	for _, k := range c.kinds.listable() {
		for _, version := range k.versions() {
			k.addPaths(paths, version)
			k.addSchema(all, version)
		}
	}
	text := mustMarshal(toV2(toJSONValue(jsonObject{
		"swagger": "2.0", "info": jsonObject{"title": "Kubernetes", "version": "embedded"}, "paths": paths,
		"definitions": all,
	})))
	document, err := openapi.ParseDocument(text)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	raw, err := proto.Marshal(document)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", swaggerMediaType)
	_, _ = w.Write(raw)
}

// toV2 converts a part of an OpenAPI v3 document to v2, and drops what v2 cannot express.
func toV2(value any) any {
	switch value := value.(type) {
	case []any:
		for i := range value {
			value[i] = toV2(value[i])
		}
	case jsonObject:
		return objectToV2(value)
	case string:
		return referenceToV2(value)
	}
	return value
}

func objectToV2(part jsonObject) any {
	if allOf, ok := part["allOf"].([]any); ok && len(allOf) == 1 {
		return toV2(allOf[0])
	}
	if _, hasOneOf := part["oneOf"]; hasOneOf {
		part["type"] = "string"
	}
	if body, ok := part["requestBody"].(jsonObject); ok {
		part["consumes"] = []any{}
		for _, media := range slices.Sorted(maps.Keys(body["content"].(jsonObject))) {
			part["consumes"] = append(part["consumes"].([]any), media)
		}
	}
	if schema, ok := part["schema"].(jsonObject); ok && part["in"] == "query" {
		part["type"] = schema["type"]
		delete(part, "schema")
	}
	for _, name := range []string{"requestBody", "allOf", "anyOf", "oneOf", "not", "nullable"} {
		delete(part, name)
	}
	for name, inner := range part {
		part[name] = toV2(inner)
	}
	return part
}

func referenceToV2(text string) string {
	if name, ok := strings.CutPrefix(text, schemaRefPrefix); ok {
		return "#/definitions/" + name
	}
	return text
}
