package execute

import (
	"encoding/json"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	utiljson "k8s.io/apimachinery/pkg/util/json"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// tableMediaTypes is kubectl's Accept header. An API without tables responds with the resources.
const tableMediaTypes = "application/json;as=Table;v=v1;g=meta.k8s.io,application/json"

// listTables streams the API server's tables. Like kubectl, it continues after a kind or a name fails.
func (r *execution) listTables(op *linkv1.List) error {
	var errs []error
	for _, object := range op.GetObjects() {
		kind, name, _ := strings.Cut(object, "/")
		mapping, err := r.ResolveKind(kind)
		if err != nil {
			return err
		}
		if err := r.printTables(mapping, name, op); err != nil {
			errs = append(errs, err)
		}
	}
	if len(op.GetObjects()) > 0 {
		return aggregateErrors(errs)
	}
	mappings, err := r.resolveKinds(op.GetKinds())
	if err != nil {
		return err
	}
	for _, mapping := range mappings {
		if err := r.printTables(mapping, "", op); err != nil {
			errs = append(errs, err)
		}
	}
	return aggregateErrors(errs)
}

// printTables writes the table of the named resource, or a table for each page of the kind if name is empty.
func (r *execution) printTables(mapping *meta.RESTMapping, name string, op *linkv1.List) error {
	client, err := r.UnstructuredClient(mapping.GroupVersionKind.GroupVersion())
	if err != nil {
		return err
	}
	options := metav1.ListOptions{LabelSelector: op.GetLabelSelector(), FieldSelector: op.GetFieldSelector(),
		Limit: listPageSize}
	namespace := r.namespaceFor(mapping, op.GetNamespace())
	for {
		request := client.Get().SetHeader("Accept", tableMediaTypes).NamespaceIfScoped(namespace, namespace != "").
			Resource(mapping.Resource.Resource)
		if name != "" {
			request.Name(name)
		} else {
			request.VersionedParams(&options, metav1.ParameterCodec)
		}
		result := request.Do(r.ctx)
		body, err := result.Raw()
		if err != nil {
			return result.Error() // This error has the server's message.
		}
		var page unstructured.Unstructured
		if err := utiljson.Unmarshal(body, &page.Object); err != nil {
			return err
		}
		reduceRowObjects(page.Object, mapping)
		if err := json.NewEncoder(r.output).Encode(page.Object); err != nil {
			return &outputError{err}
		}
		if options.Continue = page.GetContinue(); options.Continue == "" || name != "" {
			return nil
		}
	}
}

// reduceRowObjects replaces the metadata in each row, whose annotations can hold a whole Secret, with a reference.
func reduceRowObjects(table map[string]any, mapping *meta.RESTMapping) {
	rows, _ := table["rows"].([]any)
	for _, item := range rows {
		if row, ok := item.(map[string]any); ok {
			var full, reference unstructured.Unstructured
			full.Object, _ = row["object"].(map[string]any)
			reference.SetGroupVersionKind(mapping.GroupVersionKind)
			reference.SetNamespace(full.GetNamespace())
			reference.SetName(full.GetName())
			row["object"] = reference.Object
		}
	}
}
