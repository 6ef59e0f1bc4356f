// Package truncate shortens untrusted text for logs, errors and fixed-size columns.
package truncate

import (
	"strings"
	"unicode/utf8"
)

// Text truncates text to at most maxRunes characters, and ends truncated text with "…". It replaces invalid UTF-8 with
// U+FFFD, which databases and protobuf accept.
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

// Message is like Text, but replaces the middle of the text. Use it for errors, which start with what failed and end
// with the cause.
func Message(text string, maxRunes int) string {
	text = strings.ToValidUTF8(text, string(utf8.RuneError))
	if utf8.RuneCountInString(text) <= maxRunes {
		return text
	}
	runes := []rune(text)
	return string(runes[:maxRunes/2]) + "…" + string(runes[len(runes)-(maxRunes-1)/2:])
}

// Bytes truncates text to at most maxBytes without splitting a character. It replaces invalid UTF-8 as Text does.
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
