// Package truncate shortens texts that others said, for logs, errors and columns that hold only so much.
package truncate

import (
	"strings"
	"unicode/utf8"
)

// Text returns a text of at most so many characters. One that was longer ends in "…". What is not UTF-8 is replaced by
// U+FFFD, which databases and protobuf take.
func Text(text string, maxRunes int) string {
	text = strings.ToValidUTF8(text, string(utf8.RuneError))
	if len(text) <= maxRunes {
		return text
	}
	runes := []rune(text)
	if len(runes) <= maxRunes {
		return text
	}
	return string(runes[:maxRunes-1]) + "…"
}

// Bytes returns the beginning of a text that has room in so many bytes, in whole characters. What is not UTF-8 is
// replaced as by Text.
func Bytes(text string, maxBytes int) string {
	text = strings.ToValidUTF8(text, string(utf8.RuneError))
	if len(text) <= maxBytes {
		return text
	}
	for !utf8.RuneStart(text[maxBytes]) {
		maxBytes--
	}
	return text[:maxBytes]
}
