package readiness

import (
	"slices"
	"strings"

	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/operators"
)

// This file shows the status fields that an expression reads. It never shows other fields, because a spec can contain
// secrets.

const (
	// maxShownFields limits the fields in one reason, and maxShownValueLength limits each value, in characters.
	maxShownFields      = 3
	maxShownValueLength = 200
)

// findStatusFields returns the paths below status that an expression reads, in the order of the source.
func findStatusFields(root ast.Expr) (paths [][]string) {
	ast.PreOrderVisit(root, ast.NewExprVisitor(func(e ast.Expr) {
		path := fieldPath(e)
		if len(path) > 0 && path[0] == objectVariable {
			path = path[1:]
		}
		if len(path) > 1 && path[0] == "status" &&
			!slices.ContainsFunc(paths, func(known []string) bool { return slices.Equal(known, path) }) {
			paths = append(paths, path)
		}
	}))
	return paths
}

// fieldPath returns the names in an expression such as status.a.?b, or nil for any other expression.
func fieldPath(e ast.Expr) []string {
	var parent []string
	var name string
	switch {
	case e.Kind() == ast.IdentKind:
		return []string{e.AsIdent()}
	case e.Kind() == ast.SelectKind:
		parent, name = fieldPath(e.AsSelect().Operand()), e.AsSelect().FieldName()
	case e.Kind() == ast.CallKind && e.AsCall().FunctionName() == operators.OptSelect:
		args := e.AsCall().Args() // The parser always creates an operand and a string literal.
		parent = fieldPath(args[0])
		name, _ = args[1].AsLiteral().Value().(string)
	}
	if parent == nil {
		return nil
	}
	return append(parent, name)
}

// describeFields returns the values of the status fields that the expression reads, followed by describeStatus. It
// omits lists, maps, and text that describeStatus already shows.
func (e *Expression) describeFields(object map[string]any) string {
	status := describeStatus(object)
	var fields []string
	for _, path := range e.statusFields {
		var value any = object
		for _, name := range path {
			parent, _ := value.(map[string]any)
			value = parent[name]
		}
		name := strings.Join(path, ".")
		switch value := value.(type) {
		case nil, map[string]any, []any:
		case string:
			if !strings.Contains(status, value) {
				fields = append(fields, name+` is "`+oneLine(value, maxShownValueLength)+`"`)
			}
		default:
			fields = append(fields, name+" is "+quoteValue(value))
		}
	}
	return joinDetails(strings.Join(fields[:min(len(fields), maxShownFields)], ", "), status)
}
