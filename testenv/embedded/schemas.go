package embedded

import (
	"reflect"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/managedfields"
	"k8s.io/kube-openapi/pkg/validation/spec"
)

// schemaSet holds OpenAPI schemas by name. They are generated from the Go types in k8s.io/api, which provide model
// names, documentation and list merge strategies.
type schemaSet jsonObject

var metadataType = reflect.TypeFor[metav1.ObjectMeta]()

// schemaRefPrefix is the prefix of schema references in an OpenAPI v3 document.
const schemaRefPrefix = "#/components/schemas/"

func schemaRef(name string) jsonObject {
	return jsonObject{"allOf": []any{jsonObject{"$ref": schemaRefPrefix + name}}}
}

// add adds the schemas of a struct type and of all types that it references. It returns the schema name.
func (s schemaSet) add(typ reflect.Type) string {
	value := reflect.New(typ).Interface()
	name := strings.ReplaceAll(typ.PkgPath(), "/", ".") + "." + typ.Name()
	if named, ok := value.(interface{ OpenAPIModelName() string }); ok {
		name = named.OpenAPIModelName()
	}
	if s[name] != nil {
		return name
	}
	model := jsonObject{"type": "object"}
	s[name] = model // Register it first, because its fields may refer to it.
	documentation := map[string]string{}
	if documented, ok := value.(interface{ SwaggerDoc() map[string]string }); ok {
		documentation = documented.SwaggerDoc()
	}
	if text := documentation[""]; text != "" {
		model["description"] = text
	}
	properties, required := jsonObject{}, []string{}
	s.addFields(typ, documentation, properties, &required)
	if len(properties) > 0 {
		model["properties"] = properties
	}
	if len(required) > 0 {
		model["required"] = required
	}
	return name
}

func (s schemaSet) addFields(typ reflect.Type, documentation map[string]string, properties jsonObject,
	required *[]string) {
	for i := range typ.NumField() {
		field := typ.Field(i)
		name, tagOptions, _ := strings.Cut(field.Tag.Get("json"), ",")
		switch {
		case name == "-" || !field.IsExported():
			continue
		case name == "" && field.Anonymous:
			inner := documentation
			if documented, ok := reflect.New(field.Type).Interface().(interface{ SwaggerDoc() map[string]string }); ok {
				inner = documented.SwaggerDoc()
			}
			s.addFields(field.Type, inner, properties, required)
			continue
		}
		model := s.schemaOf(field.Type)
		if text := documentation[name]; text != "" {
			model["description"] = text
		}
		if strategy := field.Tag.Get("patchStrategy"); strategy != "" {
			model["x-kubernetes-patch-strategy"] = strategy
		}
		if key := field.Tag.Get("patchMergeKey"); key != "" {
			model["x-kubernetes-patch-merge-key"] = key
		}
		if properties[name] = model; !strings.Contains(tagOptions, "omitempty") &&
			field.Type.Kind() != reflect.Pointer {
			*required = append(*required, name)
		}
	}
}

// schemaOf returns the schema of a field's type.
func (s schemaSet) schemaOf(typ reflect.Type) jsonObject {
	if typ.Kind() == reflect.Pointer {
		return s.schemaOf(typ.Elem())
	}
	if model := specialSchemaOf(typ); model != nil {
		return model
	}
	switch typ.Kind() {
	case reflect.String:
		return jsonObject{"type": "string"}
	case reflect.Bool:
		return jsonObject{"type": "boolean"}
	case reflect.Int32, reflect.Int64, reflect.Int:
		return jsonObject{"type": "integer", "format": typ.Kind().String()}
	case reflect.Float32, reflect.Float64:
		return jsonObject{"type": "number", "format": "double"}
	case reflect.Slice:
		if typ.Elem().Kind() == reflect.Uint8 {
			return jsonObject{"type": "string", "format": "byte"}
		}
		return jsonObject{"type": "array", "items": s.schemaOf(typ.Elem())}
	case reflect.Map:
		return jsonObject{"type": "object", "additionalProperties": s.schemaOf(typ.Elem())}
	case reflect.Struct:
		return schemaRef(s.add(typ))
	}
	return jsonObject{}
}

// specialSchemaOf returns the schema of a type with a custom JSON encoding, or nil for other types.
func specialSchemaOf(typ reflect.Type) jsonObject {
	switch value := reflect.New(typ).Elem().Interface().(type) {
	case interface{ OpenAPIV3OneOfTypes() []string }:
		var list []any
		for _, item := range value.OpenAPIV3OneOfTypes() {
			list = append(list, jsonObject{"type": item})
		}
		model := jsonObject{"oneOf": list}
		if formatted, ok := value.(interface{ OpenAPISchemaFormat() string }); ok &&
			formatted.OpenAPISchemaFormat() != "" {
			model["format"] = formatted.OpenAPISchemaFormat()
		}
		return model
	case interface {
		OpenAPISchemaType() []string
		OpenAPISchemaFormat() string
	}:
		model := jsonObject{"type": value.OpenAPISchemaType()[0]}
		if format := value.OpenAPISchemaFormat(); format != "" {
			model["format"] = format
		}
		return model
	case runtime.RawExtension, metav1.FieldsV1:
		return jsonObject{"type": "object"}
	}
	return nil
}

// newTypeConverter returns the type converter for the managedFields of a custom resource. Without a schema, lists are
// atomic.
func (d *definition) newTypeConverter() managedfields.TypeConverter {
	all := schemaSet{}
	for _, version := range d.Versions {
		if d.schema(version.Name) == nil {
			return managedfields.NewDeducedTypeConverter()
		}
		k := &kind{definition: d}
		k.Group, k.Kind = d.Group, d.Names.Kind
		k.addSchema(all, version.Name)
	}
	return all.newTypeConverter()
}

func (s schemaSet) newTypeConverter() managedfields.TypeConverter {
	model := map[string]*spec.Schema{}
	for name, item := range s {
		parsed := &spec.Schema{}
		if err := parsed.UnmarshalJSON(mustMarshal(item)); err != nil {
			return managedfields.NewDeducedTypeConverter()
		}
		model[name] = parsed
	}
	converter, err := managedfields.NewTypeConverter(model, false)
	if err != nil {
		return managedfields.NewDeducedTypeConverter()
	}
	return converter
}

// newScaleTypeConverter returns a type converter for Scale, which client-go's converter does not cover.
func newScaleTypeConverter() managedfields.TypeConverter {
	all := schemaSet{}
	(&kind{Resource: scaleResource}).addSchema(all, scaleResource.Version)
	return all.newTypeConverter()
}
