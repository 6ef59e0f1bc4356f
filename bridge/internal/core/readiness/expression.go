package readiness

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strings"
	"unicode/utf8"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/ext"
	"cel.dev/cel-go/interpreter"
)

const (
	// maxExpressionLength limits the source of an expression, in characters.
	maxExpressionLength = 4096
	// maxExpressionCost limits one evaluation, in CEL's cost units. One unit is about one field access or comparison.
	maxExpressionCost = 100_000
	// objectVariable is the variable that holds the whole object, for kinds with other top-level fields.
	objectVariable = "self"
)

// fieldVariables returns the top-level fields that an expression can use as variables.
func fieldVariables() []string { return []string{"apiVersion", "kind", "metadata", "spec", "status"} }

// Expression is a compiled CEL expression that returns a boolean. It is safe for concurrent use.
type Expression struct {
	source  string
	program cel.Program
	// statusFields holds the paths of the status fields that the expression reads.
	statusFields [][]string
}

// Compile compiles a CEL expression. The error has the position of the first problem and a fix.
func Compile(source string) (*Expression, error) {
	if strings.TrimSpace(source) == "" {
		return nil, errors.New("expression is empty; write one such as status.phase == 'Ready', or omit the setting")
	}
	if length := utf8.RuneCountInString(source); length > maxExpressionLength {
		return nil, fmt.Errorf("expression has %d characters; shorten it to at most %d", length, maxExpressionLength)
	}
	options := []cel.EnvOption{
		cel.OptionalTypes(), cel.CrossTypeNumericComparisons(true), ext.Strings(), ext.Sets(),
		cel.ASTValidators(cel.ValidateRegexLiterals(), cel.ValidateDurationLiterals(), cel.ValidateTimestampLiterals()),
	}
	for _, name := range append(fieldVariables(), objectVariable) {
		options = append(options, cel.Variable(name, cel.DynType))
	}
	env, err := cel.NewEnv(options...)
	if err != nil {
		return nil, fmt.Errorf("create CEL environment: %w", err)
	}
	invalid := "invalid expression " + quoteValue(source)
	ast, issues := env.Compile(source)
	if issues.Err() != nil {
		first := issues.Errors()[0]
		message := strings.Replace(first.Message, " (in container '')", "", 1)
		return nil, fmt.Errorf("%s: line %d, column %d: %s; %s", invalid, max(first.Location.Line(), 1),
			max(first.Location.Column(), 0)+1, oneLine(message, maxMessageLength), suggestFix(message))
	}
	if result := ast.OutputType(); !result.IsExactType(cel.BoolType) && !result.IsExactType(cel.DynType) {
		return nil, fmt.Errorf("%s: the result has type %s; write a condition such as status.phase == 'Ready'",
			invalid, result)
	}
	program, err := env.Program(ast, cel.CostLimit(maxExpressionCost))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", invalid, err)
	}
	return &Expression{source: source, program: program, statusFields: findStatusFields(ast.NativeRep().Expr())}, nil
}

// suggestFix returns the advice for a message of the CEL compiler.
func suggestFix(message string) string {
	if !strings.HasPrefix(message, "undeclared reference") {
		return "use CEL syntax, as in status.phase == 'Ready'"
	}
	return "put text in quotes, and use only CEL's functions and the variables " +
		strings.Join(fieldVariables(), ", ") + " and " + objectVariable
}

// String returns the source of the expression, or "" if e is nil.
func (e *Expression) String() string {
	if e == nil {
		return ""
	}
	return e.source
}

// MarshalText returns the source of the expression, so that support bundles show it.
func (e *Expression) MarshalText() ([]byte, error) { return []byte(e.String()), nil }

// evaluate returns the result of the expression for the variables that newVariables returned.
func (e *Expression) evaluate(variables map[string]any) (bool, error) {
	value, _, err := e.program.Eval(variables)
	if canceled, ok := errors.AsType[interpreter.EvalCancelledError](err); ok &&
		canceled.Cause == interpreter.CostLimitExceeded {
		return false, fmt.Errorf("cost limit of %d exceeded; use fewer nested loops", maxExpressionCost)
	}
	if err != nil {
		return false, err
	}
	result, ok := value.Value().(bool)
	if !ok {
		return false, fmt.Errorf("the result has type %s instead of bool", value.Type().TypeName())
	}
	return result, nil
}

// newVariables returns the CEL variables for an object.
func newVariables(object map[string]any) map[string]any {
	converted, _ := convertWholeNumbersToInt(object).(map[string]any)
	variables := map[string]any{objectVariable: converted}
	for _, name := range fieldVariables() {
		if value, found := converted[name]; found {
			variables[name] = value
		}
	}
	return variables
}

// convertWholeNumbersToInt returns a copy of decoded JSON in which whole numbers are int64. CEL does not mix integers
// and floating-point numbers in arithmetic, so spec.replicas - 1 would otherwise fail.
func convertWholeNumbersToInt(value any) any {
	switch value := value.(type) {
	case map[string]any:
		converted := make(map[string]any, len(value))
		for key, item := range value {
			converted[key] = convertWholeNumbersToInt(item)
		}
		return converted
	case []any:
		converted := make([]any, len(value))
		for i, item := range value {
			converted[i] = convertWholeNumbersToInt(item)
		}
		return converted
	case json.Number:
		if number, err := value.Int64(); err == nil {
			return number
		}
		if number, err := value.Float64(); err == nil {
			return number
		}
	case float64:
		if value == math.Trunc(value) && math.Abs(value) < math.MaxInt64 {
			return int64(value)
		}
	}
	return value
}

// describe returns the part of a reason that shows the expression and its result. field is its name in the rule.
func (e *Expression) describe(field string, result bool) string {
	return fmt.Sprintf("the rule's %q expression (%s) is %t", field, oneLine(e.source, maxQuotedLength), result)
}
