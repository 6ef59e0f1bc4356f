package redact

import (
	"regexp"
	"slices"
	"strings"
)

// This file removes the Secret values of a request from a message.

const (
	// minValueBytes is the length from which a value is searched for. A shorter value cannot be distinguished from the
	// message's own words and numbers.
	minValueBytes = 4
	// minDistinctiveBytes is the length from which a value is also removed if it is only a part of a word.
	minDistinctiveBytes = 8
	// maxEscapeBytes is the length of the longest match of trailingEscapePattern.
	maxEscapeBytes = len(`\U0010ffff`)
)

// trailingEscapePattern matches an escape sequence of Go, JSON or a URL at the end of a text.
var trailingEscapePattern = regexp.MustCompile(
	`(?:\\[abfnrtv]|(?:\\x|%)[[:xdigit:]]{2}|\\u[[:xdigit:]]{4}|\\U[[:xdigit:]]{8})$`)

// removeValues removes the request's Secret values. It keeps a value that is only a part of a phrase by which the
// bridge classifies errors, such as a user name that equals the namespace.
func (r *secretRequest) removeValues(text string) string {
	kept, hidden := make([]bool, len(text)), make([]bool, len(text))
	for _, phrase := range r.phrases {
		forEachMatch(text, phrase, func(start, end int) { fill(kept[start:end]) })
	}
	hide := func(start, end int) {
		if !allSet(kept[start:end]) {
			fill(hidden[start:end])
		}
	}
	for _, value := range r.values {
		forEachMatch(text, value, func(start, end int) {
			if len(value) >= minDistinctiveBytes ||
				isWordStart(text, start) && (end == len(text) || !isAlphanumeric(text[end])) {
				hide(start, end)
			}
		})
	}
	r.forEachTruncatedValue(text, hide)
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

// forEachTruncatedValue calls fn with the bounds of each prefix of a value that precedes an ellipsis or ends the text.
// Agents and health checks truncate a message before it is redacted, and API servers truncate warnings without an
// ellipsis.
func (r *secretRequest) forEachTruncatedValue(text string, fn func(start, end int)) {
	offset := 0
	for part := range strings.SplitSeq(text, ellipsis) {
		end := offset + len(part)
		for start := offset; start < end; start++ {
			if r.isValuePrefix(text[start:end]) &&
				(end-start >= minDistinctiveBytes || end < len(text) && isWordStart(text, start)) {
				fn(start, end)
				break
			}
		}
		offset = end + len(ellipsis)
	}
}

func (r *secretRequest) isValuePrefix(prefix string) bool {
	i, _ := slices.BinarySearch(r.values, prefix)
	return i < len(r.values) && strings.HasPrefix(r.values[i], prefix)
}

// isWordStart reports whether no letter or digit precedes an offset. The end of an escape sequence, such as the n of
// \n, does not count as a letter.
func isWordStart(text string, offset int) bool {
	return offset == 0 || !isAlphanumeric(text[offset-1]) ||
		trailingEscapePattern.MatchString(text[max(0, offset-maxEscapeBytes):offset])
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
