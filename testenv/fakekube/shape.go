package fakekube

import (
	"net/http"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// shape is what a request wants to see of objects: all of them, unless one of these says otherwise.
type responseFormat struct {
	// partial: only their metadata.
	metadataOnly bool
	// table: rows for people. include is what comes with each row: None, Object, else the metadata.
	table         bool
	includeObject string
}

// Table is how a kind is shown to people.
type Table struct {
	Columns []metav1.TableColumnDefinition
	// Cells are an object's values of the columns; it is given as JSON.
	Cells func(object []byte) []any
}

func parseResponseFormat(r *http.Request) responseFormat {
	accept := r.Header.Get("Accept")
	if strings.HasPrefix(accept, "application/json;as=Table") {
		return responseFormat{table: true, includeObject: r.URL.Query().Get("includeObject")}
	}
	return responseFormat{metadataOnly: strings.HasPrefix(accept, "application/json;as=PartialObjectMetadata")}
}

// head says what an object is, or a list of them.
func (s responseFormat) typeMetaJSON(r *Resource, kindSuffix string) string {
	switch {
	case s.table:
		return `"kind":"Table","apiVersion":"meta.k8s.io/v1"`
	case s.metadataOnly:
		return `"kind":"PartialObjectMetadata` + kindSuffix + `","apiVersion":"meta.k8s.io/v1"`
	}
	return `"kind":"` + r.Kind + kindSuffix + `","apiVersion":"` + r.groupVersion() + `"`
}

// items begins a list's items.
func (s responseFormat) itemsPrefix(r *Resource) []byte {
	if !s.table {
		return []byte(`,"items":[`)
	}
	return append(append([]byte(`,"columnDefinitions":`), mustMarshal(r.Table.Columns)...), `,"rows":[`...)
}

// whole is an object as it is shown alone and in watches: with what it is.
func renderObject(r *Resource, o *object, format responseFormat) []byte {
	switch {
	case format.table:
		dst := append([]byte(`{`+format.typeMetaJSON(r, "")+`,"metadata":{}`), format.itemsPrefix(r)...)
		return append(append(dst, renderListItem(r, o, format)...), `]}`...)
	case format.metadataOnly:
		return append(append([]byte(`{`+format.typeMetaJSON(r, "")+`,"metadata":`), o.metadata()...), '}')
	}
	dst := append([]byte(`{`+format.typeMetaJSON(r, "")+`,`), ' ')
	begin := len(dst) - 1
	dst = o.appendTo(dst[:begin])
	dst[begin] = ' ' // the brace that began the object
	return dst
}

// item is an object as it is shown in lists.
func renderListItem(r *Resource, o *object, format responseFormat) []byte {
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
	case format.metadataOnly || r.Custom:
		return renderObject(r, o, format)
	}
	return o.appendTo(nil)
}
