package embedded

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/kube-openapi/pkg/validation/spec"
	"k8s.io/kube-openapi/pkg/validation/strfmt"
	"k8s.io/kube-openapi/pkg/validation/validate"
)

// crdPlural is the resource name of CustomResourceDefinitions.
const crdPlural = "customresourcedefinitions"

// definition is the part of a CustomResourceDefinition spec that this package uses.
type definition struct {
	Group string
	Scope string
	Names struct {
		Kind, ListKind, Plural, Singular string
		ShortNames, Categories           []string
	}
	Versions []definitionVersion
}

type definitionVersion struct {
	Name            string
	Served, Storage bool
	Schema          struct{ OpenAPIV3Schema *spec.Schema }
	Subresources    struct {
		Status *struct{}
		Scale  *scalePaths
	}
	AdditionalPrinterColumns []printerColumn
	SelectableFields         []struct{ JSONPath string }
}

type printerColumn struct {
	Name, Type, Format, Description, JSONPath string
	Priority                                  int32
}

func parseDefinition(o object) (*definition, error) {
	var crd struct{ Spec definition }
	if err := json.Unmarshal(mustMarshal(o.(*unstructured.Unstructured).Object), &crd); err != nil {
		return nil, fmt.Errorf("custom resource definition %s: %w", o.GetName(), err)
	}
	return &crd.Spec, nil
}

func (d *definition) version(name string) *definitionVersion {
	for i := range d.Versions {
		if d.Versions[i].Name == name {
			return &d.Versions[i]
		}
	}
	return nil
}

// schema returns the schema of a version. It returns nil if there is none, in which case any content is valid.
func (d *definition) schema(version string) *spec.Schema {
	if d == nil || d.version(version) == nil {
		return nil
	}
	return d.version(version).Schema.OpenAPIV3Schema
}

// establishDefinition sets the defaults of a CRD and marks it as established, because its kind is served immediately.
func establishDefinition(o *unstructured.Unstructured) {
	names, _, _ := unstructured.NestedMap(o.Object, "spec", "names")
	kind, _ := names["kind"].(string)
	if names["listKind"] == nil {
		names["listKind"] = kind + "List"
	}
	if names["singular"] == nil {
		names["singular"] = toLower(kind)
	}
	_ = unstructured.SetNestedMap(o.Object, names, "spec", "names")
	if _, ok, _ := unstructured.NestedMap(o.Object, "spec", "conversion"); !ok {
		_ = unstructured.SetNestedMap(o.Object, map[string]any{"strategy": "None"}, "spec", "conversion")
	}
	status, _, _ := unstructured.NestedMap(o.Object, "status")
	if status == nil {
		status = map[string]any{}
	}
	var stored any
	versions, _, _ := unstructured.NestedSlice(o.Object, "spec", "versions")
	for _, version := range versions {
		if version, ok := version.(map[string]any); ok && version["storage"] == true {
			stored = version["name"]
		}
	}
	storedVersions, _ := status["storedVersions"].([]any)
	if !slices.Contains(storedVersions, stored) {
		storedVersions = append(storedVersions, stored)
	}
	status["storedVersions"], status["acceptedNames"] = storedVersions, names
	if status["conditions"] == nil {
		now := time.Now().UTC().Format(time.RFC3339)
		status["conditions"] = []any{
			map[string]any{
				"type": "NamesAccepted", "status": "True", "reason": "NoConflicts", "message": "no conflicts found",
				"lastTransitionTime": now,
			},
			map[string]any{
				"type": "Established", "status": "True", "reason": "InitialNamesAccepted",
				"message": "the initial names have been accepted", "lastTransitionTime": now,
			},
		}
	}
	o.Object["status"] = status
}

// prune removes fields that are not in the schema and applies the schema's defaults. It returns an error for each
// removed field.
func (d *definition) prune(content map[string]any, version string) (unknown []error) {
	root := d.schema(version)
	if root == nil {
		return nil
	}
	for name, value := range content {
		if name == "apiVersion" || name == "kind" || name == "metadata" {
			continue
		}
		property, known := root.Properties[name]
		if !known && !shouldPreserveUnknownFields(root) {
			unknown = append(unknown, fmt.Errorf("unknown field %q", name))
			delete(content, name)
		} else if known {
			unknown = append(unknown, pruneValue(value, &property, name)...)
		}
	}
	fillDefaults(content, root)
	return unknown
}

func shouldPreserveUnknownFields(schema *spec.Schema) bool {
	preserve, _ := schema.Extensions.GetBool("x-kubernetes-preserve-unknown-fields")
	return preserve
}

func pruneValue(value any, schema *spec.Schema, path string) (unknown []error) {
	switch value := value.(type) {
	case []any:
		if schema.Items == nil || schema.Items.Schema == nil {
			return nil
		}
		for i, item := range value {
			unknown = append(unknown, pruneValue(item, schema.Items.Schema, fmt.Sprintf("%s[%d]", path, i))...)
		}
	case map[string]any:
		for _, name := range slices.Sorted(maps.Keys(value)) {
			property, known := schema.Properties[name]
			embedded, _ := schema.Extensions.GetBool("x-kubernetes-embedded-resource")
			switch additional := schema.AdditionalProperties; {
			case known:
				unknown = append(unknown, pruneValue(value[name], &property, path+"."+name)...)
			case embedded && (name == "apiVersion" || name == "kind" || name == "metadata"):
			case additional != nil && additional.Schema != nil:
				unknown = append(unknown, pruneValue(value[name], additional.Schema, path+"."+name)...)
			case additional != nil && additional.Allows, shouldPreserveUnknownFields(schema):
			default:
				unknown = append(unknown, fmt.Errorf("unknown field %q", path+"."+name))
				delete(value, name)
			}
		}
	}
	return unknown
}

func fillDefaults(value any, schema *spec.Schema) {
	switch value := value.(type) {
	case []any:
		if schema.Items != nil && schema.Items.Schema != nil {
			for _, item := range value {
				fillDefaults(item, schema.Items.Schema)
			}
		}
	case map[string]any:
		for name, property := range schema.Properties {
			if _, ok := value[name]; !ok && property.Default != nil {
				value[name] = toJSONValue(property.Default)
			}
			if item, ok := value[name]; ok {
				fillDefaults(item, &property)
			}
		}
		if schema.AdditionalProperties != nil && schema.AdditionalProperties.Schema != nil {
			for _, item := range value {
				fillDefaults(item, schema.AdditionalProperties.Schema)
			}
		}
	}
}

// validateCustom validates a custom resource against its schema, with the same library as the real API server.
func (k *kind) validateCustom(o *unstructured.Unstructured) (errs field.ErrorList) {
	schema := k.definition.schema(o.GroupVersionKind().Version)
	if schema == nil {
		return nil
	}
	result := validate.NewSchemaValidator(schema, nil, "", strfmt.Default).Validate(o.Object)
	for _, err := range result.Errors {
		errs = append(errs, toFieldError(err))
	}
	return errs
}
