package redact

import (
	"regexp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file removes Secret values from the messages that the caller of an operation receives.

const (
	omittedValue = "(omitted)"
	// minValueBytes is the length from which a value is searched for. A shorter value cannot be distinguished from the
	// message's own words and numbers.
	minValueBytes = 4
	// minDistinctiveBytes is the length from which a value is also removed if it is only a part of a word.
	minDistinctiveBytes = 8
)

var (
	// kubectlPatchPattern matches the patch or the objects that kubectl prints before the cause of a failed apply.
	kubectlPatchPattern = regexp.MustCompile(`(?s)(applying patch|creating patch with):\n.*\nfor:`)
	// parserExcerptPattern matches the excerpts in the errors of JSON and YAML parsers.
	parserExcerptPattern = regexp.MustCompile(`(?s)(unable to parse )"(?:\\.|[^"\\])*"|( byte of )\.\.\.\|.*|` +
		"(unknown anchor )'.*'|(cannot (?:unmarshal|decode) !!\\w+ )`.*`")
	// objectStartPattern matches the start of an object or a list, printed as JSON or by Go's fmt package.
	objectStartPattern = regexp.MustCompile(`map\[|\[?[\[{]\\*"|&?[\w.]+\{[A-Z]\w*:|\[\]\w+(?: \{\})?\{`)
	// sliceTypePattern matches the three bytes that start a Go type such as []uint8, whose bracket ends no object.
	sliceTypePattern = regexp.MustCompile(`\[\]\w`)
)

// Outcome returns a copy of the outcome for the caller of op, which may touch a Secret. The copy has the cluster's
// messages without the objects and Secret values that they quote. API servers rarely name a malformed value of a
// Secret, so a failure that such a value can explain also gets the value's path.
func Outcome(op *linkv1.Operation, outcome *linkv1.Outcome) *linkv1.Outcome {
	request := inspectRequest(op)
	outcome = proto.CloneOf(outcome)
	for _, lines := range [][]string{outcome.GetWarnings(), outcome.GetNotes()} {
		for i, line := range lines {
			lines[i] = request.redactMessage(line)
		}
	}
	problems := request.problems
	for _, f := range outcome.GetFailures() {
		f.Context, f.Message = request.redactMessage(f.GetContext()), request.redactMessage(f.GetMessage())
		if len(problems) > 0 && mayBeDecodingError(f) {
			f.Message = strings.TrimSpace(f.GetMessage()) + " (" + strings.Join(problems, "; ") + ")"
			problems = nil
		}
	}
	return outcome
}

// Text is like Outcome, for a single text from the cluster, such as the status of a resource that op deployed.
func Text(op *linkv1.Operation, text string) string { return inspectRequest(op).redactMessage(text) }

func mayBeDecodingError(f *linkv1.Failure) bool {
	switch f.GetReason() {
	case "Invalid", "BadRequest", "InternalError", "":
		return f.GetCause() == linkv1.Failure_CAUSE_SERVER || f.GetCause() == linkv1.Failure_CAUSE_CLIENT
	}
	return false
}

// redactMessage removes quoted objects first, because they can have live values that are not in the request.
func (r *secretRequest) redactMessage(text string) string {
	text = kubectlPatchPattern.ReplaceAllString(text, "$1 "+omittedValue+" for:")
	text = parserExcerptPattern.ReplaceAllString(text, "$1$2$3$4"+omittedValue)
	return r.removeValues(removeObjects(text))
}

// removeObjects removes everything from the start of the first object to the end of the last one. It does not look for
// the end of each object, because fmt prints the brackets in a value without escaping them.
func removeObjects(text string) string {
	start := objectStartPattern.FindStringIndex(text)
	if start == nil {
		return text
	}
	rest := text[start[0]:]
	end := strings.LastIndexAny(sliceTypePattern.ReplaceAllString(rest, "..."), "]}") + 1
	if strings.Count(rest, "[") > strings.Count(rest, "]") || strings.Count(rest, "{") > strings.Count(rest, "}") {
		end = len(rest) // The message may have been truncated within the object.
	}
	return text[:start[0]] + omittedValue + rest[end:]
}

// removeValues removes the request's Secret values. It keeps a value that is only a part of a phrase by which the
// bridge classifies errors, such as a user name that equals the namespace.
func (r *secretRequest) removeValues(text string) string {
	kept, hidden := make([]bool, len(text)), make([]bool, len(text))
	for _, phrase := range r.phrases {
		forEachMatch(text, phrase, func(start, end int) { fill(kept[start:end]) })
	}
	for value := range r.values {
		forEachMatch(text, value, func(start, end int) {
			isInWord := start > 0 && isAlphanumeric(text[start-1]) || end < len(text) && isAlphanumeric(text[end])
			if (!isInWord || len(value) >= minDistinctiveBytes) && !allSet(kept[start:end]) {
				fill(hidden[start:end])
			}
		})
	}
	var out strings.Builder
	for i := range len(text) {
		if !hidden[i] {
			out.WriteByte(text[i])
		} else if i == 0 || !hidden[i-1] {
			out.WriteString(omittedValue)
		}
	}
	return out.String()
}

// forEachMatch calls fn with the bounds of each occurrence of part, which must not be empty.
func forEachMatch(text, part string, fn func(start, end int)) {
	for offset := 0; ; {
		i := strings.Index(text[offset:], part)
		if i < 0 {
			return
		}
		offset += i + len(part)
		fn(offset-len(part), offset)
	}
}

func fill(flags []bool) {
	for i := range flags {
		flags[i] = true
	}
}

func allSet(flags []bool) bool { return !slices.Contains(flags, false) }

func isAlphanumeric(c byte) bool {
	return '0' <= c && c <= '9' || 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z'
}
