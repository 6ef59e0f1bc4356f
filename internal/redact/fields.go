package redact

import (
	"regexp"
	"strings"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// fieldProblemPattern matches the parts of a message that consist of a field's path and a fixed text. These are the
// problems that Outcome adds, and the API server's validation errors up to the value.
var fieldProblemPattern = regexp.MustCompile(
	`\b(?:data|stringData)(?:\.[\w.-]{1,253})? must be (?:a string|a map|base64)|` +
		`\b(?:data|type|immutable|metadata(?:\.[A-Za-z]{1,30})?)(?:\[[\w./-]{1,253}\])?: ` +
		`(?:Required value|Invalid value|Forbidden|Too long)|` +
		`unknown field "[\w.-]{1,253}"|field is immutable`)

// FailureWithFields is like FailureMessage, but also names the invalid fields, if the failure has any. Use it for
// callers who may see the keys of a Secret. f must be a result of Outcome.
func FailureWithFields(f *linkv1.Failure) string {
	problems := fieldProblemPattern.FindAllString(f.GetMessage(), maxFieldProblems)
	if len(problems) == 0 {
		return FailureMessage(f)
	}
	return strings.Join(problems, "; ")
}
