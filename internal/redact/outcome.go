package redact

import (
	"regexp"
	"slices"
	"strings"
	"unicode"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/internal/truncate"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file removes Secret values from the messages that the caller of an operation receives.

const (
	omittedValue   = "(omitted)"
	omittedMessage = "(omitted, because the request is too large or has invalid YAML, and may contain Secret values)"
	// ellipsis ends a text that the bridge or an agent has truncated.
	ellipsis = "…"
	// maxMessageBytes limits the text that is searched for values, because each line of each value needs a search.
	maxMessageBytes = 8 << 10
)

var (
	// kubectlPatchPattern matches the patch or the objects that kubectl prints before the cause of a failed apply.
	kubectlPatchPattern = regexp.MustCompile(`(?s)(applying patch|creating patch with):\n.*\nfor:`)
	// parserExcerptPattern matches the excerpts in the errors of JSON and YAML parsers.
	parserExcerptPattern = regexp.MustCompile(`(?s)(unable to parse )"(?:\\.|[^"\\])*"|( byte of )\.\.\.\|.*|` +
		"(unknown anchor )'.*'|(cannot (?:unmarshal|decode) !!\\w+ )`.*`")
	// objectStartPattern matches the start of an object or a list, printed as JSON or by Go's fmt package. JSON must
	// start with a key, because policies explain themselves with sets and lists such as {"owner"} and ["ALL"].
	objectStartPattern = regexp.MustCompile(`\[?\{(?:\s|\\+[nrt])*\\*"[^"]*"\s*:|` +
		`map\[|&?[\w.]+\{[A-Z]\w*:|\[\]\w+(?: \{\})?\{`)
	// sliceTypePattern matches the three bytes that start a Go type such as []uint8, whose bracket ends no object.
	sliceTypePattern = regexp.MustCompile(`\[\]\w`)
)

// Outcome returns a copy of the outcome for the caller of op, which may touch a Secret. The copy has the cluster's
// messages without the objects and Secret values that they quote. API servers rarely name a malformed value of a
// Secret, so a failure that such a value can explain also gets the value's path.
func Outcome(op *linkv1.Operation, outcome *linkv1.Outcome) *linkv1.Outcome {
	outcome = proto.CloneOf(outcome)
	inspectRequest(op, func(r *secretRequest) { r.redactOutcome(outcome) })
	return outcome
}

func (r *secretRequest) redactOutcome(outcome *linkv1.Outcome) {
	var searchedBytes int64
	redact := func(text string) string {
		searchedBytes += r.searchedBytes(text)
		if searchedBytes > maxSearchedBytes {
			return omitMessage(text, nil)
		}
		return r.redactMessage(text)
	}

	problems := r.problems
	for _, f := range outcome.GetFailures() { // Failures come first, because they matter most.
		f.Context = redact(f.GetContext())
		f.Message = redact(f.GetMessage())
		if len(problems) > 0 && mayBeDecodingError(f) {
			f.Message = strings.TrimSpace(f.GetMessage()) + " (" + strings.Join(problems, "; ") + ")"
			problems = nil
		}
	}
	for _, lines := range [][]string{outcome.GetWarnings(), outcome.GetNotes()} {
		for i, line := range lines {
			lines[i] = redact(line)
		}
	}
}

// Text is like Outcome, for a single text from the cluster, such as the status of a resource that op deployed.
func Text(op *linkv1.Operation, text string) string {
	inspectRequest(op, func(r *secretRequest) { text = r.redactMessage(text) })
	return text
}

func mayBeDecodingError(f *linkv1.Failure) bool {
	switch f.GetReason() {
	case "Invalid", "BadRequest", "InternalError", "":
		return f.GetCause() == linkv1.Failure_CAUSE_SERVER || f.GetCause() == linkv1.Failure_CAUSE_CLIENT
	}
	return false
}

// redactMessage removes quoted objects first, because they can have live values that are not in the request.
func (r *secretRequest) redactMessage(text string) string {
	if r.isIncomplete {
		return omitMessage(text, r.phrases)
	}
	text = kubectlPatchPattern.ReplaceAllString(text, "$1 "+omittedValue+" for:")
	text = parserExcerptPattern.ReplaceAllString(text, "$1$2$3$4"+omittedValue)
	// Truncate only after removing the objects, because the cause of an error often follows a large object.
	return r.removeValues(truncateMessage(removeObjects(text)))
}

// omitMessage replaces a message that may quote unknown values. It keeps only the phrases that classify the error.
// It looks for the request's phrases only in the start of the message.
func omitMessage(text string, requestPhrases []string) string {
	if text == "" {
		return ""
	}
	parts := []string{omittedMessage}
	for _, phrase := range fixedPhrases() {
		if strings.Contains(text, phrase) {
			parts = append(parts, phrase)
		}
	}
	text = text[:min(len(text), maxMessageBytes)]
	for _, phrase := range requestPhrases {
		if strings.Contains(text, phrase) && !slices.Contains(parts, phrase) {
			parts = append(parts, phrase)
		}
	}
	return strings.Join(parts, " ")
}

// truncateMessage truncates a text that exceeds maxMessageBytes, and drops the last word, which may be incomplete.
func truncateMessage(text string) string {
	if len(text) <= maxMessageBytes {
		return text
	}
	isInWord := func(r rune) bool { return !unicode.IsSpace(r) }
	return strings.TrimRightFunc(truncate.Bytes(text, maxMessageBytes), isInWord) + ellipsis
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
