package fakekube

import (
	"net/http"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// responseFormat is the representation of objects that a request accepts. The zero value selects complete objects.
type responseFormat struct {
	// metadataOnly selects PartialObjectMetadata.
	metadataOnly bool
	// table selects a Table. includeObject is what each row includes: None, Object or, by default, the metadata.
	table         bool
	includeObject string
}

// Table defines the columns that kubectl prints for a kind.
type Table struct {
	Columns []metav1.TableColumnDefinition
	// Cells returns the column values for an object in JSON.
	Cells func(object []byte) []any
}

func parseResponseFormat(r *http.Request) responseFormat {
	accept := r.Header.Get("Accept")
	if strings.HasPrefix(accept, "application/json;as=Table") {
		return responseFormat{table: true, includeObject: r.URL.Query().Get("includeObject")}
	}
	return responseFormat{metadataOnly: strings.Contains(accept, "application/json;as=PartialObjectMetadata")}
}

// typeMetaJSON returns the kind and apiVersion fields of an object or, with the suffix "List", of a list.
func (s responseFormat) typeMetaJSON(r *Resource, kindSuffix string) string {
	switch {
	case s.table:
		return `"kind":"Table","apiVersion":"meta.k8s.io/v1"`
	case s.metadataOnly:
		return `"kind":"PartialObjectMetadata` + kindSuffix + `","apiVersion":"meta.k8s.io/v1"`
	}
	return `"kind":"` + r.Kind + kindSuffix + `","apiVersion":"` + r.groupVersion() + `"`
}

// itemsPrefix returns the JSON that precedes the items or rows of a list.
func (s responseFormat) itemsPrefix(r *Resource) []byte {
	if !s.table {
		return []byte(`,"items":[`)
	}
	return append(append([]byte(`,"columnDefinitions":`), mustMarshal(r.Table.Columns)...), `,"rows":[`...)
}

// renderObject returns an object with its kind and apiVersion, as in gets and watch events.
func renderObject(r *Resource, o *object, format responseFormat) []byte {
	switch {
	case format.table:
		dst := append([]byte(`{`+format.typeMetaJSON(r, "")+`,"metadata":{}`), format.itemsPrefix(r)...)
		return append(append(dst, renderListItem(nil, r, o, format)...), `]}`...)
	case format.metadataOnly:
		return appendPartialObject(nil, r, o, format)
	}
	return appendCompleteObject(nil, r, o)
}

// appendPartialObject appends an object with only its kind, apiVersion and metadata.
func appendPartialObject(dst []byte, r *Resource, o *object, format responseFormat) []byte {
	dst = append(dst, `{`+format.typeMetaJSON(r, "")+`,"metadata":`...)
	begin := len(dst)
	dst = o.appendTo(dst)
	return append(append(dst[:begin], findMetadata(dst[begin:])...), '}')
}

// appendCompleteObject appends an object with its kind and apiVersion.
func appendCompleteObject(dst []byte, r *Resource, o *object) []byte {
	dst = append(dst, `{`+responseFormat{}.typeMetaJSON(r, "")+`,`...)
	begin := len(dst)
	dst = o.appendTo(dst)
	dst[begin] = ' ' // Overwrite the object's own opening brace.
	return dst
}

// renderListItem returns an object as it appears in a list. It may overwrite buffer.
func renderListItem(buffer []byte, r *Resource, o *object, format responseFormat) []byte {
	switch {
	case format.table:
		row := append([]byte(`{"cells":`), mustMarshal(r.Table.Cells(o.appendTo(nil)))...)
		if format.includeObject != string(metav1.IncludeNone) {
			row = append(
				append(row, `,"object":`...),
				renderObject(r, o,
					responseFormat{metadataOnly: format.includeObject != string(metav1.IncludeObject)})...,
			)
		}
		return append(row, '}')
	case format.metadataOnly:
		return appendPartialObject(buffer[:0], r, o, format)
	case r.Custom:
		return appendCompleteObject(buffer[:0], r, o)
	}
	return o.appendTo(buffer[:0])
}
