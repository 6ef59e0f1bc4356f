package embedded

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/fairlead/fairlead/testenv/fakekube"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/managedfields"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/client-go/util/jsonpath"
	openapi "k8s.io/kube-openapi/pkg/validation/errors"
)

func toLower(text string) string { return strings.ToLower(text) }

// toJSONValue returns a deep copy of value that consists of generic JSON types.
func toJSONValue(value any) any {
	var copied any
	_ = json.Unmarshal(mustMarshal(value), &copied)
	if number, ok := copied.(float64); ok && number == float64(int64(number)) {
		return int64(number) // as in decoded objects
	}
	return copied
}

// toFieldError converts a schema validation error to the field error that the real API server returns.
func toFieldError(err error) *field.Error {
	var validationErr *openapi.Validation
	if !errors.As(err, &validationErr) {
		return field.Invalid(nil, "", err.Error())
	}
	path := field.NewPath(strings.TrimPrefix(validationErr.Name, "."))
	value := validationErr.Value
	if value == nil {
		value = ""
	}
	switch validationErr.Code() {
	case openapi.RequiredFailCode:
		return field.Required(path, "")
	case openapi.EnumFailCode:
		allowed := make([]string, 0, len(validationErr.Values))
		for _, item := range validationErr.Values {
			allowed = append(allowed, fmt.Sprint(item))
		}
		return field.NotSupported(path, validationErr.Value, allowed)
	case openapi.InvalidTypeCode:
		return field.TypeInvalid(path, value, err.Error())
	}
	return field.Invalid(path, value, err.Error())
}

// resource returns the resource that d defines. It returns false if no version is served.
func (d *definition) resource() (fakekube.Resource, bool) {
	r := fakekube.Resource{
		Group: d.Group, Kind: d.Names.Kind, Plural: d.Names.Plural, Singular: d.Names.Singular,
		ShortNames: d.Names.ShortNames, Categories: d.Names.Categories,
		ClusterScoped: d.Scope == "Cluster", Custom: true, Verbs: allVerbs,
	}
	for _, version := range d.Versions {
		switch {
		case !version.Served:
			continue
		case r.Version == "":
			r.Version = version.Name
			r.Table = newCustomTable(version.AdditionalPrinterColumns)
			for _, selectable := range version.SelectableFields {
				r.Fields = append(r.Fields, strings.TrimPrefix(selectable.JSONPath, "."))
			}
			if version.Subresources.Status != nil {
				r.Subresources = append(r.Subresources, fakekube.Subresource{
					Name: "status", Group: d.Group, Version: version.Name, Kind: d.Names.Kind, Verbs: subresourceVerbs,
				})
			}
			if version.Subresources.Scale != nil {
				r.Subresources = append(r.Subresources, scaleSubresource)
			}
		default:
			r.Versions = append(r.Versions, version.Name)
		}
	}
	return r, r.Version != ""
}

// syncDefinition starts or continues serving the kind of a written CRD. If next is nil, it stops serving the kind.
func (c *Cluster) syncDefinition(old, next object) {
	crd := next
	if crd == nil {
		crd = old
	}
	d, err := parseDefinition(crd)
	if err != nil {
		return // The definition was already validated.
	}
	r, served := d.resource()
	if next == nil || !served {
		c.store.Undefine(d.Group, d.Names.Plural)
		c.kinds.remove(d.Group, d.Names.Plural)
		return
	}
	existing := c.kinds.find(d.Group, d.Names.Plural)
	if existing == nil {
		c.store.Define(r)
	} else {
		c.store.Redefine(r)
	}
	c.kinds.put(&kind{
		Resource: r, store: c.store.Store(d.Group, d.Names.Plural), definition: d, typeConverter: d.newTypeConverter(),
		fieldManagers: map[[2]string]*managedfields.FieldManager{},
	})
}

// newCustomTable returns the table for the additional printer columns of a CRD.
func newCustomTable(columns []printerColumn) *fakekube.Table {
	definitions := []metav1.TableColumnDefinition{{Name: "Name", Type: "string", Format: "name"}}
	paths := []*jsonpath.JSONPath{}
	if len(columns) == 0 {
		columns = []printerColumn{{Name: "Age", Type: "date", JSONPath: ".metadata.creationTimestamp"}}
	}
	for _, column := range columns {
		path := jsonpath.New(column.Name).AllowMissingKeys(true)
		if path.Parse("{"+column.JSONPath+"}") != nil {
			continue // Column paths are not validated, so skip invalid ones.
		}
		paths = append(paths, path)
		definitions = append(
			definitions, metav1.TableColumnDefinition{
				Name: column.Name, Type: column.Type, Format: column.Format, Description: column.Description,
				Priority: column.Priority,
			},
		)
	}
	return &fakekube.Table{Columns: definitions, Cells: func(raw []byte) []any {
		var content map[string]any
		_ = json.Unmarshal(raw, &content)
		name, _, _ := unstructured.NestedString(content, "metadata", "name")
		cells := []any{name}
		for i, path := range paths {
			var text strings.Builder
			if path.Execute(&text, content) != nil {
				text.Reset()
			}
			cell := text.String()
			if at, err := time.Parse(time.RFC3339, cell); err == nil && definitions[i+1].Type == "date" {
				cell = formatAge(metav1.Time{Time: at})
			}
			cells = append(cells, cell)
		}
		return cells
	}}
}
