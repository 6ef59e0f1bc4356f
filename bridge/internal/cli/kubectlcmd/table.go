package kubectlcmd

import (
	"bytes"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/duration"
	utiljson "k8s.io/apimachinery/pkg/util/json"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/cli-runtime/pkg/printers"

	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

var errInvalidOutput = errors.New("the command has run, but its output cannot be formatted")

// kindTable has the rows of one kind that have the same columns. Clusters of different versions can differ in them.
type kindTable struct {
	metav1.Table

	kind         schema.GroupKind
	isNamespaced bool
}

// tableSet collects the tables of all pages and members.
type tableSet struct {
	tables []*kindTable
	// member is the cluster whose output is being added, or "" for an account.
	member string
	// namespaces has the namespaces of all rows.
	namespaces sets.Set[string]
	// lacksColumns is true if some resources did not come as a table.
	lacksColumns bool
}

// formatTables formats the response to a request with ExecuteRequest.table.
func formatTables(content []byte, list *linkv1.List, isWide bool) (text, note string, err error) {
	set := tableSet{namespaces: sets.New[string]()}
	for decoder := json.NewDecoder(bytes.NewReader(content)); decoder.More(); {
		var document json.RawMessage
		if decoder.Decode(&document) != nil || set.addDocument(document) != nil {
			return "", "", errInvalidOutput
		}
	}
	withKind := len(list.GetKinds()) > 1 || slices.Contains(list.GetKinds(), "all") ||
		slices.ContainsFunc(set.tables, func(t *kindTable) bool { return t.kind != set.tables[0].kind })
	withNamespace := list.GetAllNamespaces() || set.namespaces.Delete("").Len() > 1
	var parts []string
	for _, t := range set.tables {
		var out strings.Builder
		if err := printers.NewTablePrinter(printers.PrintOptions{Wide: isWide, WithKind: withKind, Kind: t.kind,
			WithNamespace: withNamespace && t.isNamespaced}).PrintObj(&t.Table, &out); err != nil {
			return "", "", err
		}
		parts = append(parts, output.Sanitize(out.String()))
	}
	switch {
	case len(parts) == 0 && list.GetNamespace() != "" && !list.GetAllNamespaces():
		note = "No resources found in " + list.GetNamespace() + " namespace."
	case len(parts) == 0:
		note = "No resources found"
	case set.lacksColumns:
		note = "Some columns are missing, because the bridge, an agent or the API does not support tables."
	}
	return strings.Join(parts, "\n"), note, nil
}

// addDocument adds a table, a resource, a list of resources, or the header of a member.
func (s *tableSet) addDocument(content []byte) error {
	var header struct{ APIVersion, Member any }
	if err := json.Unmarshal(content, &header); err != nil {
		return err
	}
	switch header.APIVersion {
	case nil:
		s.member, _ = header.Member.(string)
		return nil
	case metav1.SchemeGroupVersion.String():
		return s.addTable(content)
	}
	object, _, err := unstructured.UnstructuredJSONScheme.Decode(content, nil, nil)
	switch o := object.(type) {
	case *unstructured.Unstructured:
		s.addResource(o)
	case *unstructured.UnstructuredList:
		for i := range o.Items {
			s.addResource(&o.Items[i])
		}
	}
	return err
}

func (s *tableSet) addTable(content []byte) error {
	var table metav1.Table
	if err := utiljson.Unmarshal(content, &table); err != nil {
		return err
	}
	for _, row := range table.Rows {
		var object unstructured.Unstructured
		if err := object.UnmarshalJSON(row.Object.Raw); err != nil {
			return err
		}
		cells := make([]any, len(table.ColumnDefinitions))
		copy(cells, row.Cells)
		s.addRow(table.ColumnDefinitions, cells, &object)
	}
	return nil
}

// addResource adds a row with the columns that kubectl shows for an API without tables.
func (s *tableSet) addResource(o *unstructured.Unstructured) {
	age := "<unknown>"
	if created := o.GetCreationTimestamp(); !created.IsZero() {
		age = duration.HumanDuration(time.Since(created.Time))
	}
	s.lacksColumns = true
	s.addRow([]metav1.TableColumnDefinition{{Name: "Name", Type: "string", Format: "name"}, {Name: "Age"}},
		[]any{o.GetName(), age}, o)
}

func (s *tableSet) addRow(columns []metav1.TableColumnDefinition, cells []any, o *unstructured.Unstructured) {
	if s.member != "" {
		columns = append([]metav1.TableColumnDefinition{{Name: "Cluster"}}, columns...)
		cells = append([]any{s.member}, cells...)
	}
	s.namespaces.Insert(o.GetNamespace())
	kind := o.GroupVersionKind().GroupKind()
	i := slices.IndexFunc(s.tables, func(t *kindTable) bool {
		return t.kind == kind && slices.EqualFunc(t.ColumnDefinitions, columns,
			func(a, b metav1.TableColumnDefinition) bool { return a.Name == b.Name })
	})
	if i < 0 {
		i, s.tables = len(s.tables), append(s.tables, &kindTable{Table: metav1.Table{ColumnDefinitions: columns},
			kind: kind, isNamespaced: o.GetNamespace() != ""})
	}
	s.tables[i].Rows = append(s.tables[i].Rows, metav1.TableRow{Cells: cells, Object: runtime.RawExtension{Object: o}})
}
